//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
)

func (h *historyRun) setLocalRetention(topic, ms string) {
	client := h.newClient()
	defer client.Close()
	_, err := kadm.NewClient(client).AlterTopicConfigs(context.Background(), []kadm.AlterConfig{{Name: config.LocalRetentionMs, Value: &ms}}, topic)
	h.must(err)
	h.pause(2 * time.Second)
}

// loseFirstSegments removes the oldest files of a partition's only replica. That costs only those of
// their records that the bucket does not have yet.
func loseFirstSegments(h *historyRun) {
	at := wire.TopicPartition{Topic: "one"}
	x := h.nodes[h.newest().Topic(at.Topic).Partitions[0].Leader-1]
	log := x.replica(h.newest().Topic(at.Topic), 0).Log()
	h.write(2)
	h.setLocalRetention(at.Topic, "1")
	h.wait(time.Minute, "only the bucket has the records", func() bool { return log.Size() == 0 })
	h.setLocalRetention(at.Topic, "3600000")

	aborted := h.newWriter("bridge")
	defer aborted.client.Close()
	aborted.begin()
	h.write(1 + h.random.IntN(6))
	h.awaitExactPoint()
	inBucket := int64(log.End())
	h.store.SetFault("fails", 1)
	h.write(h.random.IntN(3))
	h.must(aborted.finishWith(kgo.TryAbort))
	h.write(6)
	x.stop()

	left := h.removeFirstSegments(x, log)
	h.note("the bucket ends at %d", inBucket)
	maps.DeleteFunc(h.model[at].records, func(o int64, _ string) bool { return inBucket <= o && o < int64(left) })
	x.start(asMember)
	if h.random.IntN(2) == 0 { // an operator tries a restart first
		h.pause(10 * time.Second)
		x.stop()
		x.start(asMember)
	}
	h.troubleBucket()
	h.awaitInSync()
	h.interrupt(x)
	h.check()
	h.setLocalRetention(at.Topic, "1")
}

// segmentBases returns where the segments in a directory begin, in ascending order.
func (h *historyRun) segmentBases(x *simNode, dir string) (bases []wire.Offset) {
	names, err := x.disk.CurrentFiles().List(dir)
	h.must(err)
	for _, name := range names {
		if base, suffix, _ := segment.ParseName(name); suffix == segment.LogSuffix {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases
}

// removeFirstSegments removes some segments of a stopped node's log, and returns where the rest begins.
func (h *historyRun) removeFirstSegments(x *simNode, log *storage.Log) wire.Offset {
	files, bases := x.disk.CurrentFiles(), h.segmentBases(x, log.Dir())
	lost := 1 + h.random.IntN(len(bases)-1)
	h.note("%s loses the first %d of the segments %v", log.Dir(), lost, bases)
	for _, base := range bases[:lost] {
		h.must(files.Remove(storage.SegmentFile(log.Dir(), base)))
	}
	h.must(files.SyncDir(log.Dir()))
	return bases[lost]
}

// loseOldestFiles removes the oldest files of the preferred replica of a partition without a tier,
// while all nodes are down. That costs no record.
func loseOldestFiles(h *historyRun) {
	h.write(6)
	h.awaitInSync()
	topic := h.newest().Topic(untieredTopic)
	x := h.nodes[topic.Partitions[0].Replicas[0]-1]
	log := x.replica(topic, 0).Log()
	h.endAll(false, func() { h.removeFirstSegments(x, log) })
	h.startInAnyOrder(slices.Clone(h.nodes), 100*time.Millisecond)
	h.awaitWholeReplicas()
}

// loseLeadersFiles removes the oldest files of the only replica that may lead. That costs no record,
// whatever the third replica has lost, and whichever node returns first.
func loseLeadersFiles(h *historyRun) {
	h.write(6)
	h.awaitInSync()
	topic := h.newest().Topic(untieredTopic)
	leader, intact, third := h.drawOrder()
	logs := map[*simNode]*storage.Log{leader: leader.replica(topic, 0).Log(), third: third.replica(topic, 0).Log()}
	intact.stop()
	h.write(1) // the intact replica is not eligible afterwards
	third.stop()
	leader.stop()
	h.removeFirstSegments(leader, logs[leader])
	if h.random.IntN(2) == 0 {
		h.removeFirstSegments(third, logs[third])
	} else {
		h.note("node %d loses the whole log", third.number)
		files := third.disk.CurrentFiles()
		h.must(errors.Join(files.RemoveAll(logs[third].Dir()), files.SyncDir(path.Dir(logs[third].Dir()))))
	}
	leader.start(asMember)
	third.start(asMember)
	h.pause(h.between(0, 40*time.Second))
	h.interrupt([]*simNode{leader, third}[h.random.IntN(2)])
	intact.start(asMember)
	h.interrupt(leader)
	h.awaitWholeReplicas()
}

// loseFilesOfALaggingFollower removes files of the leader within which the only other copy ends. That costs only the
// records that the follower lacks.
func loseFilesOfALaggingFollower(h *historyRun) {
	h.write(4)
	h.awaitInSync()
	at := wire.TopicPartition{Topic: untieredTopic}
	topic := h.newest().Topic(at.Topic)
	leader, lagging, third := h.drawOrder()
	logs := map[*simNode]*storage.Log{leader: leader.replica(topic, 0).Log(), third: third.replica(topic, 0).Log()}
	laggingEnd := int64(lagging.replica(topic, 0).Log().End())
	lagging.stop()
	h.store.SetFault("fails", 1) // otherwise the backup would have the records that are lost
	h.write(8)
	third.stop()
	leader.stop()
	left := min(h.removeFirstSegments(leader, logs[leader]), h.removeFirstSegments(third, logs[third]))
	h.note("the follower ends at %d", laggingEnd)
	maps.DeleteFunc(h.model[at].records, func(o int64, _ string) bool { return laggingEnd <= o && o < int64(left) })
	h.startInAnyOrder(slices.Clone(h.nodes), time.Second)
	h.awaitWholeReplicas()
}

// loseMiddleFiles removes a file in the middle of two replicas. That costs no record.
func loseMiddleFiles(h *historyRun) {
	h.write(10)
	h.awaitInSync()
	topic := h.newest().Topic(untieredTopic)
	x, y, _ := h.drawOrder()
	for _, n := range []*simNode{x, y} {
		dir := n.replica(topic, 0).Log().Dir()
		n.stop() // after a crash, recovery would cut the log at the hole
		files, bases := n.disk.CurrentFiles(), h.segmentBases(n, dir)
		lost := bases[1+h.random.IntN(len(bases)-2)]
		h.note("%s loses the segment %d of %v", dir, lost, bases)
		h.must(errors.Join(files.Remove(storage.SegmentFile(dir, lost)), files.SyncDir(dir)))
		n.start(asMember)
		h.awaitInSync()
	}
	h.checkConsumers()
	h.interrupt(x)
	h.awaitWholeReplicas()
}

// awaitWholeReplicas reads each replica of the first partition without a tier, until it has all offsets.
func (h *historyRun) awaitWholeReplicas() {
	h.awaitInSync()
	topic := h.newest().Topic(untieredTopic)
	offsets := slices.Sorted(maps.Keys(h.model[wire.TopicPartition{Topic: untieredTopic}].records))
	h.await("each replica has all records", func(context.Context, *kgo.Client) string {
		for _, x := range h.nodes {
			log := x.replica(topic, 0).Log()
			for _, o := range offsets {
				slice, code, err := log.Read(wire.Offset(o), 1, log.End(), true)
				if err != nil || slice.Len() == 0 {
					return fmt.Sprintf("a read of %s at %d returns %v and %v", log.Dir(), o, code, err)
				}
				first, err := slice.ReadBatch()
				if slice.Release(); err != nil || first.BaseOffset() > wire.Offset(o) {
					return fmt.Sprintf("%s lacks offset %d (error %v)", log.Dir(), o, err)
				}
			}
		}
		return ""
	})
}
