package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/requestlog"
)

// changeKind is something that the console can change. The parameters of its URL name what is changed.
type changeKind struct {
	section, title string
	subject        string // the parameter whose value follows the title; "": none
	// fields returns the form with its first values. If it is nil, the change needs no form.
	fields func(context.Context, *visit) ([]field, error)
	// plan checks the form, and changes nothing.
	plan  func(context.Context, *visit, url.Values) (*change, error)
	grant string // the rights that suffice; see [visit.withGrants]
}

var changeKinds = map[string]changeKind{
	"create-topic":    {"Topics", "Create a topic", "", createTopicFields, planCreateTopic, "create,describe topic TOPIC"},
	"alter-topic":     {"Topics", "Change the settings of", "topic", alterTopicFields, planAlterTopic, "describe,alter-configs topic TOPIC"},
	"add-partitions":  {"Topics", "Add partitions to", "topic", partitionsFields, planPartitions, "alter topic TOPIC"},
	"change-replicas": {"Topics", "Change the replication factor of", "topic", replicasFields, planReplicas, "alter cluster; describe topic TOPIC"},
	"trim":            {"Topics", "Trim", "topic", trimFields, planTrim, "delete topic TOPIC"},
	"delete-topic":    {"Topics", "Delete topic", "topic", nil, planDeleteTopic, "delete topic TOPIC"},
	"restore":         {"Topics", "Restore a copy of", "topic", restoreFields, planRestore, "alter cluster; describe topic TOPIC"},
	"produce":         {"Topics", "Write a record to", "topic", produceFields, planProduce, "produce topic TOPIC"},
	"send-again":      {"Topics", "Resend a record of", "topic", sendAgainFields, planSendAgain, "read topic TOPIC; write topic TARGET"},
	"cancel-timer":    {"Topics", "Cancel a timer of", "topic", nil, planCancelTimer, "read,write topic TOPIC; write topic TARGET"},
	"register-schema": {"Schemas", "Register schema", "subject", registerFields, planRegister, "write topic TOPIC"},
	"reset":           {"Groups", "Reset the offsets of", "group", resetFields, planReset, "read group GROUP; read topic TOPIC"},
	"skip":            {"Groups", "Skip a record in", "group", skipFields, planSkip, "read group GROUP; read topic TOPIC"},
	"delete-offsets":  {"Groups", "Delete offsets of", "group", deleteOffsetsFields, planDeleteOffsets, "delete group GROUP; read topic TOPIC"},
	"kick":            {"Groups", "Remove members from", "group", nil, planKick, "read group GROUP"},
	"delete-group":    {"Groups", "Delete group", "group", nil, planDeleteGroup, "delete group GROUP"},
	"resend":          {"Groups", "Resend the dead letters of", "group", resendFields, planResend, "describe,describe-configs group GROUP; read topic LETTERS; read topic ORIGIN; write topic TARGET; read group SENT"},
	"alter-group":     {"Groups", "Change a setting of", "group", settingFields, planSetting, "alter-configs group GROUP"},
	"alter-broker":    {"Brokers", "Change a setting of broker", "broker", settingFields, planSetting, "alter-configs cluster"},
	"drain":           {"Brokers", "Drain broker", "broker", nil, planDrain, "alter,alter-configs cluster; describe topic *"},
	"uncordon":        {"Brokers", "Uncordon broker", "broker", nil, planUncordon, "alter-configs cluster"},
	"balance":         {"Brokers", "Balance the brokers", "", nil, planBalance, "alter cluster; describe topic *"},
	"elect":           {"Brokers", "Elect the preferred leaders", "", nil, planElect, "alter cluster; describe topic *"},
	"cancel-moves":    {"Brokers", "Cancel all reassignments", "", nil, planCancelMoves, "alter cluster; describe topic *"},
	"add-user":        {"Security", "Add a user", "", addUserFields, planAddUser, "alter cluster"},
	"set-password":    {"Security", "Change the password of", "user", changePasswordFields, planPassword, "alter cluster"},
	"remove-user":     {"Security", "Remove user", "user", nil, planRemoveUser, "alter cluster"},
	"grant":           {"Security", "Add an ACL", "", grantFields, planGrant, "alter cluster"},
	"revoke":          {"Security", "Revoke an ACL", "", nil, planRevoke, "alter cluster"},
	"set-quota":       {"Security", "Set a quota", "", quotaFields, planQuota, "alter-configs cluster"},
	"remove-quota":    {"Security", "Remove quotas", "", nil, planRemoveQuota, "alter-configs cluster"},
	"abort":           {"Transactions", "Abort transaction", "id", nil, planAbort, "write transactional-id ID"},
	"abort-hanging":   {"Transactions", "Abort a hanging transaction in", "topic", nil, planAbortHanging, "read topic TOPIC; alter cluster"},
	"pause-mirror":    {"Mirrors", "Pause mirror", "mirror", nil, planPauseMirror, "alter cluster"},
	"resume-mirror":   {"Mirrors", "Resume mirror", "mirror", nil, planResumeMirror, "alter cluster"},
	"cut-over":        {"Mirrors", "Cut over from mirror", "mirror", nil, planCutOver, "alter cluster; describe topic TOPIC"},
	"fail-over":       {"Mirrors", "Fail over from mirror", "mirror", nil, planFailOver, "alter cluster; describe topic TOPIC"},
	"delete-mirror":   {"Mirrors", "Delete mirror", "mirror", nil, planDeleteMirror, "alter cluster"},
	"mark":            {"Backup", "Mark a restore point", "", markFields, planMark, "alter cluster"},
	"unmark":          {"Backup", "Remove mark", "name", nil, planUnmark, "alter cluster"},
	"undelete":        {"Backup", "Undelete topic", "topic", undeleteFields, planUndelete, "alter cluster; describe topic TOPIC"},
	"cancel-restore":  {"Backup", "Cancel the restore of", "topic", nil, planCancelRestore, "alter cluster"},

	"pause-connector":   {"Connect", "Pause connector", "connector", nil, planConnector("pause", pauseConnector), "alter cluster"},
	"resume-connector":  {"Connect", "Resume connector", "connector", nil, planConnector("resume", resumeConnector), "alter cluster"},
	"restart-connector": {"Connect", "Restart connector", "connector", nil, planConnector("restart", restartConnector), "alter cluster"},
}

// change is a plan that waits for its confirmation.
type change struct {
	Command   string // the kraftgo command that does the same; "": there is none
	Done      string // what the next page says
	DoneLink  link   // what the next page offers besides; may be empty
	summary   string
	preview   *table
	rows      int // of the whole preview, of which a review shows only the first
	code      []codeView
	notes     []string
	button    string
	confirm   string                      // the name that must be typed; "": the change destroys nothing
	next      string                      // the URL of the next page
	endsLogin bool                        // it changes the password of the session's own user, or removes that user
	apply     func(context.Context) error // nil: there is nothing to do. It may set Done, DoneLink and next

	// The confirmation plans again, and applies the reviewed plan only if both have the same basis: see recheck.go.
	basis any // what decides the effect, if the review also has figures that traffic changes; nil: all of the review
	// stillHolds replaces that comparison for a plan that cannot be made twice with the same result. It may be nil.
	stillHolds func(context.Context) (bool, error)
	topics     []string // that the plan is for, besides the one in the URL
	topicIDs   map[string]kadm.TopicID
	notice     string // why this review replaces one that was confirmed; "": it does not

	// For the form that is shown again after an error.
	url     *url.URL
	kind    string
	form    url.Values
	failure error
}

func changeURL(kind string, namesAndValues ...string) string {
	return withParams("/change/"+kind, namesAndValues...)
}

// allowed returns the links without those to changes, if the console is read-only or the user lacks a right.
func (v *visit) allowed(list []link) []link {
	return slices.DeleteFunc(list, func(l link) bool {
		return strings.HasPrefix(l.URL, "/change/") && (v.console.opts.IsReadOnly || v.isRefused(l))
	})
}

// mayChange answers the request, and returns false, if the console is read-only.
func (v *visit) mayChange() bool {
	if v.console.opts.IsReadOnly {
		refuse(v.w, http.StatusForbidden, "This console is read-only", "It was started with console.read.only=true, or with --read-only. The kraftgo command makes changes.")
	}
	return !v.console.opts.IsReadOnly
}

// knownKind returns the kind of change in the URL. If it returns false, it has answered the request.
func (v *visit) knownKind() (string, bool) {
	name := v.r.PathValue("kind")
	if _, ok := changeKinds[name]; !ok {
		refuse(v.w, http.StatusNotFound, "There is no such page", "The overview has links to all pages.")
		return "", false
	}
	return name, v.mayChange()
}

// backURL returns the page from which a change was begun.
func (v *visit) backURL(k changeKind) string {
	switch {
	case k.section == "Topics" && k.subject != "":
		return topicURL(v.param("topic"))
	case k.section == "Groups":
		return groupCell(v.param("group")).URL
	case k.section == "Connect":
		return connectorURL(v.param("connector"))
	case k.section == "Brokers" && k.fields != nil:
		return brokerURL(v.param("broker"))
	case k.section == "Mirrors":
		return mirrorURL(v.param("mirror"))
	}
	return "/" + strings.ToLower(k.section)
}

func (v *visit) showChange(status int, kind string, load func(context.Context) (*content, error)) {
	k := changeKinds[kind]
	v.showWithStatus(status, &page{Section: k.section, Title: strings.TrimSpace(k.title + " " + v.param(k.subject)), Parts: []*part{{ID: "change", IsStatic: true, load: load}}})
}

// refusalWithPreview is an error of a plan whose table is worth seeing although the change cannot be made now.
type refusalWithPreview struct {
	error
	preview *table // may be nil
}

func (r refusalWithPreview) Unwrap() error { return r.error }

// showForm shows the form of a change. After an error, it has the values that were typed.
func (v *visit) showForm(kind string, typed url.Values, problem error) {
	k, status := changeKinds[kind], http.StatusOK
	if problem != nil {
		status = http.StatusUnprocessableEntity
	}
	v.showChange(status, kind, func(ctx context.Context) (*content, error) {
		if k.fields == nil {
			return nil, v.withGrants(k.grant, typed, problem)
		}
		fields, err := k.fields(ctx, v)
		f := &form{Action: changeParams(v.r.URL, "edit", ""), Button: "Review", Cancel: v.backURL(k), Fields: fields}
		if problem != nil {
			f.Error = explain(v.withGrants(k.grant, typed, problem))
		}
		for i := range fields {
			if typed != nil && fields[i].Kind != "password" {
				fields[i].Value = typed.Get(fields[i].Name)
			}
		}
		body := &content{Form: f}
		if r, ok := errors.AsType[refusalWithPreview](problem); ok && r.preview != nil {
			body.Table = &table{Columns: r.preview.Columns, Rows: slices.Clone(r.preview.Rows), isFixed: true}
		}
		return body, v.withGrants(k.grant, typed, err)
	})
}

// changeForm shows a new form or, with the parameter edit, that of an earlier plan.
func changeForm(v *visit) {
	kind, ok := v.knownKind()
	switch earlier, _ := v.plans.get(v.param("edit"), false); {
	case !ok:
	case earlier != nil && earlier.kind == kind && (earlier.failure != nil || changeKinds[kind].fields != nil):
		v.showForm(kind, earlier.form, earlier.failure)
	case changeKinds[kind].fields == nil:
		reviewChange(v)
	default:
		v.showForm(kind, nil, nil)
	}
}

// readForm answers the request, and returns false, if it has a form that cannot be read.
func readForm(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodPost {
		return true
	}
	err := r.ParseForm()
	if tooLarge := new(http.MaxBytesError); errors.As(err, &tooLarge) {
		size, command := "", "the kraftgo command"
		if r.ContentLength > 0 {
			size = fmt.Sprintf(", and has %d KiB as the browser encodes it", r.ContentLength>>10+1)
		}
		if r.URL.Path == "/change/produce" {
			command = "'kraftgo produce " + escape.Argument(r.URL.Query().Get("topic")) + " --input whole', which sends its standard input as one record"
		}
		refuse(w, http.StatusRequestEntityTooLarge, "The form is too large",
			fmt.Sprintf("It may have %d KiB%s. That is the console's own limit. Go back and shorten it, or use %s.", tooLarge.Limit>>10, size, command))
	} else if err != nil {
		refuse(w, http.StatusBadRequest, "The form is corrupt", err.Error())
	}
	return err == nil
}

func reviewChange(v *visit) {
	kind, ok := v.knownKind()
	if !ok {
		return
	}
	c, err := v.makePlan(v.r.Context(), kind, v.r.PostForm)
	if err != nil {
		v.showForm(kind, v.r.PostForm, err)
		return
	}
	if id := v.keepPlan(c); v.r.Method == http.MethodPost { // a browser cannot go back to the response of a form
		redirect(v.w, v.r, withParams("/review", "plan", id))
	} else {
		v.showReview(c, id, "")
	}
}

// makePlan plans the change in the visit's URL, for its review and again for its confirmation.
func (v *visit) makePlan(ctx context.Context, kind string, form url.Values) (*change, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	k := changeKinds[kind]
	c, err := k.plan(ctx, v, form)
	if err != nil {
		return nil, err
	}
	c.url, c.kind, c.form = v.r.URL, kind, form
	if c.basis == nil {
		c.basis = c.digest()
	}
	if c.preview != nil {
		c.rows = len(c.preview.Rows)
		c.preview.isFixed = true
		c.preview.arrange(ctx, nil)
	}
	if c.apply == nil {
		return c, nil
	}
	if err := v.checkGrants(ctx, k.grant, form); err != nil {
		return nil, err
	}
	// The topics of the page Backup are deleted, or do not exist yet.
	if k.subject == "topic" && k.section != "Backup" {
		c.topics = append(c.topics, v.param("topic"))
	}
	c.topicIDs, err = v.topicIDs(ctx, c.topics)
	return c, err
}

// keepPlan adds a plan to the session, and returns its id.
func (s *session) keepPlan(c *change) string {
	bytes := 3 * max(len(c.form.Encode()), maxFormBytes/8) // the form, what was parsed from it, and the command
	bytes += 200 * c.rows
	for _, view := range c.code {
		for _, run := range view.Runs {
			bytes += 32 + len(run.Text)
		}
	}
	return s.plans.add(c, bytes)
}

// findPlan returns a plan, and makes its URL that of the visit. If it returns nil, it has answered the request.
func (v *visit) findPlan(id string, remove bool) *change {
	c, ok := v.plans.get(id, remove)
	if !ok || c.failure != nil || remove && c.apply == nil {
		v.showWithStatus(http.StatusGone, &page{Title: "This plan is used or out of date", Parts: []*part{{
			ID: "change", IsStatic: true, load: fixed(&content{Text: "A plan is carried out once, within 15 minutes. Look at the present state, and begin again if you need to."}),
		}}})
		return nil
	}
	v.r = v.r.Clone(v.r.Context())
	v.r.URL = c.url
	return c
}

func reviewPage(v *visit) {
	id, problem := v.param("plan"), ""
	if v.param("unconfirmed") != "" {
		problem = "That is not the name. Nothing was changed."
	}
	if c := v.findPlan(id, false); c != nil {
		v.showReview(c, id, problem)
	}
}

func (v *visit) showReview(c *change, id, problem string) {
	body := &content{Error: c.notice, Text: c.summary, Notes: c.notes, Code: c.code}
	if c.apply != nil {
		body.Command, body.Form = c.Command, &form{
			Action: "/apply", Button: c.button, Cancel: v.backURL(changeKinds[c.kind]), Error: problem, IsDangerous: c.confirm != "",
			Fields: []field{{Name: "plan", Kind: "hidden", Value: id}},
		}
		if changeKinds[c.kind].fields != nil {
			body.Form.Edit = changeParams(c.url, "edit", id)
		}
		if c.preview != nil {
			body.Table = &table{Columns: c.preview.Columns, Rows: c.preview.Rows, Summary: c.preview.Summary, isFixed: true}
		}
	}
	if c.confirm != "" && c.apply != nil {
		body.Form.Fields = append(body.Form.Fields, field{Name: "confirm", Label: "To confirm, type " + escape.Line(c.confirm), Complete: "off"})
	}
	status := http.StatusOK
	if c.notice != "" {
		status = http.StatusConflict
	}
	v.showChange(status, c.kind, fixed(body))
}

func applyChange(v *visit) {
	if !v.mayChange() {
		return
	}
	id := v.r.PostFormValue("plan")
	if c, ok := v.plans.get(id, false); ok && strings.TrimSpace(v.r.PostFormValue("confirm")) != strings.TrimSpace(escape.Line(c.confirm)) {
		redirect(v.w, v.r, withParams("/review", "plan", id, "unconfirmed", "1"))
		return
	}
	c := v.findPlan(id, true)
	if c == nil {
		return
	}
	newer, err := v.recheck(v.r.Context(), c)
	if newer != nil {
		redirect(v.w, v.r, withParams("/review", "plan", v.keepPlan(newer)))
		return
	}
	// A change of several requests must not stop halfway because the browser has left.
	ctx, cancel := context.WithTimeout(requestlog.NewContext(v.ctx, requestlog.Of(v.r.Context())), operate.RequestTimeout)
	defer cancel()
	if err == nil {
		err = c.apply(ctx)
	}
	if err != nil {
		failed := v.plans.add(&change{kind: c.kind, form: c.form, failure: err}, len(c.form.Encode()))
		redirect(v.w, v.r, changeParams(c.url, "edit", failed))
		return
	}
	if c.endsLogin && v.hasLogin {
		v.end()
		removeCookie(v.w, v.r)
		showAlone(v.w, http.StatusOK, alonePage{
			Title: "Done", Content: &content{Good: c.Done, Text: "That ends your session."}, Link: &link{Text: "Log in", URL: rootOf(v.r) + "/login"},
		})
		return
	}
	// The next page may ask a broker that learns of the change a moment later.
	backoff.Sleep(ctx, 200*time.Millisecond)
	next, _ := url.Parse(c.next) // the console has made it
	redirect(v.w, v.r, changeParams(next, "done", v.results.add(&change{Command: c.Command, Done: c.Done, DoneLink: c.DoneLink}, len(c.Command))))
}
