package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// testCluster is a cluster of nodes that run as processes.
type testCluster struct {
	t         *testing.T
	nodes     []*process
	lastTopic int // number of the topic that createTopic created last
}

// startTestCluster starts a cluster of n nodes, and waits until it is healthy: see
// waitUntilHealthy.
func startTestCluster(t *testing.T, n int, args ...string) *testCluster {
	t.Helper()
	binary(t) // build the command before the time is measured
	start := time.Now()
	f := &testCluster{t: t, nodes: []*process{startNode(t, args...)}}
	for range n - 1 {
		f.nodes = append(f.nodes, joinNode(t, f.nodes[0], args...))
	}
	f.waitUntilHealthy()
	awaitBrokerCount(t, plainConfig(f.nodes), n)
	t.Logf("%d nodes were started one after the other, and the cluster was healthy after %s", n, time.Since(start).Round(time.Millisecond))
	return f
}

// noDiskLimit is a setting for tests that move replicas or compare the text of 'cluster health'. With the
// default, both depend on how full the disk with the temporary directories is.
const noDiskLimit = "cluster.balance.disk.percent=100"

// waitUntil calls done until it returns true, and fails the test after 60 s. The failure shows the
// text what, which describes the condition.
func (f *testCluster) waitUntil(what string, done func() bool) {
	f.t.Helper()
	for end := time.Now().Add(60 * time.Second); !done(); {
		if time.Now().After(end) {
			f.t.Fatalf("after 60 s, still not: %s", what)
		}
	}
}

// others returns all nodes except p.
func (f *testCluster) others(p *process) []*process {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(x *process) bool { return x == p })
}

// withClient calls f with a client that is connected to the node p, and closes the client
// afterwards. The client does not retry requests. The context that f gets ends after 2 s.
func withClient[T any](p *process, f func(context.Context, *kgo.Client) (T, error)) (out T, err error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr), kgo.RetryTimeout(300*time.Millisecond), kgo.RequestRetries(0), kgo.DialTimeout(300*time.Millisecond))
	if err != nil {
		return out, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Second)
	defer cancel()
	return f(ctx, c)
}

// fencedBrokers returns the ids of the fenced brokers, according to the node p.
func fencedBrokers(p *process) ([]int32, error) {
	return withClient(p, func(ctx context.Context, c *kgo.Client) ([]int32, error) {
		r := kmsg.NewPtrDescribeClusterRequest()
		r.IncludeFencedBrokers = true
		a, err := r.RequestWith(ctx, c)
		if err != nil {
			return nil, err
		}
		out := []int32{}
		for _, b := range a.Brokers {
			if b.IsFenced {
				out = append(out, b.NodeID)
			}
		}
		return out, kerr.ErrorForCode(a.ErrorCode)
	})
}

// quorum returns the ids of the quorum's leader and of its voters, according to the node p.
func quorum(p *process) (leader int32, voters []int32, err error) {
	a, err := withClient(p, func(ctx context.Context, c *kgo.Client) (*kmsg.DescribeQuorumResponse, error) {
		r := kmsg.NewPtrDescribeQuorumRequest()
		t := kmsg.NewDescribeQuorumRequestTopic()
		t.Topic, t.Partitions = "__cluster_metadata", append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
		r.Topics = append(r.Topics, t)
		return r.RequestWith(ctx, c)
	})
	if err != nil {
		return -1, nil, err
	}
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return -1, nil, err
	}
	for _, v := range a.Topics[0].Partitions[0].CurrentVoters {
		voters = append(voters, v.ReplicaID)
	}
	slices.Sort(voters)
	return a.Topics[0].Partitions[0].LeaderID, voters, nil
}

// controller returns the node that leads the quorum, according to the first node. It waits until
// there is a leader.
func (f *testCluster) controller() *process {
	f.t.Helper()
	var found *process
	f.waitUntil("the quorum has a leader", func() bool {
		id, _, err := quorum(f.nodes[0])
		for _, p := range f.nodes {
			if err == nil && p.brokerID == id {
				found = p
			}
		}
		return found != nil
	})
	return found
}

// waitUntilHealthy waits until every node reports that no broker is fenced, and that the quorum has
// all its voters: three, or one if the cluster has one node.
func (f *testCluster) waitUntilHealthy() {
	f.t.Helper()
	wantVoters := 3
	if len(f.nodes) == 1 {
		wantVoters = 1
	}
	for _, p := range f.nodes {
		f.waitUntil(fmt.Sprintf("broker %d reports all voters and no fenced broker", p.brokerID), func() bool {
			out, err := fencedBrokers(p)
			if err != nil || len(out) > 0 {
				return false
			}
			_, voters, err := quorum(p)
			return err == nil && len(voters) == wantVoters
		})
	}
}

// createTopic creates a topic with a new name through the node p.
func (f *testCluster) createTopic(p *process) error {
	f.lastTopic++
	_, err := withClient(p, func(ctx context.Context, c *kgo.Client) (kadm.CreateTopicResponse, error) {
		return kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, fmt.Sprintf("t%d", f.lastTopic))
	})
	return err
}

// failoverRounds returns the number of rounds of a test. This is the value of the environment
// variable FAILOVER_RUNS, or defaultRounds if the variable is not set.
func failoverRounds(t *testing.T, defaultRounds int) int {
	s := os.Getenv("FAILOVER_RUNS")
	if s == "" {
		return defaultRounds
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// medianAndWorst returns the median and the maximum of some durations.
func medianAndWorst(of []time.Duration) (middle, worst time.Duration) {
	of = slices.Sorted(slices.Values(of))
	return of[len(of)/2].Round(time.Millisecond), of[len(of)-1].Round(time.Millisecond)
}

// The controller is killed. Another node becomes the controller, and fences the killed broker and
// no other. Then the killed broker is restarted. FAILOVER_RUNS is the number of rounds.
func TestTheControllerIsKilled(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	f := startTestCluster(t, 3)
	var takeoverTimes, fencedAfter []time.Duration
	for range failoverRounds(t, 2) {
		old := f.controller()
		rest := f.others(old)
		old.kill()
		start := time.Now()
		f.waitUntil("another node is the controller and creates a topic", func() bool { return f.createTopic(rest[0]) == nil || f.createTopic(rest[1]) == nil })
		takeoverTimes = append(takeoverTimes, time.Since(start))
		f.waitUntil("the killed broker is fenced", func() bool {
			out, err := fencedBrokers(rest[0])
			if err == nil && (len(out) > 1 || len(out) == 1 && out[0] != old.brokerID) {
				t.Fatalf("brokers %v are fenced, want only the killed broker %d", out, old.brokerID)
			}
			return err == nil && len(out) == 1
		})
		fencedAfter = append(fencedAfter, time.Since(start))
		old.restart()
		f.waitUntilHealthy()
	}
	m, w := medianAndWorst(takeoverTimes)
	fm, fw := medianAndWorst(fencedAfter)
	t.Logf("the controller was killed %d times: another one created a topic after %s (median), %s (worst), and the killed broker was fenced after %s (median), %s (worst)", len(takeoverTimes), m, w, fm, fw)
}

// A broker that is not the controller is killed and restarted. After that, a broker that is not the
// controller is suspended. The killed broker is fenced at once, and the suspended broker when its
// session has ended. No other broker is fenced.
func TestABrokerIsKilledOrSuspended(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	session := 3 * time.Second
	f := startTestCluster(t, 3, "--set", "broker.session.timeout.ms=3000", "--set", "broker.heartbeat.interval.ms=500")
	var killed, suspended []time.Duration
	for range failoverRounds(t, 2) {
		for _, how := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
			controller := f.controller()
			victim := f.others(controller)[0]
			if err := victim.cmd.Process.Signal(how); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			f.waitUntil("the killed or suspended broker is fenced", func() bool {
				out, err := fencedBrokers(controller)
				if err == nil && (len(out) > 1 || len(out) == 1 && out[0] != victim.brokerID) {
					t.Fatalf("brokers %v are fenced, want only the killed or suspended broker %d", out, victim.brokerID)
				}
				return err == nil && len(out) == 1
			})
			took := time.Since(start)
			if how == syscall.SIGKILL {
				killed = append(killed, took)
				victim.kill() // waits until the process has ended
				victim.restart()
			} else {
				suspended = append(suspended, took)
				// The session begins anew with each heartbeat. The last heartbeat came some time
				// before the signal, so the session ends less than 3 s after the signal.
				if took < session-time.Second {
					t.Errorf("a suspended broker was fenced after %s, want about its session timeout of %s", took, session)
				}
				if err := victim.cmd.Process.Signal(syscall.SIGCONT); err != nil {
					t.Fatal(err)
				}
			}
			f.waitUntilHealthy()
		}
	}
	km, kw := medianAndWorst(killed)
	sm, sw := medianAndWorst(suspended)
	t.Logf("%d times, a broker was killed with SIGKILL, and fenced after %s (median), %s (worst); then a broker with a session timeout of %s was suspended with SIGSTOP, and fenced after %s (median), %s (worst)", len(killed), km, kw, session, sm, sw)
}

// While the controller shuts down after SIGTERM, every admin request succeeds, with the usual
// retries of clients.
func TestAdminRequestsSucceedWhileTheControllerStops(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	f := startTestCluster(t, 3)
	for range failoverRounds(t, 2) {
		old := f.controller()
		rest := f.others(old)
		c, err := kgo.NewClient(kgo.SeedBrokers(rest[0].clientAddr, rest[1].clientAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		done := make(chan struct{})
		go func() {
			defer close(done)
			old.stop()
		}()
		worst := time.Duration(0)
		// The last request is sent after the controller has stopped.
		for i, hasStopped := 0, false; !hasStopped; i++ {
			select {
			case <-done:
				hasStopped = true
			default:
			}
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			f.lastTopic++
			_, err := kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, fmt.Sprintf("t%d", f.lastTopic))
			// A stopping node waits only briefly for a request that it has relayed. If the new controller
			// stalls for longer, the client's retry finds the topic of its first attempt.
			if errors.Is(err, kerr.TopicAlreadyExists) {
				<-done
				if strings.Contains(old.stderr.String(), "before the response came: context canceled") {
					err = nil
				}
			}
			if err != nil {
				t.Fatalf("create a topic while the controller shuts down (request %d): %v", i, err)
			}
			cancel()
			worst = max(worst, time.Since(start))
		}
		t.Logf("longest admin request while the controller shut down: %s", worst.Round(time.Millisecond))
		old.restart()
		f.waitUntilHealthy()
	}
}
