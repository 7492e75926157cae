package failures

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// staleName is an address that accepts connections, and drops what they send until it has a target.
type staleName struct {
	net.Listener
	target atomic.Pointer[string]
}

func newStaleName(t *testing.T) *staleName {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &staleName{Listener: l}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go s.serve(c)
		}
	}()
	return s
}

func (s *staleName) serve(c net.Conn) {
	defer c.Close()
	target := s.target.Load()
	if target == nil {
		_, _ = io.Copy(io.Discard, c)
	} else if to, err := net.Dial("tcp", *target); err == nil {
		go func() { _, _ = io.Copy(to, c); _ = to.Close() }()
		_, _ = io.Copy(c, to)
	}
}

// awaitProbe waits until a probe has the status, and the text in its response.
func awaitProbe(t *testing.T, n *kraftgotest.Node, path string, status int, text string) {
	t.Helper()
	nodetest.AwaitNoProblem(t, fmt.Sprintf("%s of broker %d answers %d with %q", path, n.Broker(), status, text), func() string {
		if body, got := nodetest.GetAdmin(t, n, path); got != status || !strings.Contains(body, text) {
			return fmt.Sprint(got, " ", body)
		}
		return ""
	})
}

// healthProblem returns the problem of a kind that 'cluster health' reports, or the zero value.
func healthProblem(t *testing.T, n *kraftgotest.Node, kind operate.ProblemKind) operate.Problem {
	t.Helper()
	h, err := health.Get(nodetest.Context(t), operate.NewClient(nodetest.Client(t, n)))
	if err != nil {
		t.Fatal(err)
	}
	if i := slices.IndexFunc(h.Problems, func(p operate.Problem) bool { return p.Kind == kind }); i >= 0 {
		return h.Problems[i]
	}
	return operate.Problem{}
}

func TestMetricsShowANodeThatCannotGetAVote(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	awaitMetric := func(name string, want int) {
		wait.Until(t, fmt.Sprint(name, " is ", want), func() bool { return nodetest.Metric(t, first, name) == want })
	}
	first.Join(nil)
	awaitMetric("kraftgo_quorum_voters_missing", 0)
	name := newStaleName(t)
	third := first.Join(map[string]string{"internal.advertised.listener": name.Addr().String()})
	awaitMetric(`kraftgo_broker_condition{broker="3",condition="unreachable"}`, 1)
	awaitMetric("kraftgo_quorum_voters", 1)
	awaitMetric("kraftgo_quorum_voters_missing", 2)
	third.Stop()
	awaitMetric("kraftgo_quorum_voters_down", 0) // it has no vote
}

// A voter starts again under an address at which it cannot be called yet, as behind a cache of names.
func TestANodeThatCannotBeCalledIsNotReady(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	nodetest.CreateReplicated(t, nodes[0], "before", 3, nil)
	awaitProbe(t, nodes[0], "/readyz", http.StatusOK, "")
	name, third := newStaleName(t), nodes[2]
	internal := third.Node().Address().Internal
	third.Stop()
	if err := third.Resume(func(c *cluster.Config) { c.Settings["internal.advertised.listener"] = name.Addr().String() }); err != nil {
		t.Fatal(err)
	}
	awaitProbe(t, third, "/readyz?scope=node", http.StatusOK, "")
	for n, path := range map[*kraftgotest.Node]string{nodes[0]: "/readyz", nodes[1]: "/readyz", third: "/readyz?scope=synced"} {
		if body, status := nodetest.GetAdmin(t, n, path); status == http.StatusOK {
			t.Errorf("%s of broker %d answers %d %s, want 503", path, n.Broker(), status, body)
		}
		awaitProbe(t, n, path, http.StatusServiceUnavailable, "cannot call broker 3 at its internal address "+name.Addr().String())
	}
	if p := healthProblem(t, nodes[0], operate.BrokerUncallable); !strings.Contains(p.Text, name.Addr().String()+" by these brokers: 1") {
		t.Errorf("health reports %+v, want who cannot call which address", p)
	}
	nodetest.CreateReplicated(t, nodes[0], "after", 3, nil)
	if list := nodetest.Partitions(t, nodetest.Client(t, nodes[0]), "after"); slices.ContainsFunc(list, func(p nodetest.Partition) bool { return p.Leader == 3 }) {
		t.Errorf("the partitions are %+v, want none that broker 3 leads", list)
	}
	name.target.Store(&internal)
	awaitProbe(t, third, "/readyz?scope=synced", http.StatusOK, "")
	awaitProbe(t, nodes[1], "/readyz", http.StatusOK, "")
}
