package features

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
)

// newDivergingSites returns sites whose topic t has the offsets 0 to 3. Only the first is on the source's
// second replica, which is stopped.
func newDivergingSites(t *testing.T) (source, target *mirrorSite) {
	t.Parallel()
	source, target = newMirrorSite(t, 3, quickCleaning), newMirrorSite(t, 1, nil)
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{int32(source.nodes[1].Broker()), int32(source.nodes[2].Broker())}}}}
	for name, value := range map[string]string{"cleanup.policy": "compact", "segment.ms": "50", "unclean.leader.election.enable": "true"} {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	_, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}).RequestWith(source.ctx, source.client)
	source.check(err)
	source.awaitTopic("t")
	source.awaitText("3 voters", func() string {
		q, _ := source.Quorum(source.ctx)
		return fmt.Sprint(q.CountVoters(), " voters")
	})
	source.write("t", "counter=1")
	source.nodes[2].Stop()
	for i := 2; i <= 4; i++ {
		source.write("t", fmt.Sprint("counter=", i))
	}
	target.mirror(source, mirrors.Options{})
	target.awaitText("3:counter=4", func() string { return target.contents("t", false) })
	return source, target
}

// electUncleanly makes the second replica lead, and writes other records at the offsets 1 to 3.
func (s *mirrorSite) electUncleanly() {
	s.nodes[1].Stop()
	s.nodes[2].Start()
	s.await("the second replica leads", func() string {
		if leader := s.describe("t").Partitions[0].Leader; leader != int32(s.nodes[2].Broker()) {
			return fmt.Sprint("the leader is ", leader)
		}
		return ""
	})
	for _, record := range []string{"alice=1", "bob=1", "counter=replaced"} {
		s.write("t", record)
	}
}

// compactEvidence makes the source remove its batch at offset 3.
func (s *mirrorSite) compactEvidence() {
	s.write("t", "counter=6")
	s.awaitRemoval("t", "replaced")
}

func TestDivergedPartitionStaysStopped(t *testing.T) {
	tier.Second(t)
	source, target := newDivergingSites(t)
	source.electUncleanly()
	target.awaitText("IsStopped:true", target.status)
	target.wantRefusal("t-0 has stopped") // which has stored the stop, at the latest
	before := target.contents("t", false)
	source.compactEvidence()
	target.pause()
	target.nodes[0].Restart()
	target.awaitText("IsStopped:true", target.status) // no request to the source is needed for that
	target.resume()
	target.wantRefusal("t-0 has stopped")
	target.awaitText(before, func() string { return target.contents("t", false) })
}

func TestUncleanElectionIsFoundAfterCompaction(t *testing.T) {
	tier.Second(t)
	source, target := newDivergingSites(t)
	before := target.contents("t", false)
	target.nodes[0].Stop()
	source.electUncleanly()
	source.compactEvidence()
	target.nodes[0].Start()
	target.awaitText("IsStopped:true Reason:the source has other records: an election there has dropped those from offset 1 on", target.status)
	target.awaitText(before, func() string { return target.contents("t", false) })
}

// A new leader can report a lower high watermark than the last one did, below a marker that it has.
func TestLowerWatermarkAfterAnElectionIsNoDivergence(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	endFirst, endSecond := source.transaction("x", "t", "a"), source.transaction("y", "t", "b")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	var ended atomic.Int32 // responses since the first transaction has ended
	proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) {
		if a.HighWatermark < 3 {
			return
		}
		switch ended.Add(1) {
		case 1:
			a.RecordBatches = []byte{}
		case 2:
			a.ErrorCode = kerr.NotLeaderForPartition.Code
		case 3:
			a.HighWatermark, a.LastStableOffset = 2, 0
		}
	})
	endFirst(kgo.TryCommit)
	target.await("the mirror has got these responses", func() string {
		if ended.Load() < 3 {
			return target.status()
		}
		return ""
	})
	endSecond(kgo.TryCommit)
	source.awaitText("stable 4", func() string { return source.contents("t", true) })
	target.cutOver()
	target.awaitEqual(source, "t")
}

// A new leader can report a transaction as ended whose marker is above its high watermark. That is no divergence either
// if retention here has deleted the transaction's records.
func TestRetentionOfAnOpenTransactionIsNoDivergence(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	source, proxy := newSourceBehindProxy(t)
	target := newMirrorSite(t, 1, map[string]string{"log.retention.check.interval.ms": "50"})
	source.create("t", 1)
	end := source.transaction("x", "t", "a")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	target.set("t", "retention.ms", "1")
	target.awaitText("start 1:", func() string { return target.contents("t", false) })
	var fetches atomic.Int32
	editResponses(proxy, func(response *kmsg.FetchResponse) {
		if fetches.Add(1); len(response.Topics) > 0 {
			a := &response.Topics[0].Partitions[0]
			a.LastStableOffset = a.HighWatermark
		}
	})
	target.resume()
	target.await("the mirror has judged two responses", func() string {
		if status := target.status(); fetches.Load() < 3 && !strings.Contains(status, "IsStopped:true") {
			return status + " after too few fetches"
		}
		return ""
	})
	end(kgo.TryCommit)
	if status := target.status(); strings.Contains(status, "IsStopped:true") {
		t.Fatalf("the status is %s, want no stop", status)
	}
	target.awaitText("stable 2 end 2", func() string { return target.contents("t", false) })
}
