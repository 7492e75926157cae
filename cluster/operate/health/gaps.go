package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// IsUnknown reports whether the only problem is a denial: see [operate.Problem.IsDenial].
func (h Health) IsUnknown() bool { return len(h.Problems) == 1 && h.Problems[0].IsDenial() }

// IsPartial reports whether a note names something that was not checked.
func (h Health) IsPartial() bool {
	return slices.ContainsFunc(h.Notes, func(p operate.Problem) bool { return p.Kind == operate.NotChecked || p.Kind == operate.TopicsHidden })
}

// subject is something that the health checks, and the command that grants the right for that.
type subject struct{ name, grant string }

const grantDescribe = "'kraftgo acl grant USER describe cluster'"

var (
	subjectMoves     = subject{"moves of partitions", grantDescribe}
	subjectMirrors   = subject{"mirrors", grantDescribe}
	subjectLogDirs   = subject{"log directories", grantDescribe}
	subjectShares    = subject{"share groups", `'kraftgo acl grant USER describe group "*"'`}
	subjectTimers    = subject{"timers", `'kraftgo acl grant USER describe topic "*"'`}
	subjectHidden    = subject{"whether topics are hidden", `'kraftgo acl grant USER describe topic "*"'`}
	subjectMinInSync = subject{"min.insync.replicas of topics that lack replicas", `'kraftgo acl grant USER describe-configs topic "*"'`}
)

// reportSubject returns a subject that brokers report among their settings.
func reportSubject(name string) subject {
	return subject{name, "'kraftgo acl grant USER describe-configs cluster'"}
}

var (
	errOlderBroker = errors.New("an older version of kraftgo does not report that")
	errNoSetting   = errors.New("no broker has returned the setting, which needs the permission describe-configs on the topics")
)

// gap is a subject that was not checked, with the reason.
type gap struct{ subject, why, next string }

// gaps collects what one check of the health could not find out. Any goroutine may add to it.
type gaps struct {
	mu      sync.Mutex
	brokers map[gap][]int32
	silent  map[int32]bool // the brokers that have let a request time out
}

func newGaps() *gaps { return &gaps{brokers: map[gap][]int32{}, silent: map[int32]bool{}} }

// add notes the error of a request to a broker, or to NoBroker. It ignores nil.
func (g *gaps) add(s subject, broker int32, err error) {
	if err == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	key := gap{s.name, escape.Line(err.Error()), "check again; if this stays, look for errors in the logs of the brokers"}
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed):
		key.why = "the user of this client lacks a permission"
		key.next = s.grant + " allows it"
	case errors.Is(err, errNoSetting):
		key.next = s.grant + " allows it"
	case errors.Is(err, errOlderBroker):
		key.next = "upgrade; 'kraftgo node list' shows the versions"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		key.why = "there was no answer in time"
		g.silent[broker] = true
	case errors.As(err, new(*net.OpError)): // its text has a port that differs each time
		key.why = "the connection has failed"
	}
	g.brokers[key] = append(g.brokers[key], broker)
}

// askEach calls ask concurrently for the brokers that answer, and notes its errors. A broker that
// has let a request time out is not asked again, so that it delays the health only once. The other
// brokers that do not answer have a problem that says so.
func (g *gaps) askEach(ctx context.Context, s *operate.Survey, about subject, ask func(context.Context, *operate.Broker) error) {
	silent := maps.Clone(g.silent)
	operate.RequestEachBroker(ctx, s.Brokers, func(b *operate.Broker) bool { return s.Answers(b.ID) }, func(ctx context.Context, b *operate.Broker) {
		err := context.DeadlineExceeded
		if !silent[b.ID] {
			err = ask(ctx, b)
		}
		g.add(about, b.ID, err)
	})
}

// askController calls ask, and notes its error. The controller may be a broker that is known to
// hang, or wait for one. It gets little time then.
func (g *gaps) askController(ctx context.Context, s *operate.Survey, about subject, ask func(context.Context) error) {
	timeout := operate.SlowResponseTimeout
	if len(g.silent) > 0 || errors.Is(s.QuorumErr, operate.ErrNoController) || s.HasUnreachable() {
		timeout = operate.ResponseTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	g.add(about, operate.NoBroker, ask(ctx))
}

// notes returns one note for all subjects that have the same reason and the same brokers.
func (g *gaps) notes() (out []operate.Problem) {
	type cause struct {
		why, next, where string
		broker           int32
	}
	subjects := map[cause][]string{}
	for key, ids := range g.brokers {
		slices.Sort(ids)
		c := cause{why: key.why, next: key.next, broker: operate.NoBroker}
		if ids[0] != operate.NoBroker {
			c.where = fmt.Sprintf(" on %s %s", plural.Noun(len(ids), "broker"), operate.FormatIDs(ids))
		}
		if len(ids) == 1 {
			c.broker = ids[0]
		}
		subjects[c] = append(subjects[c], key.subject)
	}
	for c, names := range subjects {
		slices.Sort(names)
		out = append(out, operate.Problem{Kind: operate.NotChecked, Severity: operate.Note, Broker: c.broker, Why: c.why, Next: c.next,
			Text: "not checked" + c.where + ": " + strings.Join(names, ", ")})
	}
	sortByText(out)
	return out
}

// requestLogDirs is [operate.Client.LogDirsOf], and notes in g the brokers that it leaves out.
func requestLogDirs(ctx context.Context, c *operate.Client, s *operate.Survey, g *gaps) []operate.LogDir {
	return c.CollectLogDirs(func(ask func(context.Context, *operate.Broker) error) { g.askEach(ctx, s, subjectLogDirs, ask) })
}
