package features

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// wantStopped waits until the status says why a partition has stopped, and checks that the topic is as before.
func (s *mirrorSite) wantStopped(topic, before, reason string) {
	s.Helper()
	s.awaitText("IsStopped:true Reason:"+reason, s.status)
	s.awaitText("does not copy", s.health)
	if now := s.contents(topic, false); now != before {
		s.Errorf("the stopped topic has\n%s\nwant\n%s", now, before)
	}
}

func TestSourceThatLosesRecordsStopsThePartition(t *testing.T) {
	tier.Second(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.write("t", "a=1")
	node, backup := source.nodes[0], t.TempDir()
	node.Stop()
	source.check(os.CopyFS(backup, os.DirFS(node.Dir())))
	node.Start()
	source.write("t", "b=2")
	source.write("t", "c=3")
	target.mirror(source, mirrors.Options{FollowDeletes: true})
	target.awaitEqual(source, "t")
	before := target.contents("t", false)

	node.Stop()
	source.check(os.RemoveAll(node.Dir()))
	source.check(os.CopyFS(node.Dir(), os.DirFS(backup)))
	source.check(os.Chmod(node.Dir(), 0o700))
	node.Start()
	target.wantStopped("t", before, "the source has lost records")
	if text := target.differences(); !strings.Contains(text, "lost records") {
		t.Errorf("verify finds %q, want that the source has lost records", text)
	}
	// The source's log grows past the copy, with batches at the same offsets.
	target.pause()
	for _, record := range []string{"x=2", "y=3", "z=4"} {
		source.write("t", record)
	}
	target.resume()
	target.wantStopped("t", before, "the source has other records")
	target.wantRefusal("t-0 has stopped")
	if text := target.differences(); !strings.Contains(text, "the batch at offset 1 has checksum") {
		t.Errorf("verify finds %q, want the batch at offset 1", text)
	}
	target.delete("t")
	target.awaitEqual(source, "t")
}

func TestTopicThatTheSourceDeletesStays(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.write("t", "a=1", "b=2")
	source.commit("g", "t", 2)
	target.mirror(source, mirrors.Options{FollowDeletes: true})
	target.awaitEqual(source, "t")
	target.awaitText("<2 m>", func() string { return target.committed("g", "t") })
	before := target.contents("t", false)
	source.delete("t")
	target.wantStopped("t", before, "the topic was deleted at the source")
	source.create("t", 2, "retention.ms=1000000")
	source.write("t", "x=1", "y=2")
	source.write("t", "z=3")
	source.commit("g", "t", 1)
	target.resume()
	target.wantStopped("t", before, "the topic was deleted at the source, and created again")
	target.wantRefusal("created again")
	if got := target.committed("g", "t") + target.TopicSetting(target.ctx, "t", "retention.ms"); got != "<2 m> <nil>604800000" {
		t.Errorf("offset and retention are %s, want those of the deleted topic", got)
	}
}

func TestRecordsDeletedBeforeTheirCopy(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	const scratch = "app-x-repartition"
	source.create("t", 1)
	source.create(scratch, 1, "retention.ms=-1")
	var ends []func(kgo.TransactionEndTry)
	for _, topic := range []string{"t", scratch} {
		source.write(topic, "a=1")
		ends = append(ends, source.transaction(topic, topic, "open"))
	}
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t", scratch)
	before := target.contents("t", false)
	target.pause()
	for i, topic := range []string{"t", scratch} {
		ends[i](kgo.TryCommit)
		source.awaitText("stable 3", func() string { return source.contents(topic, true) })
		source.write(topic, "b=2", "c=3")
		source.trim(topic, 5)
	}
	source.write("t", "d=4")
	target.resume()
	target.wantStopped("t", before, "the source has deleted the records from offset 2 to 4")
	target.awaitText("start 0: 0:a=1 stable 5 end 5", func() string { return target.contents(scratch, true) })
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), FollowDeletes: true}, nil))
	target.awaitEqual(source, "t", scratch)
	target.cutOver()
}

// awaitRemoval writes to a compacted topic until it has no record with a text any more.
func (s *mirrorSite) awaitRemoval(topic, text string) {
	s.Helper()
	s.await("the source removes "+text, func() string {
		s.write(topic, "filler=1")
		if now := s.contents(topic, false); strings.Contains(now, text) {
			return now
		}
		return ""
	})
}

func TestTombstoneThatWasMissedStopsThePartition(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	for _, topic := range []string{"missed", "whole"} {
		source.create(topic, 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
		source.write(topic, "kept=1", "gone=1", "changed=1")
	}
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "missed", "whole")
	target.pause()
	source.write("missed", "gone")
	source.write("whole", "changed=2")
	source.write("whole", "new=1")
	source.write("whole", "new")
	source.awaitRemoval("missed", "gone")
	source.awaitRemoval("whole", "new")
	target.resume()
	const reason = "IsStopped:true Reason:the source has removed tombstones before they were copied: 1 key that is deleted there has a value here, the first at offset 1"
	target.awaitText(reason, target.status)
	target.nodes[0].Restart() // the next leader sees no gap any more
	target.awaitText(reason, target.status)
	if text := target.differences(); !strings.Contains(text, "missed-0") || strings.Contains(text, "whole") {
		t.Errorf("verify finds %q, want a difference only in missed", text)
	}
	target.cutOver("whole")

	// A new tombstone at the source mends the copy.
	source.set("missed", "delete.retention.ms", "3600000")
	source.write("missed", "gone")
	target.resume()
	target.cutOver()
}

func TestMarkerThatWasMissedStopsThePartition(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1, "cleanup.policy=compact", "segment.ms=50", "delete.retention.ms=50")
	end := source.transaction("x", "t", "aborted")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	end(kgo.TryAbort)
	source.awaitText("stable 2", func() string { return source.contents("t", true) }) // the marker has offset 1
	source.awaitRemoval("t", "aborted")
	source.awaitMarkerRemoval(1)
	target.resume()
	target.awaitText("the source has removed the marker", func() string {
		return fmt.Sprint(target.status(), "\nhere: ", target.contents("t", true), "\nsource: ", source.contents("t", true))
	})
	if text := target.contents("t", true); strings.Contains(text, "aborted") {
		t.Errorf("a consumer of committed records gets %s", text)
	}
	result, err := mirrors.FailOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{})
	if err != nil || !strings.Contains(fmt.Sprintf("%+v", result), "FirstOffset:0") {
		t.Errorf("the failover returns %+v, %v; want that it aborts the transaction at offset 0", result, err)
	}
}

func TestEmptyPartitionDoesNotSkipDeletedRecords(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	target.mirror(source, mirrors.Options{})
	target.awaitText(`lag_seconds{mirror="old",topic="t"} 0`+"\n", target.metrics)
	before := target.contents("t", false)
	target.pause()
	source.write("t", "a=1")
	source.write("t", "b=2")
	source.trim("t", 1)
	target.resume()
	target.wantStopped("t", before, "the source has deleted the records from offset 0 to 0")
}

func TestTombstoneRetentionThatWasLoweredDuringAPause(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1, "cleanup.policy=compact", "segment.ms=50")
	source.write("t", "gone=1")
	target.mirror(source, mirrors.Options{})
	target.awaitEqual(source, "t")
	target.pause()
	source.set("t", "delete.retention.ms", "50")
	source.write("t", "gone")
	source.awaitRemoval("t", "gone")
	target.resume()
	target.awaitText("has removed tombstones", target.status)
	target.nodes[0].Restart()
	target.awaitText("has removed tombstones", target.status)
}

// A new leader of the source counts a transaction as ended while the marker is still above its high watermark.
func TestMarkerAboveTheWatermarkOfTheSourceStopsNothing(t *testing.T) {
	wait.Long(t)
	source, proxy := newSourceBehindProxy(t)
	target := newMirrorSite(t, 1, nil)
	source.create("t", 1)
	source.create("compacted", 1, "cleanup.policy=compact")
	ends := []func(kgo.TransactionEndTry){source.transaction("x", "t", "a=1"), source.transaction("y", "compacted", "a=1")}
	proxy.editFetches(func(_ wire.TopicID, a *kmsg.FetchResponseTopicPartition) { a.LastStableOffset = a.HighWatermark })
	target.mirror(source, mirrors.Options{})
	for i := range 4 { // each needs another response
		source.write("t", fmt.Sprint("b=", i))
		source.write("compacted", fmt.Sprint("b=", i))
		target.awaitText(fmt.Sprint("b=", i), func() string { return target.contents("t", false) + target.status() })
		target.awaitText(fmt.Sprint("b=", i), func() string { return target.contents("compacted", false) + target.status() })
	}
	for _, end := range ends {
		end(kgo.TryCommit)
	}
	target.awaitEqual(source, "t", "compacted")
	target.cutOver()
}

// awaitMarkerRemoval writes to the topic t until compaction has removed the marker at an offset.
func (s *mirrorSite) awaitMarkerRemoval(offset int64) {
	s.Helper()
	s.await("the source removes the marker", func() string {
		s.write("t", "filler=1")
		q, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
		q.FetchOffset, q.PartitionMaxBytes = offset, 1 // one batch
		request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: s.describe("t").TopicID, Partitions: []kmsg.FetchRequestTopicPartition{q}}}
		response, err := request.RequestWith(s.ctx, s.client.Broker(int(s.nodes[0].Broker())))
		s.check(err)
		if h, err := batch.Parse(response.Topics[0].Partitions[0].RecordBatches); err != nil || h.Control() && h.Count() > 0 {
			return fmt.Sprint("it is there; error ", err)
		}
		return ""
	})
}
