package groups

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// startCleanup starts to delete expired offsets, and groups that have neither members nor offsets.
func (s *groupShard) startCleanup() {
	if s.cleanupRunning {
		return
	}
	if !s.findAllGroups() {
		s.failCleanup()
		return
	}
	s.cleanupRunning = true
	s.cleanupStep(slices.Collect(maps.Keys(s.groups)))
}

// errCleanup leaves out the cause, which may name a group. The log has it.
var errCleanup = errors.New("could not read the offset store")

// cleanupRetryInterval is the longest pause after a clean-up that has failed.
const cleanupRetryInterval = 20 * time.Second

// failCleanup reports a clean-up that has failed, and brings the next one forward.
func (s *groupShard) failCleanup() {
	s.expiry.Report("", errCleanup)
	s.nextCleanup = min(s.nextCleanup, s.now().Now+cleanupRetryInterval)
	s.WakeAt(s.nextCleanup)
}

// cleanupStep cleans up some of the groups. For the remaining groups, it puts a task into the
// inbox, behind the requests that wait there.
func (s *groupShard) cleanupStep(ids []string) {
	s.cleanupRunning = false
	s.expiry.Expect(0)
	defer s.expiry.Rest()
	store, ok := s.Store()
	if !ok {
		s.failCleanup()
		return
	}
	now, isAgreed := s.AgreedTime()
	if !isAgreed {
		s.expiry.Forget("") // nothing is due without a time
		return
	}
	beingWritten, withPending, offsetsRead := s.KeysBeingWritten(), s.table.groupsWithPending(), 0
	for i, id := range ids {
		if offsetsRead >= maxOffsetsPerStep {
			s.cleanupRunning = true
			s.Post(func() { s.cleanupStep(ids[i:]) })
			return
		}
		n, err := s.cleanupGroup(store, id, now, beingWritten, withPending[id])
		if err != nil {
			s.c.opts.Log.Error("could not read the offset store", "partition", s.Partition(), "error", err)
			s.failCleanup()
			return
		}
		offsetsRead += n + 1
	}
	s.expiry.Report("", nil)
}

// cleanupGroup deletes the expired offsets of a group. If the group then has neither members nor
// offsets, it deletes the group too. It returns the number of offsets that it has read.
//
// It does not delete offsets with keys in beingWritten. New values of these keys are being written,
// and the store still has the old values. An old value may have expired, but its deletion would
// come after the new value in the log, and so would delete the new value.
//
// As in Kafka, cleanupGroup also keeps offsets that an open transaction may replace, and groups
// that have pending offsets.
func (s *groupShard) cleanupGroup(store *kv.Partition, id string, now wire.Timestamp, beingWritten map[string]bool, hasPending bool) (offsetsRead int, err error) {
	g := s.groups[id]
	if g == nil {
		return 0, nil
	}
	groupInfo, mayExpire := g.expiry()
	if !mayExpire {
		return 0, nil
	}
	// The map subscribed says for each topic whether a member subscribes to it, or may do so. The
	// check goes through all members, so it is made only once for each topic.
	kept, subscribed := 0, map[string]bool{}
	deletions, err := offsetDeletions(store, id, func(key []byte, v *record.OffsetCommitValue) bool {
		offsetsRead++
		if beingWritten[string(key)] || hasPending && s.table.isPending(key) {
			kept++
			return false
		}
		_, name, _, _ := splitOffsetKey(key)
		topic := string(name)
		if _, known := subscribed[topic]; !known {
			subscribed[topic] = g.isSubscribed(topic)
		}
		o := groupInfo
		o.IsSubscribed = subscribed[topic]
		if offset.Expired(v, o, now, s.c.config().OffsetsRetention) {
			return true
		}
		kept++
		return false
	})
	if err != nil {
		return offsetsRead, err
	}
	expired := len(deletions)
	if expired > 0 {
		s.c.opts.Log.Info("expired offsets deleted", "group", id, "offsets", expired)
	}
	onEnd := func(wire.ErrorCode) {} // after a failure, the next clean-up deletes the offsets that are left
	if groupInfo.Empty && kept == 0 && !hasPending && !awaitsJoin(g) && !s.IsWriting(id) {
		deletions = append(g.tombstones(), deletions...)
		g.stop(s, wire.ErrGroupIDNotFound)
		s.drop(id)
		onEnd = func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				s.lose(id, g.barrier())
			}
		}
	}
	if len(deletions) > 0 {
		s.WriteBatches(shard.NoProducer, id, deletions, onEnd)
	}
	return offsetsRead, nil
}

// startTopicCleanup starts to delete the offsets of topics that do not exist any more.
func (s *groupShard) startTopicCleanup() {
	s.nextTopicCleanup = never
	if s.topicCleanupRunning { // the running clean-up may have passed the offsets of the newly deleted topics already
		s.nextTopicCleanup = s.now().Now + topicCleanupRetryInterval
		return
	}
	s.topicCleanupRunning, s.hasDoubtfulOffset = true, false
	s.forgetDeletedTopics()
	s.topicCleanupStep(nil)
}

func (s *groupShard) retryTopicCleanup() {
	s.nextTopicCleanup = min(s.nextTopicCleanup, s.now().Now+topicCleanupRetryInterval)
	s.WakeAt(s.nextTopicCleanup)
}

// maxOffsetsPerStep is about how many offsets a clean-up reads before the shard serves requests
// again.
const maxOffsetsPerStep = 500

// topicCleanupStep checks some offsets, from a position in the store on, and deletes those of
// deleted topics. For the remaining offsets, it puts a task into the inbox, behind the requests
// that wait there.
//
// Each offset is compared with the present metadata, since a new topic with the same name may exist
// already, and have committed offsets. A deletion that fails is retried. Otherwise an offset that
// was written without a topic id would count as one of the next topic with that name.
func (s *groupShard) topicCleanupStep(from []byte) {
	retryLater := s.retryTopicCleanup
	store, ok := s.Store()
	if !ok {
		s.topicCleanupRunning = false
		retryLater()
		return
	}
	onEnd := func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			retryLater()
		}
	}
	beingWritten := s.KeysBeingWritten()
	// clean deletes an offset if all of its values, committed and pending, are of deleted topics.
	clean := func(key []byte, values ...record.OffsetCommitValue) {
		group, topic, _, _ := splitOffsetKey(key)
		present, stale := s.c.opts.Topic(string(topic)), 0
		for i := range values {
			if offset.Stale(&values[i], present) && !s.c.isSaving(values[i].TopicID) {
				stale++
			}
		}
		switch {
		case stale == 0:
		case !s.metadataCoversLog:
			s.hasDoubtfulOffset = true
			s.startCatchUp()
		case stale < len(values) || beingWritten[string(key)]:
			retryLater()
		default:
			s.WriteFor(string(group), []shard.Record{{Key: bytes.Clone(key)}}, onEnd)
		}
	}
	next, err := store.ScanSome(prefixOf(offsetType), from, maxOffsetsPerStep, func(key, value []byte) error {
		v, err := decodeOffset(value)
		if err == nil && !s.table.isPending(key) {
			clean(key, v)
		}
		return err
	})
	if err == nil && next == nil {
		err = s.table.eachPending(clean)
	}
	if err != nil {
		s.c.opts.Log.Error("could not read the offset store", "partition", s.Partition(), "error", err)
		retryLater()
	} else if next == nil && !s.hasDoubtfulOffset {
		s.metadataCoversLog = true // it has the topic of every offset
	}
	if s.topicCleanupRunning = next != nil; s.topicCleanupRunning {
		s.Post(func() { s.topicCleanupStep(next) })
	}
}

// topicCleanupRetryInterval is the pause after an attempt that could not delete all offsets of
// deleted topics.
const topicCleanupRetryInterval = 10 * time.Second
