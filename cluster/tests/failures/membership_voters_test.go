package failures

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// removeVoter sends a request to n that removes a voter from the quorum, and returns its error.
func removeVoter(t *testing.T, n *kraftgotest.Node, id int32) error {
	t.Helper()
	describe := kmsg.NewPtrDescribeQuorumRequest()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	describe.Topics = append(describe.Topics, topic)
	a, err := describe.RequestWith(nodetest.Context(t), nodetest.Client(t, n))
	if err != nil {
		t.Fatal(err)
	}
	r := kmsg.NewPtrRemoveRaftVoterRequest()
	r.VoterID = id
	for _, v := range a.Topics[0].Partitions[0].CurrentVoters {
		if v.ReplicaID == id {
			r.VoterDirectoryID = v.ReplicaDirectoryID
		}
	}
	answer, err := r.RequestWith(nodetest.Context(t), nodetest.Client(t, n))
	if err != nil {
		t.Fatal(err)
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

// The only voter cannot be removed from the cluster, since the metadata could not change any more
// without it. Other brokers can be removed.
func TestTheOnlyVoterStays(t *testing.T) {
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	unregister := func(id int32) *kmsg.UnregisterBrokerResponse {
		q := kmsg.NewPtrUnregisterBrokerRequest()
		q.BrokerID = id
		answer, err := q.RequestWith(nodetest.Context(t), nodetest.Client(t, b))
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	if r := unregister(1); kerr.ErrorForCode(r.ErrorCode) != kerr.InvalidRequest || r.ErrorMessage == nil || !strings.Contains(*r.ErrorMessage, "votes in the metadata quorum") {
		t.Fatalf("unregister the only voter: got %+v, want INVALID_REQUEST", r)
	}
	nodetest.CreateTopic(t, b, "after", 1, nil)
	if r := unregister(2); r.ErrorCode != 0 {
		t.Fatalf("unregister the other broker: got %+v, want no error", r)
	}
	nodetest.CreateTopic(t, a, "alone", 1, nil)
}

// An operator can remove the vote of a broker, once the broker is cordoned. Another broker then
// becomes a voter.
func TestAVoteMovesByRequest(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	wait.Until(t, "there are three voters", func() bool { return slices.Equal(nodetest.Voters(t, nodes[0]), []int32{1, 2, 3}) })
	fourth := nodes[0].Join(nil)
	if err := removeVoter(t, fourth, 2); err != kerr.InvalidRequest {
		t.Fatalf("remove the vote of a broker that is not cordoned: %v, want a refusal", err)
	}
	all := "*"
	altered, err := kadm.NewClient(nodetest.Client(t, fourth)).AlterBrokerConfigs(nodetest.Context(t), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &all}}, 2)
	if err != nil || altered[0].Err != nil {
		t.Fatalf("cordon a broker: got %v, %+v; want no error", err, altered)
	}
	wait.Until(t, "broker 2 loses its vote", func() bool { return removeVoter(t, fourth, 2) == nil })
	wait.Until(t, "broker 4 votes", func() bool { return slices.Equal(nodetest.Voters(t, nodes[0]), []int32{1, 3, 4}) })
	nodetest.CreateTopic(t, nodes[1], "after", 1, nil)
}

// An operator can remove the vote of the controller, too. The controller first hands over the
// leadership of the quorum.
func TestTheControllersVoteMovesByRequest(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	wait.Until(t, "there are three voters", func() bool { return slices.Equal(nodetest.Voters(t, nodes[0]), []int32{1, 2, 3}) })
	fourth := nodes[0].Join(nil)
	if err := removeVoter(t, fourth, 1); err != kerr.InvalidRequest {
		t.Fatalf("remove the vote of a controller that is not cordoned: %v, want a refusal", err)
	}
	all := "*"
	altered, err := kadm.NewClient(nodetest.Client(t, fourth)).AlterBrokerConfigs(nodetest.Context(t), []kadm.AlterConfig{{Name: "cordoned.log.dirs", Value: &all}}, 1)
	if err != nil || altered[0].Err != nil {
		t.Fatalf("cordon a broker: got %v, %+v; want no error", err, altered)
	}
	if err := removeVoter(t, fourth, 1); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "broker 4 votes", func() bool { return slices.Equal(nodetest.Voters(t, nodes[0]), []int32{2, 3, 4}) })
	nodetest.CreateTopic(t, nodes[0], "after", 1, nil)
}

// New voters report the end offset of their raft log at once, and not only with their next regular
// heartbeat.
func TestNewVotersReportTheirLogs(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, map[string]string{"broker.heartbeat.interval.ms": "300000", "broker.session.timeout.ms": "900000"})
	for range 2 {
		a.Join(nil)
	}
	wait.Until(t, "the controller has the ends of three logs", func() bool {
		ends := nodetest.VoterLogEnds(t, a)
		return len(ends) == 3 && ends[2] > 0 && ends[3] > 0
	})
}

// If the controller of three brokers is removed from the cluster, the other two brokers continue
// with one voter. One voter is the right number for two brokers, since a quorum of two voters stops
// if either of them fails.
func TestTheControllerIsRemoved(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	for _, n := range nodes {
		wait.Until(t, "there are three voters", func() bool { return len(nodetest.Voters(t, n)) == 3 })
	}
	q := kmsg.NewPtrUnregisterBrokerRequest()
	q.BrokerID = nodes[0].Broker()
	if a, err := q.RequestWith(nodetest.Context(t), nodetest.Client(t, nodes[1])); err != nil || a.ErrorCode != 0 {
		t.Fatalf("unregister the controller: got %+v, %v; want no error", a, err)
	}
	select {
	case err := <-nodes[0].Failed():
		nodetest.WantError(t, err, "was removed from the cluster")
	case <-time.After(30 * time.Second):
		t.Fatal("the removed controller still runs, want it to stop")
	}
	nodes[0].Stop()
	wait.Until(t, "one of the two remaining brokers votes", func() bool {
		ids := nodetest.Voters(t, nodes[1])
		return len(ids) == 1 && ids[0] != 1
	})
	nodetest.CreateTopic(t, nodes[2], "after", 2, nil)
}

// A broker is stopped while there is no controller, and while a client's request still waits for
// the controller. The client gets an error at once. If the broker waited for the request's timeout
// instead, the stop would take longer than a test allows.
func TestStopWithoutAController(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil) // does not vote
	c := nodetest.Client(t, b)
	a.Stop()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = 60_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "during", 1, 1
	request.Topics = append(request.Topics, topic)
	outcome := make(chan error, 1)
	go func() {
		answer, err := c.Broker(int(b.Broker())).Request(nodetest.Context(t), request)
		if err == nil {
			err = kerr.ErrorForCode(answer.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		}
		outcome <- err
	}()
	wait.Until(t, "the request arrives", func() bool {
		metrics, _ := nodetest.GetAdmin(t, b, "/metrics")
		return strings.Contains(metrics, `kraftgo_requests_total{request="CreateTopics"}`)
	})
	b.Stop()
	if err := <-outcome; err != kerr.NotController {
		t.Errorf("the client got %v, want %v", err, kerr.NotController)
	}
}

// The response to DescribeQuorum has the time at which each voter had last caught up, so that
// alarms can find a voter that is behind. For a voter that is down this time does not change any
// more. For the others it keeps rising.
func TestDescribeQuorumShowsSinceWhenAVoterIsBehind(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	nodes := nodetest.StartThree(t)
	// A new leader knows no times of a voter that is down. So the times are compared only within one term.
	for deadline := wait.NewDeadline(t); ; nodetest.Resume(t, nodes[2]) {
		deadline.Check("each try has met an election")
		term := nodetest.DescribeQuorum(t, nodes[0]).LeaderEpoch
		wait.Until(t, "all voters have caught up", func() bool {
			states := nodetest.VoterStates(t, nodes[0])
			return len(states) == 3 && states[2].LastCaughtUpTimestamp > 0 && states[3].LastCaughtUpTimestamp > 0
		})
		before := nodetest.VoterStates(t, nodes[0])[3].LastCaughtUpTimestamp
		nodes[2].Stop()
		nodetest.CreateTopic(t, nodes[0], fmt.Sprint("after-", term), 1, nil)
		dead := nodetest.VoterStates(t, nodes[0])[3]
		wait.Until(t, "the other voter has a later time", func() bool {
			return nodetest.VoterStates(t, nodes[0])[2].LastCaughtUpTimestamp > dead.LastCaughtUpTimestamp
		})
		now := nodetest.VoterStates(t, nodes[0])[3].LastCaughtUpTimestamp
		if nodetest.DescribeQuorum(t, nodes[0]).LeaderEpoch != term {
			continue
		}
		if dead.LastCaughtUpTimestamp < before || dead.LastFetchTimestamp < dead.LastCaughtUpTimestamp {
			t.Fatalf("the stopped voter had last caught up at %d and last fetched at %d; want both times to be %d or later, and the second not to be before the first", dead.LastCaughtUpTimestamp, dead.LastFetchTimestamp, before)
		}
		if now != dead.LastCaughtUpTimestamp {
			t.Errorf("the stopped voter had caught up at %d, want %d as before", now, dead.LastCaughtUpTimestamp)
		}
		return
	}
}
