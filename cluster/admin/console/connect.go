package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/connect"
)

// Kafka Connect has one login for all sessions. So here, unlike elsewhere, the console decides: it asks the brokers
// for the user's rights on the cluster before each request.

const connectURL = "/connect"

func connectorURL(name string) string { return withParams("/connector", "name", name) }

var errNoConnect = errors.New("this console knows no Kafka Connect. Start the node with console.connect.url=URL, or 'kraftgo console' with --connect URL")

// needOnCluster returns an error unless the brokers confirm that the user may do an operation on the cluster.
func (s *session) needOnCluster(ctx context.Context, op kmsg.ACLOperation) error {
	granted, err := s.askRights(ctx, rightsKey{kind: "cluster"})
	if err == nil && (granted < 0 || granted&(1<<op) == 0) {
		return kerr.ClusterAuthorizationFailed
	}
	return err
}

// connectors returns the connectors, if the user may do an operation on the cluster.
func (s *session) connectors(ctx context.Context, op kmsg.ACLOperation) ([]connect.Connector, error) {
	if s.console.opts.Connect == nil {
		return nil, errNoConnect
	}
	if err := s.needOnCluster(ctx, op); err != nil {
		return nil, err
	}
	return s.console.opts.Connect.Connectors(ctx)
}

// connector is connectors for one name. Only a name that Connect has listed gets into the path of a request.
func (s *session) connector(ctx context.Context, op kmsg.ACLOperation, name string) (connect.Connector, error) {
	list, err := s.connectors(ctx, op)
	if i := slices.IndexFunc(list, func(c connect.Connector) bool { return c.Name == name }); i >= 0 && name != "." && name != ".." {
		return list[i], nil
	} else if err == nil {
		err = errors.New("there is no connector of this name")
	}
	return connect.Connector{}, err
}

func connectState(state string) cell {
	tone := map[string]string{"RUNNING": "good", "FAILED": "critical", "PAUSED": "note", "STOPPED": "note"}[state]
	if tone == "" {
		tone = "warning"
	}
	return badge(strings.ToLower(state), tone)
}

func countTasks(c connect.Connector, state string) (n int) {
	for _, t := range c.Tasks {
		if t.State == state {
			n++
		}
	}
	return n
}

func connectPage(v *visit) {
	v.show(&page{Section: "Connect", Title: "Connect", Parts: []*part{{ID: "connectors", Filter: "connectors", load: func(ctx context.Context) (*content, error) {
		list, err := v.connectors(ctx, kmsg.ACLOperationDescribe)
		t := newTable("Kafka Connect has no connectors.", "Connector", "State", "Tasks", "Type", "Class", "Worker")
		for _, c := range list {
			tasks := text(fmt.Sprintf("%d of %d running", countTasks(c, "RUNNING"), len(c.Tasks)))
			if n := countTasks(c, "FAILED"); n > 0 {
				tasks = badge(fmt.Sprintf("%d of %d failed", n, len(c.Tasks)), "critical")
			}
			t.add(cell{Text: c.Name, URL: connectorURL(c.Name)}, connectState(c.State), tasks, text(c.Type), text(c.Class[strings.LastIndexByte(c.Class, '.')+1:]), cell{Text: c.Worker, Tone: "mono"})
		}
		return &content{Table: t}, err
	}}}})
}

func connectorPage(v *visit) {
	name := v.param("name")
	found := shared(func(ctx context.Context) (connect.Connector, error) {
		return v.connector(ctx, kmsg.ACLOperationDescribe, name)
	})
	v.show(&page{
		Section: "Connect", Title: name,
		Actions: []link{
			{"Pause", changeURL("pause-connector", "connector", name), ""}, {"Resume", changeURL("resume-connector", "connector", name), ""},
			{"Restart", changeURL("restart-connector", "connector", name), ""},
		},
		Parts: []*part{{ID: "summary", IsBare: true, load: with(found, connectorSummary)}, {ID: "tasks", Title: "Tasks", load: with(found, v.connectorTasks)}},
	})
}

func connectorSummary(_ context.Context, c connect.Connector) (*content, error) {
	state := connectState(c.State)
	return &content{Facts: []fact{
		{Label: "State", Value: state.Text, Hint: "on " + c.Worker, Tone: state.Tone},
		{Label: "Tasks", Value: itoa(len(c.Tasks)), Hint: itoa(countTasks(c, "RUNNING")) + " running"}, {Label: "Type", Value: c.Type, Hint: c.Class},
	}}, nil
}

func (v *visit) connectorTasks(ctx context.Context, c connect.Connector) (*content, error) {
	out := &content{Table: newTable("The connector has no tasks.", "#Task", "State", "Worker")}
	if c.Trace != "" {
		out.Traces = []trace{{"The connector", c.Trace}}
	}
	for _, t := range c.Tasks {
		out.Table.add(count(t.ID), connectState(t.State), cell{Text: t.Worker, Tone: "mono"})
		if t.Trace != "" && !slices.ContainsFunc(out.Traces, func(have trace) bool { return have.Text == t.Trace }) {
			out.Traces = append(out.Traces, trace{"Task " + itoa(t.ID), t.Trace})
		}
	}
	// A trace may quote records, or a secret that was not recognized.
	if len(out.Traces) > 0 && v.needOnCluster(ctx, kmsg.ACLOperationAlter) != nil {
		out.Traces, out.Text = nil, "The stack traces of failures are shown to users who may alter the cluster."
	}
	return out, nil
}

// trace is the stack trace of a failure.
type trace struct{ Title, Text string }

// Lines returns the lines of the text, with spaces for tabs.
func (t trace) Lines() []string {
	return strings.Split(strings.NewReplacer("\t", "    ", "\r", "").Replace(strings.TrimSpace(t.Text)), "\n")
}

// planConnector plans a change, which describe returns. action is its name in the audit log.
func planConnector(action string, describe func(connect.Connector, *connect.Client) *change) func(context.Context, *visit, url.Values) (*change, error) {
	return func(ctx context.Context, v *visit, _ url.Values) (*change, error) {
		found, err := v.connector(ctx, kmsg.ACLOperationAlter, v.param("connector"))
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			v.auditConnector(action, v.param("connector"), err)
		}
		if err != nil {
			return nil, err
		}
		c := describe(found, v.console.opts.Connect)
		apply := c.apply
		c.next, c.apply = connectorURL(found.Name), func(ctx context.Context) error {
			err := apply(ctx)
			v.auditConnector(action, found.Name, err)
			return err
		}
		return c, nil
	}
}

// auditConnector logs an action. No broker sees it, and Connect sees only the console's own login.
func (s *session) auditConnector(action, name string, result error) {
	o := &s.console.opts
	if o.ConnectAudit == nil {
		return
	}
	by := "User:" + cmp.Or(s.user, "ANONYMOUS")
	if s.user == "" && o.OnToken != nil {
		by = "unknown" // the command logs in with a certificate, ticket or token
	}
	details := []any{"by", by, "host", s.browser.String(), "connector", name[:min(len(name), 255)], "action", action}
	switch {
	case result == nil:
		details = append(details, "outcome", "done")
	case errors.Is(result, kerr.ClusterAuthorizationFailed):
		details = append(details, "outcome", "denied")
	default: // a worker may have acted without an answer
		details = append(details, "outcome", "unknown", "error", result)
	}
	o.ConnectAudit.Info("action on a connector", details...)
}

func pauseConnector(c connect.Connector, client *connect.Client) *change {
	return &change{
		summary: "The connector and its tasks will copy no records until they are resumed.", button: "Pause", Done: "Kafka Connect pauses the connector.",
		apply: func(ctx context.Context) error { return client.Pause(ctx, c.Name) },
	}
}

func resumeConnector(c connect.Connector, client *connect.Client) *change {
	return &change{
		summary: "The connector and its tasks will resume from their offsets.", button: "Resume", Done: "Kafka Connect resumes the connector.",
		apply: func(ctx context.Context) error { return client.Resume(ctx, c.Name) },
	}
}

func restartConnector(c connect.Connector, client *connect.Client) *change {
	summary, onlyFailed := "The connector and all its tasks will be restarted.", c.State == "FAILED" || countTasks(c, "FAILED") > 0
	if onlyFailed {
		summary = "What has failed will be restarted, and the other tasks keep running."
	}
	return &change{
		summary: summary + " A restarted task may copy its last records again.", button: "Restart", Done: "Kafka Connect has begun the restart.",
		apply: func(ctx context.Context) error { return client.Restart(ctx, c.Name, onlyFailed) },
	}
}
