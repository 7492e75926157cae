package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/rights"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const healthHelp = `Example:

  kraftgo cluster health || echo 'needs attention'
  kraftgo cluster health --wait 5m
  kraftgo cluster health --watch
  kraftgo cluster health --format json

The command needs only one broker that answers, and reports the brokers that are down. Each problem has its cause and the next
step. With --format json, the list "details" has all partitions of each problem. --wait ends with exit code 0 as soon as the
cluster is healthy, and with 2 and the problems that are left when the time is over. With --watch and json, each report is a line.`

func healthCommand() *cli.Command {
	return &cli.Command{
		Name: "health", Usage: "check the cluster; exit code 0 if it is healthy, 2 if not", UsageText: "kraftgo cluster health [--watch | --wait [TIME]] [flags]",
		Description: healthHelp,
		Flags: connection.Flags(output.FormatFlag(),
			&cli.BoolFlag{Name: "watch", Usage: "keep running, and print the report again whenever it has changed"},
			&cli.GenericFlag{Name: "wait", Usage: "wait until the cluster is healthy, for at most `[TIME]`", Value: &cmdline.OptionalTime{}}),
		Action: clusterHealth,
	}
}

// healthReport is the health of a cluster as 'cluster health' prints it.
type healthReport struct {
	Time     string          `json:"time,omitempty"` // only with --watch
	Healthy  bool            `json:"healthy"`
	Problems []string        `json:"problems"`
	Notes    []string        `json:"notes"`   // no problems, but worth knowing
	Details  []problemReport `json:"details"` // the problems, then the notes

	isUnknown, isPartial bool // as the methods of health.Health
}

// problemReport is a problem or a note, as 'cluster health' prints it.
type problemReport struct {
	Severity   operate.Severity    `json:"severity"`
	Kind       operate.ProblemKind `json:"kind"`
	Broker     *int32              `json:"broker,omitempty"`
	Partitions []string            `json:"partitions,omitempty"` // each as TOPIC:PARTITION
	Topics     []string            `json:"topics,omitempty"`
	Text       string              `json:"text"`
	Why        string              `json:"why,omitempty"`
	Next       string              `json:"next,omitempty"`

	isDenial bool
}

func newProblemReport(p operate.Problem) problemReport {
	out := problemReport{Severity: p.Severity, Kind: p.Kind, Topics: p.Topics, Text: p.Text, Why: p.Why, Next: p.Next, isDenial: p.IsDenial()}
	if p.Broker != operate.NoBroker {
		out.Broker = &p.Broker
	}
	for _, at := range p.Partitions {
		out.Partitions = append(out.Partitions, at.String())
	}
	return out
}

// addTo adds the problem to a table, after a label such as PROBLEM.
func (p problemReport) addTo(t *output.Table, label string) {
	t.AddRow(label, p.Text)
	if p.Why != "" {
		t.AddRow(" ", "why:  "+p.Why)
	}
	if p.Next != "" && !strings.Contains(p.Text, p.Next) {
		t.AddRow(" ", "next: "+p.Next)
	}
}

func newHealthReport(h health.Health) healthReport {
	out := healthReport{Healthy: h.Healthy(), Problems: []string{}, Notes: []string{}, Details: []problemReport{}}
	out.isUnknown = h.IsUnknown()
	out.isPartial = h.IsPartial()
	for _, p := range h.Problems {
		out.Problems = append(out.Problems, p.Text)
		out.Details = append(out.Details, newProblemReport(p))
	}
	for _, n := range h.Notes {
		out.Notes = append(out.Notes, n.Text)
		out.Details = append(out.Details, newProblemReport(n))
	}
	return out
}

func (r healthReport) addTo(t *output.Table) {
	if r.Healthy {
		t.AddRow("the cluster is healthy")
	}
	if r.isUnknown {
		t.AddRow("the brokers and topics that this user may see show no problem; the rest is unknown")
	}
	for i, p := range r.Details {
		label := "PROBLEM"
		if i >= len(r.Problems) {
			label = string(p.Severity)
		}
		if p.isDenial {
			label = "UNKNOWN"
		}
		p.addTo(t, label)
	}
}

func clusterHealth(c *cli.Context) error {
	wait := c.Generic("wait").(*cmdline.OptionalTime)
	if err := errors.Join(wait.ReadArgument(c), output.CheckFormat(c)); err != nil {
		return err
	}
	switch {
	case wait.IsSet && c.Bool("watch"):
		return errors.New("give either --watch or --wait")
	case wait.IsSet:
		return waitForHealth(c, wait.Limit)
	case c.Bool("watch"):
		return watchHealth(c)
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		health, err := health.Get(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		rights.GrantNames(c).NameUserIn(health.Problems, health.Notes)
		return printHealth(c, newHealthReport(health))
	})
}

// printHealth prints a report, and returns an error if the cluster is not well.
func printHealth(c *cli.Context, report healthReport) error {
	switch err := output.PrintData(c, report, report.addTo); {
	case err != nil:
		return err
	case report.isUnknown:
		return exit.Refuse("the health of the cluster is unknown, since this user may not describe the cluster")
	case !report.Healthy:
		return exit.Refuse("the cluster is unhealthy")
	case report.isPartial:
		output.PrintNote(c, "warning: not everything was checked; the notes say what is unknown")
	}
	return nil
}

// healthInterval is the time between two reports of --watch and --wait.
const healthInterval = time.Second

// followHealth passes the health of the cluster to the function report again and again, until this
// function returns false or ctx ends. If no broker answers, that is the problem in the report.
func followHealth(ctx context.Context, c *cli.Context, report func(healthReport) bool) error {
	var s *connection.Session
	defer func() {
		if s != nil {
			s.Close()
		}
	}()
	if _, err := connection.ClientSettings(c); err != nil { // the flags or their files are wrong, so each attempt to connect would fail
		return err
	}
	for {
		var state health.Health
		var err error
		if s == nil {
			s, err = connection.OpenWithin(ctx, c, connection.ReachTimeout)
		}
		if err == nil {
			s.Renew(ctx)
			state, err = health.Get(s.Ctx, s.Cluster)
			rights.GrantNames(c).NameUserIn(state.Problems, state.Notes)
		}
		// A socket may notice the deadline of ctx before ctx does.
		if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && !time.Now().Before(deadline) {
			return nil
		}
		if err != nil {
			state.Problems = []operate.Problem{{Kind: operate.NoAnswer, Severity: operate.Critical, Broker: operate.NoBroker, Text: err.Error(),
				Next: "start the brokers, or give the address of one that runs with --bootstrap-server"}}
		}
		if !report(newHealthReport(state)) {
			return nil
		}
		if !backoff.Sleep(ctx, healthInterval) {
			return nil
		}
	}
}

// waitProgressInterval is the least time after which --wait prints a known problem again.
const waitProgressInterval = 30 * time.Second

// waitReasons chooses the problems that --wait prints. After a restart the text of the first one
// differs in nearly every report: its counts fall, or it alternates with another problem.
type waitReasons struct {
	printed  map[waitReason]bool
	lastText string
	lastAt   time.Time
}

type waitReason struct {
	kind   operate.ProblemKind
	broker int32
}

// admit reports whether to print a problem: at once if it is new, and otherwise only as progress.
func (w *waitReasons) admit(p problemReport, now time.Time) bool {
	reason := waitReason{p.Kind, *cmp.Or(p.Broker, new(operate.NoBroker))}
	isProgress := p.Text != w.lastText && now.Sub(w.lastAt) >= waitProgressInterval
	if w.printed[reason] && !isProgress {
		return false
	}
	if w.printed == nil {
		w.printed = map[waitReason]bool{}
	}
	w.printed[reason] = true
	w.lastText, w.lastAt = p.Text, now
	return true
}

// waitForHealth returns when the cluster is well. After the limit it prints the problems that are
// left, and returns an error. With the limit 0, it waits for as long as it takes.
func waitForHealth(c *cli.Context, limit time.Duration) error {
	ctx, cancel := c.Context, func() {}
	if limit > 0 {
		ctx, cancel = context.WithTimeout(c.Context, limit)
	}
	defer cancel()
	var last healthReport
	var reasons waitReasons
	err := followHealth(ctx, c, func(r healthReport) bool {
		if !r.Healthy && reasons.admit(r.Details[0], time.Now()) {
			output.PrintNote(c, "waiting, because %s", r.Details[0].Text)
		}
		last = r
		return !r.Healthy
	})
	if err != nil {
		return err
	}
	if last.Details == nil { // the time was over before the first report
		return exit.Refuse("no broker has reported the health of the cluster within %s", limit)
	}
	return printHealth(c, last)
}

// watchHealth prints the health of the cluster again whenever it has changed.
func watchHealth(c *cli.Context) error {
	var last healthReport
	var writeErr error
	err := followHealth(c.Context, c, func(r healthReport) bool {
		if reflect.DeepEqual(r, last) {
			return true
		}
		isFirst := last.Details == nil
		last = r
		now := time.Now()
		if c.String("format") == "json" {
			r.Time = now.Format(time.RFC3339)
			e := json.NewEncoder(c.App.Writer)
			e.SetEscapeHTML(false)
			writeErr = e.Encode(r)
			return writeErr == nil
		}
		t := output.NewTable(c)
		if !isFirst {
			t.StartTable()
		}
		t.AddRow(now.Format(time.DateTime))
		r.addTo(t)
		writeErr = t.Flush()
		return writeErr == nil
	})
	return errors.Join(err, writeErr)
}
