package failures

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// controllerOf returns the node that is the controller in the metadata of the node asked.
func controllerOf(t *testing.T, nodes []*kraftgotest.Node, asked *kraftgotest.Node) *kraftgotest.Node {
	t.Helper()
	var found *kraftgotest.Node
	wait.Until(t, "there is a controller", func() bool {
		m, err := kadm.NewClient(nodetest.Client(t, asked)).BrokerMetadata(nodetest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(nodes, func(n *kraftgotest.Node) bool { return n.Running() && n.Broker() == m.Controller })
		if i >= 0 {
			found = nodes[i]
		}
		return i >= 0
	})
	return found
}

// A broker may relay the same request several times, to the same controller or to the next one.
// Each time it gets the first response, and the change is made only once.
func TestARepeatedRequestGetsTheFirstResponse(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, nodes[0])) == 3 })
	broker := nodes[2]
	name := func(s string) *string { return &s }
	nodetest.CreateTopic(t, broker, "old", 1, nil)
	requests := []message.Request{
		&message.CreateTopicsRequest{TimeoutMs: 10_000, Topics: []message.CreateTopicsRequestTopic{
			{Name: "new", NumPartitions: 2, ReplicationFactor: 3}, {Name: "old", NumPartitions: 1, ReplicationFactor: 1}, {Name: "bad name", NumPartitions: 1, ReplicationFactor: 1},
		}},
		&message.CreatePartitionsRequest{TimeoutMs: 10_000, Topics: []message.CreatePartitionsRequestTopic{{Name: "new", Count: 4}, {Name: "none", Count: 4}}},
		&message.AlterUserScramCredentialsRequest{Upsertions: []message.AlterUserScramCredentialsRequestUpsertion{
			{Name: "alice", Mechanism: 1, Iterations: 4096, Salt: []byte("s"), SaltedPassword: []byte("p")}, {Name: "bob", Mechanism: 1, Iterations: 1},
		}},
		&message.AlterUserScramCredentialsRequest{Deletions: []message.AlterUserScramCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}}},
		&message.DeleteTopicsRequest{TimeoutMs: 10_000, Topics: []message.DeleteTopicsRequestTopic{{Name: name("old")}, {Name: name("none")}}},
	}
	ctx := nodetest.Context(t)
	var first [][]byte
	relay := func(i int) []byte { // relays requests[i], each time with the same id
		info, _ := message.Lookup(requests[i].APIKey())
		answer, err := nodetest.Relay(ctx, broker, wire.UUID{1, byte(i)}, nodetest.RequestFrame(requests[i], info.LatestStable))
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	for i := range requests {
		first = append(first, relay(i))
	}
	// wantFirst repeats all requests, and checks that each gets its first response.
	wantFirst := func(when string) {
		t.Helper()
		for i := range requests {
			if response := relay(i); !bytes.Equal(response, first[i]) {
				t.Errorf("%s, %T got the response\n%x\nwant the first one:\n%x", when, requests[i], response, first[i])
			}
		}
	}
	wantFirst("repeated at once")
	controller := controllerOf(t, nodes, broker)
	if controller == broker {
		t.Fatal("the broker that relays the requests is the controller, want another one, since the test stops the controller")
	}
	controller.Stop()
	wantFirst("repeated to the next controller")
	m, err := kadm.NewClient(nodetest.Client(t, broker)).Metadata(nodetest.Context(t))
	if err != nil || len(m.Topics["new"].Partitions) != 4 || m.Topics.Has("old") {
		t.Fatalf("got topics %+v, %v; want \"new\" with 4 partitions, and no \"old\"", m.Topics, err)
	}
}

// Controllers restart one after the other, and meanwhile every request to any broker succeeds. A
// broker may relay a request twice, if the first attempt got no response. The second attempt must
// not fail because the first one has already made the change.
//
// The test runs by itself, since a broker that stops waits only briefly for the next controller.
func TestNoRequestFailsWhileControllersChange(t *testing.T) {
	tier.Second(t)
	nodes := nodetest.StartThree(t)
	wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, nodes[0])) == 3 })
	ctx, cancel := context.WithCancel(t.Context())
	created := make(chan []string)
	for k, n := range nodes { // each client begins with another broker, and changes to the next when its broker stops
		c := nodetest.Client(t, n)
		var seeds []string
		for _, other := range nodes {
			seeds = append(seeds, other.Client())
		}
		if err := c.UpdateSeedBrokers(seeds...); err != nil {
			t.Fatal(err)
		}
		go func() {
			var names []string
			for i := 0; ctx.Err() == nil; i++ {
				names = append(names, fmt.Sprintf("t-%d-%d", k, i))
				r := kmsg.NewPtrCreateTopicsRequest()
				r.TimeoutMillis = 15_000
				topic := kmsg.NewCreateTopicsRequestTopic()
				topic.Topic, topic.NumPartitions, topic.ReplicationFactor = names[i], 1, 1
				r.Topics = append(r.Topics, topic)
				bounded, end := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
				answer, err := r.RequestWith(bounded, c)
				end()
				if err == nil {
					err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
				}
				if err != nil {
					t.Errorf("create %s: %v", names[i], err)
					break
				}
			}
			created <- names
		}()
	}
	for range 4 {
		n := controllerOf(t, nodes, nodes[0])
		n.Restart()
	}
	cancel()
	total := 0
	for range nodes {
		names := <-created
		total += len(names)
		wait.Until(t, "the second broker, whose metadata may be behind, has all topics", func() bool {
			m, err := kadm.NewClient(nodetest.Client(t, nodes[1])).Metadata(nodetest.Context(t), names...)
			return err == nil && m.Topics.Error() == nil
		})
	}
	t.Logf("%d topics were created while four controllers restarted", total)
	if total < 20 {
		t.Errorf("%d topics were created, want at least 20 for the test to prove anything", total)
	}
}

// A copy of a refused request may arrive at the controller later, for example from a connection
// that was closed. The controller refuses the copy, too, even if the change would be possible by
// then.
func TestALateCopyOfARefusedRequestDoesNothing(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	request := &message.CreateTopicsRequest{TimeoutMs: 10_000, Topics: []message.CreateTopicsRequestTopic{{Name: "t", NumPartitions: 1, ReplicationFactor: 3}}}
	info, _ := message.Lookup(request.APIKey())
	relay := func() []byte {
		answer, err := nodetest.Relay(nodetest.Context(t), b, wire.UUID{7}, nodetest.RequestFrame(request, info.LatestStable))
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	refused := relay()
	if !bytes.Contains(refused, []byte("replication factor of 3")) {
		t.Fatalf("got the response %q, want one that refuses the replication factor of 3", refused)
	}
	a.Join(nil) // with three brokers, the topic could be created
	if late := relay(); !bytes.Equal(late, refused) {
		t.Errorf("the late copy got %q, want the first response %q", late, refused)
	}
	nodetest.CreateReplicated(t, a, "t", 1, nil) // fails if the late copy has created the topic
}
