package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// changeKind is something that the console can change. The parameters of its URL name what is changed.
type changeKind struct {
	section, title string
	subject        string // the parameter whose value follows the title; "": none
	// fields returns the form with its first values. If it is nil, the change needs no form.
	fields func(context.Context, *visit) ([]field, error)
	// plan checks the form, and changes nothing.
	plan func(context.Context, *visit, url.Values) (*change, error)
}

var changeKinds = map[string]changeKind{
	"create-topic":    {"Topics", "Create a topic", "", createTopicFields, planCreateTopic},
	"alter-topic":     {"Topics", "Change the settings of", "topic", alterTopicFields, planAlterTopic},
	"add-partitions":  {"Topics", "Add partitions to", "topic", partitionsFields, planPartitions},
	"change-replicas": {"Topics", "Change the replicas of", "topic", replicasFields, planReplicas},
	"trim":            {"Topics", "Trim", "topic", trimFields, planTrim},
	"delete-topic":    {"Topics", "Delete topic", "topic", nil, planDeleteTopic},
	"produce":         {"Topics", "Write a record to", "topic", produceFields, planProduce},
	"send-again":      {"Topics", "Send again a record of", "topic", sendAgainFields, planSendAgain},
	"reset":           {"Groups", "Reset the offsets of", "group", resetFields, planReset},
	"kick":            {"Groups", "Remove members from", "group", nil, planKick},
	"delete-group":    {"Groups", "Delete group", "group", nil, planDeleteGroup},
	"drain":           {"Brokers", "Drain broker", "broker", nil, planDrain},
	"uncordon":        {"Brokers", "Uncordon broker", "broker", nil, planUncordon},
	"balance":         {"Brokers", "Balance the brokers", "", nil, planBalance},
	"elect":           {"Brokers", "Elect the preferred leaders", "", nil, planElect},
	"cancel-moves":    {"Brokers", "Cancel all moves", "", nil, planCancelMoves},
	"add-user":        {"Security", "Add a user", "", addUserFields, planAddUser},
	"set-password":    {"Security", "Change the password of", "user", changePasswordFields, planPassword},
	"remove-user":     {"Security", "Remove user", "user", nil, planRemoveUser},
	"grant":           {"Security", "Add an ACL", "", grantFields, planGrant},
	"revoke":          {"Security", "Revoke an ACL", "", nil, planRevoke},
	"set-quota":       {"Security", "Set a quota", "", quotaFields, planQuota},
	"remove-quota":    {"Security", "Remove quotas", "", nil, planRemoveQuota},
	"abort":           {"Transactions", "Abort transaction", "id", nil, planAbort},
	"abort-hanging":   {"Transactions", "Abort a hanging transaction in", "topic", nil, planAbortHanging},
}

// change is a plan that waits for its confirmation.
type change struct {
	Command string // the kraftgo command that does the same
	Done    string // what the next page says
	summary string
	preview *table
	notes   []string
	button  string
	confirm string                      // the name that must be typed; "": the change destroys nothing
	next    string                      // the URL of the next page
	apply   func(context.Context) error // nil: there is nothing to do. It may set Done and next

	// For the form that is shown again after an error.
	url  *url.URL
	kind string
	form url.Values
}

func changeURL(kind string, namesAndValues ...string) string {
	return withParams("/change/"+kind, namesAndValues...)
}

// allowed returns the links without those to changes, if the console is read-only.
func (v *visit) allowed(list []link) []link {
	return slices.DeleteFunc(list, func(l link) bool { return v.console.opts.IsReadOnly && strings.HasPrefix(l.URL, "/change/") })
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
	}
	return "/" + strings.ToLower(k.section)
}

func (v *visit) showChange(status int, kind string, load func(context.Context) (*content, error)) {
	k := changeKinds[kind]
	v.showWithStatus(status, &page{Section: k.section, Title: strings.TrimSpace(k.title + " " + v.param(k.subject)), Parts: []*part{{ID: "change", IsStatic: true, load: load}}})
}

// showForm shows the form of a change. After an error, it has the values that were typed.
func (v *visit) showForm(kind string, typed url.Values, problem error) {
	k, status := changeKinds[kind], http.StatusOK
	if problem != nil {
		status = http.StatusUnprocessableEntity
	}
	v.showChange(status, kind, func(ctx context.Context) (*content, error) {
		if k.fields == nil {
			return nil, problem
		}
		fields, err := k.fields(ctx, v)
		f := &form{Action: v.r.URL.RequestURI(), Button: "Review", Cancel: v.backURL(k), Fields: fields}
		if problem != nil {
			f.Error = explain(problem)
			for i := range fields {
				if fields[i].Kind != "password" {
					fields[i].Value = typed.Get(fields[i].Name)
				}
			}
		}
		return &content{Form: f}, err
	})
}

func changeForm(v *visit) {
	switch kind, ok := v.knownKind(); {
	case !ok:
	case changeKinds[kind].fields == nil:
		reviewChange(v)
	default:
		v.showForm(kind, nil, nil)
	}
}

// readForm answers the request, and returns false, if its form cannot be read.
func (v *visit) readForm() bool {
	err := v.r.ParseForm()
	if tooLarge := new(http.MaxBytesError); errors.As(err, &tooLarge) {
		refuse(v.w, http.StatusRequestEntityTooLarge, "The form is too large", "It may have 4 MiB. Go back, or write large records with 'kraftgo produce'.")
	} else if err != nil {
		refuse(v.w, http.StatusBadRequest, "The form is damaged", err.Error())
	}
	return err == nil
}

func reviewChange(v *visit) {
	kind, ok := v.knownKind()
	if !ok || !v.readForm() {
		return
	}
	ctx, cancel := context.WithTimeout(v.r.Context(), operate.RequestTimeout)
	defer cancel()
	c, err := changeKinds[kind].plan(ctx, v, v.r.PostForm)
	if err != nil {
		v.showForm(kind, v.r.PostForm, err)
		return
	}
	c.url, c.kind, c.form = v.r.URL, kind, v.r.PostForm
	if c.preview != nil {
		c.preview.isFixed = true
		c.preview.arrange(ctx, nil)
	}
	v.showReview(http.StatusOK, c, v.plans.add(c), "")
}

func (v *visit) showReview(status int, c *change, id, problem string) {
	body := &content{Text: c.summary, Notes: c.notes}
	if c.apply != nil {
		body.Command, body.Form = c.Command, &form{
			Action: "/apply", Button: c.button, Cancel: v.backURL(changeKinds[c.kind]), Error: problem, IsDangerous: c.confirm != "",
			Fields: []field{{Name: "plan", Kind: "hidden", Value: id}},
		}
		if c.preview != nil {
			body.Table = &table{Columns: c.preview.Columns, Rows: c.preview.Rows, Summary: c.preview.Summary, isFixed: true}
		}
	}
	if c.confirm != "" && c.apply != nil {
		body.Form.Fields = append(body.Form.Fields, field{Name: "confirm", Label: "To confirm, type " + escape.Line(c.confirm)})
	}
	v.showChange(status, c.kind, fixed(body))
}

func applyChange(v *visit) {
	if !v.mayChange() || !v.readForm() {
		return
	}
	id := v.r.PostFormValue("plan")
	c, ok := v.plans.get(id, false)
	if ok {
		v.r = v.r.Clone(v.r.Context())
		v.r.URL = c.url
		if strings.TrimSpace(v.r.PostFormValue("confirm")) != strings.TrimSpace(escape.Line(c.confirm)) {
			v.showReview(http.StatusUnprocessableEntity, c, id, "That is not the name. Nothing was changed.")
			return
		}
		_, ok = v.plans.get(id, true)
	}
	if !ok || c.apply == nil {
		refuse(v.w, http.StatusGone, "This plan is used or out of date", "A plan is carried out once, within 15 minutes. Look at the present state, and begin again if you need to.")
		return
	}
	// A change of several requests must not stop halfway because the browser has left.
	ctx, cancel := context.WithTimeout(v.ctx, operate.RequestTimeout)
	defer cancel()
	if err := c.apply(ctx); err != nil {
		v.showForm(c.kind, c.form, err)
		return
	}
	// The next page may ask a broker that learns of the change a moment later.
	select {
	case <-time.After(200 * time.Millisecond):
	case <-ctx.Done():
	}
	next, _ := url.Parse(c.next) // the console has made it
	http.Redirect(v.w, v.r, changeParams(next, "done", v.results.add(&change{Command: c.Command, Done: c.Done})), http.StatusSeeOther)
}

// parseNumber reads a whole number from least to most.
func parseNumber(label, text string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s: %q is no whole number from %d to %d", label, text, least, most)
	}
	return n, nil
}

// parsePartition reads an optional partition. It returns nil for all partitions, and the flags that say the same.
func parsePartition(text string) (partitions []int32, flags []string, _ error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil, nil
	}
	n, err := parseNumber("partition", text, 0, 1<<31-1)
	return []int32{int32(n)}, []string{flag("partition", itoa(n))}, err
}

const positionHint = "start, end, an offset, -10m or -2d for a time ago, or a time in UTC such as 2026-12-20 10:00."

// parsePosition reads a position like the command line, except that times are in UTC, and that a number which is
// too small for a recent time is an offset. It also returns the position as the command line takes it.
func parsePosition(text string) (p operate.Position, word string, err error) {
	word = strings.TrimSpace(text)
	if n, err := strconv.ParseUint(word, 10, 64); err == nil && n < 1e12 {
		word = "offset:" + word
	}
	if t, ok := syntax.ParseLocalTime(word, time.UTC); ok {
		word = t.Format(time.RFC3339Nano)
	}
	p, err = syntax.ParsePosition(word, time.Now().UTC())
	return p, word, err
}

// parsePairs reads lines of the form NAME=VALUE.
func parsePairs(label, text string) (pairs [][2]string, _ error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); !ok || name == "" {
			return nil, fmt.Errorf("%s: %q is not of the form NAME=VALUE", label, line)
		}
		pairs = append(pairs, [2]string{name, strings.TrimSpace(value)})
	}
	return pairs, nil
}
