package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// alterTopicMeanwhile alters a setting of a topic again and again, until the returned function is
// called. It sends the requests to each broker in turn, and the brokers forward them to the
// controller. The client does not retry requests, so the test fails if a single request fails.
func alterTopicMeanwhile(t *testing.T, nodes []*kraftgotest.Node, topic string) (end func()) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].Client()), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	ids := make([]int, len(nodes))
	for i, n := range nodes {
		ids[i] = int(n.Broker())
	}
	stop, ended := make(chan struct{}), make(chan struct{})
	end = sync.OnceFunc(func() {
		close(stop)
		<-ended
		c.Close()
	})
	t.Cleanup(end)
	ctx := context.WithoutCancel(t.Context()) // the cleanup waits for the request that is under way
	go func() {
		defer close(ended)
		longest := time.Duration(0)
		for i := 0; ; i++ {
			select {
			case <-stop:
				t.Logf("%d changes were made meanwhile, the longest took %s", i, longest.Round(time.Millisecond))
				return
			default:
			}
			value := fmt.Sprint(1_000_000 + i)
			q := kmsg.NewPtrIncrementalAlterConfigsRequest()
			change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
			change.Name, change.Value = "retention.ms", &value
			resource := kmsg.NewIncrementalAlterConfigsRequestResource()
			resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
			resource.Configs = append(resource.Configs, change)
			q.Resources = append(q.Resources, resource)
			start := time.Now()
			a, err := c.Broker(ids[i%len(ids)]).Request(ctx, q)
			longest = max(longest, time.Since(start))
			if err != nil || a.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode != 0 {
				t.Errorf("change %d: got %+v, %v; want success", i, a, err)
			}
		}
	}()
	return end
}

// The controller can be decommissioned like any other broker. It hands over the leadership of the
// quorum as soon as it is cordoned. Requests to the controller succeed meanwhile.
func TestTheControllerIsDecommissioned(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	others := []*kraftgotest.Node{one.Join(nil), one.Join(nil), one.Join(nil)}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", others[0].Client())
	sh.Must(t, "", "topic", "create", "t", "--partitions", "8", "--replicas", "3")
	sh.WaitForTopic(t, "t")
	sh.WaitForQuorum(t, "three voters, led by the first", func(q operate.Quorum) bool { return commandtest.CountVoters(q) == 3 && q.Leader == one.Broker() })
	end := alterTopicMeanwhile(t, others, "t")
	sh.Must(t, "", "node", "cordon", "1")
	sh.WaitForQuorum(t, "another broker as leader", func(q operate.Quorum) bool { return q.Leader > one.Broker() })
	_, stderr, code := sh.Run("", "node", "decommission", "1", "--watch")
	if code != 0 || !strings.Contains(stderr, "is out of the cluster") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "is out of the cluster")
	}
	<-one.Failed()
	one.Stop()
	sh.WaitForQuorum(t, "the three other brokers as voters", func(q operate.Quorum) bool { return commandtest.CountVoters(q) == 3 && len(q.Replicas) == 3 })
	end()
}

// One of three brokers can be decommissioned, though the offsets topic has a replica on each. The
// topic then has two replicas. This is allowed since the cluster, and not a user, had chosen the
// number three. The cluster adds a third replica again when another broker joins.
func TestOneOfThreeIsDecommissioned(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--replicas", "1")
	sh.Must(t, "a record\n", "produce", "t")
	sh.Must(t, "", "consume", "t", "--group", "g", "--from", "start", "--count", "1")
	one.Join(nil)
	third := one.Join(nil)
	waitForReplicas := func(n int) {
		t.Helper()
		sh.WaitForQuorum(t, fmt.Sprintf("the topic of offsets on %d brokers", n), func(operate.Quorum) bool {
			topic := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "__consumer_offsets", "--format", "json"))[0]
			return !slices.ContainsFunc(topic.Partitions, func(p operate.PartitionDescription) bool { return len(p.Replicas) != n || len(p.InSync) != n })
		})
	}
	waitForReplicas(3)
	// While another topic keeps the broker in the cluster, the offsets keep their replicas.
	sh.Must(t, "", "topic", "create", "everywhere")
	sh.WaitForTopic(t, "everywhere")
	if _, stderr, code := sh.Run("", "node", "decommission", "3", "--watch"); code != 2 || !strings.Contains(stderr, "Let another broker join") {
		t.Fatalf("with a topic on all brokers: exit %d, %s; want 2 and a next step", code, stderr)
	}
	waitForReplicas(3)
	sh.Must(t, "", "topic", "delete", "everywhere")
	_, stderr, code := sh.Run("", "node", "decommission", "3", "--watch")
	if code != 0 || !strings.Contains(stderr, "is out of the cluster") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "is out of the cluster")
	}
	if err := <-third.Failed(); !errors.Is(err, cluster.ErrDecommissioned) {
		t.Errorf("the node ends with %v, want %v", err, cluster.ErrDecommissioned)
	}
	third.Stop()
	waitForReplicas(2)
	sh.Must(t, "", "cluster", "health")
	one.Join(nil)
	waitForReplicas(3)
}

// A controller hands over the leadership of the quorum even if it is unregistered without having
// been drained first. The next controller completes the removal.
func TestTheControllerIsUnregistered(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	others := []*kraftgotest.Node{one.Join(nil), one.Join(nil), one.Join(nil)}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", others[0].Client())
	sh.Must(t, "", "topic", "create", "t", "--replicas", "3")
	sh.WaitForTopic(t, "t")
	sh.WaitForQuorum(t, "three voters, led by the first", func(q operate.Quorum) bool { return commandtest.CountVoters(q) == 3 && q.Leader == one.Broker() })
	end := alterTopicMeanwhile(t, others, "t")
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = one.Broker()
	c, err := kgo.NewClient(kgo.SeedBrokers(one.Client()), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	a, err := c.Broker(int(one.Broker())).Request(t.Context(), q)
	if err != nil || a.(*kmsg.UnregisterBrokerResponse).ErrorCode != 0 {
		t.Fatalf("unregister the controller: got %+v, %v; want success", a, err)
	}
	sh.WaitForQuorum(t, "another broker as leader, before the first one is stopped", func(q operate.Quorum) bool { return q.Leader > one.Broker() })
	<-one.Failed()
	one.Stop()
	end()
}

// A decommission that is refused changes nothing. If it left the broker cordoned, topics could not
// be created any more.
func TestARefusedDecommissionLeavesNoCordon(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	refused := func(why string) {
		t.Helper()
		_, stderr, code := sh.Run("", "node", "decommission", "1", "--watch")
		// A reason from a broker ends with a full stop. The command must not add another one.
		if code != 2 || !strings.Contains(stderr, why) || strings.Contains(stderr, "..") {
			t.Errorf("exit %d, want 2; got\n%s\nwant a text with %q", code, stderr, why)
		}
	}
	refused("votes in the metadata quorum") // this reason is found only after the broker was cordoned
	sh.Must(t, "", "topic", "create", "t", "--replicas", "1")
	refused("cannot be emptied: there is no other broker")
	sh.Must(t, "", "topic", "create", "u", "--replicas", "1")

	sh.Must(t, "", "node", "cordon", "1")
	refused("cannot be emptied: there is no other broker")
	if n := listNodes(t, sh)[0]; !n.Cordoned {
		t.Errorf("got %+v, want the broker still cordoned, as the operator has set it", n)
	}
}

// While a drain moves a replica to another broker, that other broker is lost for good. The cluster
// then chooses a third broker, and the drain is completed.
func TestADrainGoesOnWithoutALostBroker(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, map[string]string{"cluster.replica.rebuild.ms": "1000", "broker.session.timeout.ms": "1500", "broker.heartbeat.interval.ms": "300"})
	nodes := []*kraftgotest.Node{one, one.Join(nil), one.Join(nil), one.Join(nil)}
	var all []string
	for _, n := range nodes {
		all = append(all, n.Client())
	}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", strings.Join(all, ","))
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 500_000), "produce", "t", "--compression", "none")
	from := holders(t, sh, "t")[0]
	r := sh.Start(t, "node", "drain", fmt.Sprint(from), "--watch", "--throttle", "1") // at this rate the move would take two months
	r.WaitForStderr(t, "0 of 1 partition moved, 1 under way")
	to := commandtest.Parse[[]moves.MoveStatus](t, sh.Must(t, "", "reassign", "status", "--format", "json"))[0].Adding[0]
	nodes[to-1].Stop()
	sh.WaitForQuorum(t, "a third broker to get the replica", func(operate.Quorum) bool {
		moves := commandtest.Parse[[]moves.MoveStatus](t, sh.Must(t, "", "reassign", "status", "--format", "json"))
		return len(moves) == 1 && len(moves[0].Adding) == 1 && moves[0].Adding[0] != to && moves[0].Adding[0] != from
	})
	sh.Must(t, "", "reassign", "unthrottle")
	r.WaitForExit(t, 0)
	if got := holders(t, sh, "t"); len(got) != 1 || got[0] == from || got[0] == to {
		t.Errorf("the topic is held by %v, want neither the drained broker nor the lost one", got)
	}
	if stderr := r.Errs.String(); !strings.Contains(stderr, "the cluster has replaced brokers that were lost meanwhile") {
		t.Errorf("standard error is\n%s\nwant that the cluster has replaced a lost broker", stderr)
	}
}

// 'node decommission --watch' moves all replicas off a broker, and then unregisters it.
func TestDecommission(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	for range 3 {
		one.Join(nil)
	}
	sh.Must(t, "", "topic", "create", "t", "--partitions", "8", "--replicas", "3")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 5000), "produce", "t")
	_, stderr, code := sh.Run("", "node", "decommission", "2", "--watch", "--at-a-time", "3")
	if code != 0 || !strings.Contains(stderr, "is out of the cluster") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "is out of the cluster")
	}
	if got := holders(t, sh, "t"); !slices.Equal(got, []int32{1, 3, 4}) {
		t.Errorf("topic t is held by %v, want brokers 1, 3 and 4", got)
	}
	for _, n := range listNodes(t, sh) {
		if n.ID == 2 {
			t.Errorf("got %+v, want broker 2 not listed after it was decommissioned", n)
		}
	}
	if got := sh.Must(t, "", "consume", "t", "--from", "start", "--until", "end"); strings.Count(got, "\n") != 5000 {
		t.Errorf("topic t has %d records, want 5000", strings.Count(got, "\n"))
	}
	sh.Fails(t, 2, "broker 2 is not registered", "node", "decommission", "2")
}
