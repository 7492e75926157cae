package groups

import (
	"errors"
	"iter"
	"slices"
	"unicode/utf16"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/mutant"
	"github.com/kraftgo/kraftgo/wire/record"
)

// CommitOffsets handles an OffsetCommit request. The function reply is called when the records of
// the request are committed, or with an error. If the request has only the ids of its topics, the
// caller must add their names first.
func (c *Coordinator) CommitOffsets(caller Caller, m *message.OffsetCommitRequest, reply func(*message.OffsetCommitResponse)) {
	c.commitOffsets(caller, shard.NoProducer, m, reply)
}

// CommitOffsetsInTransaction is CommitOffsets for offsets that a producer commits in its
// transaction. They are pending until the transaction ends.
func (c *Coordinator) CommitOffsetsInTransaction(caller Caller, p shard.Producer, m *message.OffsetCommitRequest, reply func(*message.OffsetCommitResponse)) {
	c.commitOffsets(caller, p, m, reply)
}

func (c *Coordinator) commitOffsets(caller Caller, p shard.Producer, m *message.OffsetCommitRequest, reply func(*message.OffsetCommitResponse)) {
	answerAll := func(code wire.ErrorCode) {
		reply(commitResponse(m, func(*message.OffsetCommitRequestPartition) wire.ErrorCode { return code }))
	}
	inTransaction := p != shard.NoProducer
	generation := m.GenerationIDOrMemberEpoch
	if caller.Version == 0 && !inTransaction {
		generation = -1
	}
	knowsEpochs := inTransaction && caller.Version >= 6 // older producers know only generations
	c.runOnShard(m.GroupID, func(s *groupShard) {
		now := s.now()
		g := s.groups[m.GroupID]
		if g == nil {
			if generation >= 0 {
				code := wire.ErrIllegalGeneration
				if caller.Version >= 9 && !inTransaction || knowsEpochs {
					code = wire.ErrGroupIDNotFound
				}
				s.confirm(code, func() { answerAll(code) }, answerAll)
				return
			}
			if !s.admits(&caller, m.GroupID) {
				answerAll(errNoMemory)
				return
			}
			g = s.addClassic(m.GroupID)
		}
		commit := offset.Commit{Member: m.MemberID, Instance: m.GroupInstanceID, Epoch: generation, Version: caller.Version, InTransaction: inTransaction, Partitions: partitionsOf(m)}
		if code := g.checkCommit(now, &commit); code != wire.ErrNone {
			if code == wire.ErrStaleMemberEpoch && inTransaction && !knowsEpochs {
				code = wire.ErrIllegalGeneration
			}
			s.confirm(code, func() { answerAll(code) }, answerAll)
			return
		}
		maxBytes := c.config().MaxMetadataBytes
		fits := func(p *message.OffsetCommitRequestPartition) bool {
			return p.CommittedMetadata == nil || len(*p.CommittedMetadata) <= maxBytes || javaLength(*p.CommittedMetadata) <= maxBytes
		}
		changes := commitChanges(m, now.Wall, fits)
		// answerFitting gives the code to the offsets whose metadata fits, and refuses the others.
		answerFitting := func(code wire.ErrorCode) {
			reply(commitResponse(m, func(p *message.OffsetCommitRequestPartition) wire.ErrorCode {
				if !fits(p) {
					return wire.ErrOffsetMetadataTooLarge
				}
				return code
			}))
		}
		if len(changes) == 0 {
			answerFitting(wire.ErrNone)
			return
		}
		s.WriteBatches(p, m.GroupID, changes, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				code = commitRefusal(code)
			}
			answerFitting(code)
		})
	}, answerAll)
}

// partitionsOf returns the partitions for which a request commits offsets.
func partitionsOf(m *message.OffsetCommitRequest) iter.Seq[wire.TopicIDPartition] {
	return func(yield func(wire.TopicIDPartition) bool) {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				if !yield(wire.TopicIDPartition{Topic: t.TopicID, Partition: p.PartitionIndex}) {
					return
				}
			}
		}
	}
}

// commitRefusal returns the error code for a client whose offsets could not be written. A producer
// must learn that it was fenced, or that its transaction has ended.
func commitRefusal(code wire.ErrorCode) wire.ErrorCode {
	if code == wire.ErrInvalidProducerEpoch || code == wire.ErrInvalidTxnState {
		return code
	}
	return classic.RefusalOf(code)
}

// EndTransaction writes the marker that ends a producer's transaction in a partition of
// __consumer_offsets. The parameter version is the transaction.version (KIP-890) of the
// transaction. The pending offsets of the transaction are committed or dropped then.
func (c *Coordinator) EndTransaction(p wire.Partition, m batch.Marker, version int16, reply func(code wire.ErrorCode)) {
	c.driver.Submit(p, func(machine shard.Machine) { machine.(*groupShard).EndTransaction(m, version, reply) }, reply)
}

// javaLength returns the length of a string in Java, which is the number of its UTF-16 units.
// Kafka's limits for text count UTF-16 units, although the names of the settings say bytes.
func javaLength(s string) (n int) {
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1) // invalid UTF-8 becomes a replacement character
	}
	return n
}

// commitChanges returns the records for the offsets in an OffsetCommit request. It omits the
// partitions for which fits returns false.
func commitChanges(m *message.OffsetCommitRequest, now wire.Timestamp, fits func(*message.OffsetCommitRequestPartition) bool) []shard.Record {
	var out []shard.Record
	for i := range m.Topics {
		t := &m.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			if !fits(p) {
				continue
			}
			v := record.OffsetCommitValue{TopicID: t.TopicID, Offset: p.CommittedOffset, LeaderEpoch: p.CommittedLeaderEpoch, CommitTimestamp: int64(now), ExpireTimestamp: -1}
			if p.CommittedMetadata != nil {
				v.Metadata = *p.CommittedMetadata
			}
			if p.CommitTimestamp >= 0 {
				v.CommitTimestamp = p.CommitTimestamp
			}
			if m.RetentionTimeMs >= 0 {
				v.ExpireTimestamp = v.CommitTimestamp + m.RetentionTimeMs
			}
			out = append(out, shard.Record{
				Key:   offsetKey(m.GroupID, t.Name, p.PartitionIndex),
				Value: record.Append(nil, &v, offset.Version(&v)),
			})
		}
	}
	return out
}

// commitResponse returns the response to an OffsetCommit request. The function code returns the
// error code of each partition.
func commitResponse(m *message.OffsetCommitRequest, code func(*message.OffsetCommitRequestPartition) wire.ErrorCode) *message.OffsetCommitResponse {
	a := &message.OffsetCommitResponse{Topics: make([]message.OffsetCommitResponseTopic, len(m.Topics))}
	for i := range m.Topics {
		t := &m.Topics[i]
		out := &a.Topics[i]
		out.Name, out.TopicID = t.Name, t.TopicID
		out.Partitions = make([]message.OffsetCommitResponsePartition, len(t.Partitions))
		for j := range t.Partitions {
			out.Partitions[j] = message.OffsetCommitResponsePartition{PartitionIndex: t.Partitions[j].PartitionIndex, ErrorCode: code(&t.Partitions[j])}
		}
	}
	return a
}

// FetchOffsets handles an OffsetFetch request. The response has each partition of a group once,
// even if the request names it several times. Otherwise the response could become huge: a partition
// takes 4 bytes of the request, but the metadata of its offset may have 4 KB. If the request has
// only the ids of its topics, the caller must add their names first.
func (c *Coordinator) FetchOffsets(caller Caller, m *message.OffsetFetchRequest, reply func(*message.OffsetFetchResponse)) {
	if caller.Version >= 8 {
		groups := groupsOnce(m.Groups)
		a := &message.OffsetFetchResponse{Groups: make([]message.OffsetFetchResponseGroup, len(groups))}
		done := shard.CallAfter(len(groups), func() { reply(a) })
		for i := range groups {
			q := &groups[i]
			c.fetchGroup(q, m.RequireStable, func(out message.OffsetFetchResponseGroup) {
				a.Groups[i] = out
				done()
			})
		}
		return
	}
	q := &message.OffsetFetchRequestGroup{GroupID: m.GroupID, MemberEpoch: -1}
	if m.Topics != nil || caller.Version < 2 {
		q.Topics = []message.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range m.Topics {
		q.Topics = append(q.Topics, message.OffsetFetchRequestGroupTopic{Name: t.Name, PartitionIndexes: t.PartitionIndexes})
	}
	q.Topics = topicsOnce(q.Topics)
	c.fetchGroup(q, m.RequireStable, func(g message.OffsetFetchResponseGroup) { reply(oldFetchResponse(caller, m, g)) })
}

// groupsOnce returns each group in list once, with all topics that are requested for it.
func groupsOnce(list []message.OffsetFetchRequestGroup) []message.OffsetFetchRequestGroup {
	at := make(map[string]int, len(list))
	out := list[:0:0]
	for _, q := range list {
		i, repeated := at[q.GroupID]
		switch {
		case !repeated:
			at[q.GroupID] = len(out)
			out = append(out, q)
		case q.Topics == nil || out[i].Topics == nil: // all topics of the group
			out[i].Topics = nil
		default:
			out[i].Topics = append(out[i].Topics, q.Topics...)
		}
	}
	for i := range out {
		out[i].Topics = topicsOnce(out[i].Topics)
	}
	return out
}

// topicsOnce returns each topic in list once, with each requested partition once. A nil list stands
// for all topics. For a nil list, the result is nil too.
func topicsOnce(list []message.OffsetFetchRequestGroupTopic) []message.OffsetFetchRequestGroupTopic {
	at := make(map[string]int, len(list))
	out := list[:0:0]
	for _, t := range list {
		if i, repeated := at[t.Name]; repeated {
			out[i].PartitionIndexes = append(out[i].PartitionIndexes, t.PartitionIndexes...)
			continue
		}
		at[t.Name] = len(out)
		out = append(out, t)
	}
	for i := range out {
		// Keep the order of the request, unless a partition is in it twice.
		if once := slices.Compact(slices.Sorted(slices.Values(out[i].PartitionIndexes))); len(once) < len(out[i].PartitionIndexes) {
			out[i].PartitionIndexes = once
		}
	}
	return out
}

// oldFetchResponse converts the response for one group into the form of the versions before 8.
// Before version 2, the response has no error code for the group, so each partition gets the code.
func oldFetchResponse(caller Caller, m *message.OffsetFetchRequest, g message.OffsetFetchResponseGroup) *message.OffsetFetchResponse {
	a := &message.OffsetFetchResponse{ErrorCode: g.ErrorCode}
	if g.ErrorCode != wire.ErrNone && caller.Version < 2 {
		for _, t := range m.Topics {
			out := message.OffsetFetchResponseTopic{Name: t.Name}
			for _, p := range t.PartitionIndexes {
				out.Partitions = append(out.Partitions, message.OffsetFetchResponsePartition{PartitionIndex: p, CommittedOffset: -1, CommittedLeaderEpoch: wire.NoLeaderEpoch, Metadata: new(string), ErrorCode: g.ErrorCode})
			}
			a.Topics = append(a.Topics, out)
		}
		return a
	}
	for _, t := range g.Topics {
		out := message.OffsetFetchResponseTopic{Name: t.Name}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, message.OffsetFetchResponsePartition(p))
		}
		a.Topics = append(a.Topics, out)
	}
	return a
}

// fetchGroup calls the function done with the requested offsets of one group. They include all
// commits that arrived before the request. A client may send a fetch before it has the response to
// its last commit (Java's commitAsync, then committed). In Kafka, the fetch returns that commit
// too, since Kafka reads a connection's next request only after it has sent the last response.
func (c *Coordinator) fetchGroup(q *message.OffsetFetchRequestGroup, stable bool, done func(message.OffsetFetchResponseGroup)) {
	// If the offsets cannot be read, the code is NOT_COORDINATOR. After this code, Java's consumers
	// look for the coordinator and retry. After COORDINATOR_NOT_AVAILABLE, those before 3.9 would
	// fail for good.
	refuse := func(code wire.ErrorCode) {
		if code == wire.ErrCoordinatorNotAvailable {
			code = wire.ErrNotCoordinator
		}
		done(message.OffsetFetchResponseGroup{GroupID: q.GroupID, ErrorCode: code})
	}
	c.runOnShard(q.GroupID, func(s *groupShard) {
		if g := s.groups[q.GroupID]; g != nil {
			if code := g.checkFetch(q.MemberID, q.MemberEpoch); code != wire.ErrNone {
				s.confirm(code, func() { refuse(code) }, refuse)
				return
			}
		}
		s.AfterWrites(q.GroupID, func() {
			store, ok := s.Store()
			if !ok {
				refuse(wire.ErrNotCoordinator)
				return
			}
			a := message.OffsetFetchResponseGroup{GroupID: q.GroupID}
			if err := s.readOffsets(store, q, stable, &a); errors.Is(err, errMetadataMayLag) {
				refuse(wire.ErrCoordinatorLoadInProgress)
				return
			} else if err != nil {
				c.opts.Log.Error("could not read the offset store", "group", q.GroupID, "error", err)
				refuse(wire.ErrNotCoordinator)
				return
			}
			if mutant.ConfirmOnlyStableOffsets.On() && !stable {
				done(a)
				return
			}
			s.confirm(wire.ErrNone, func() { done(a) }, refuse)
		}, refuse)
	}, refuse)
}

// readOffsets adds the requested offsets of a group to the response a. If q.Topics is nil, these
// are all committed offsets of the group. The parameter stable is RequireStable of the request.
func (s *groupShard) readOffsets(store *kv.Partition, q *message.OffsetFetchRequestGroup, stable bool, a *message.OffsetFetchResponseGroup) error {
	if q.Topics == nil {
		return store.Scan(offsetsPrefix(q.GroupID), func(key, value []byte) error {
			_, name, partition, _ := splitOffsetKey(key)
			topic := string(name)
			p, ok, err := s.fetchedOffset(topic, partition, value, stable && s.table.isPending(key) || s.IsDamaged(key))
			if err != nil || !ok {
				return err
			}
			if n := len(a.Topics); n == 0 || a.Topics[n-1].Name != topic {
				a.Topics = append(a.Topics, message.OffsetFetchResponseGroupTopic{Name: topic})
			}
			t := &a.Topics[len(a.Topics)-1]
			t.Partitions = append(t.Partitions, p)
			return nil
		})
	}
	for _, t := range q.Topics {
		out := message.OffsetFetchResponseGroupTopic{Name: t.Name, TopicID: t.TopicID}
		for _, partition := range t.PartitionIndexes {
			key := offsetKey(q.GroupID, t.Name, partition)
			value, err := store.Get(key)
			if err != nil {
				return err
			}
			p, _, err := s.fetchedOffset(t.Name, partition, value, stable && s.table.isPending(key) || s.IsDamaged(key))
			if err != nil {
				return err
			}
			out.Partitions = append(out.Partitions, p)
		}
		a.Topics = append(a.Topics, out)
	}
	return nil
}

// fetchedOffset returns the response for one partition, from the value in the store. The result ok
// is false if the store has no offset, or if the offset was committed for an earlier topic with the
// same name. The offset of an earlier topic may not be deleted yet, but consumers of the new topic
// must not begin there. If unstable is set, an open transaction may replace the offset, or the
// last commit is damaged, and the response is an error.
func (s *groupShard) fetchedOffset(topic string, partition wire.Partition, value []byte, unstable bool) (p message.OffsetFetchResponseGroupTopicPartition, ok bool, err error) {
	p = message.OffsetFetchResponseGroupTopicPartition{PartitionIndex: partition, CommittedOffset: -1, CommittedLeaderEpoch: wire.NoLeaderEpoch, Metadata: new(string)}
	if unstable {
		p.ErrorCode = wire.ErrUnstableOffsetCommit
		return p, true, nil
	}
	if value == nil {
		return p, false, nil
	}
	v, err := decodeOffset(value)
	if err != nil {
		return p, false, err
	}
	if present := s.c.opts.Topic(topic); present != v.TopicID && s.c.isSaving(v.TopicID) {
		return p, false, nil
	} else if !present.IsZero() && offset.Stale(&v, present) {
		if !s.metadataCoversLog {
			return p, false, errMetadataMayLag
		}
		return p, false, nil
	}
	p.CommittedOffset, p.CommittedLeaderEpoch, p.Metadata = v.Offset, v.LeaderEpoch, &v.Metadata
	return p, true, nil
}

// DeleteOffsets handles an OffsetDelete request (KIP-496).
func (c *Coordinator) DeleteOffsets(_ Caller, m *message.OffsetDeleteRequest, reply func(*message.OffsetDeleteResponse)) {
	refuse := func(code wire.ErrorCode) { reply(&message.OffsetDeleteResponse{ErrorCode: code}) }
	if m.GroupID == "" {
		refuse(wire.ErrInvalidGroupID)
		return
	}
	c.runOnShard(m.GroupID, func(s *groupShard) {
		g := s.groups[m.GroupID]
		switch {
		case g == nil || isShareGroup(g):
			s.confirm(wire.ErrGroupIDNotFound, func() { refuse(wire.ErrGroupIDNotFound) }, refuse)
			return
		case !g.isEmpty() && g.listed().ProtocolType != consumerProtocol && g.listed().GroupType != streamsType:
			s.confirm(wire.ErrNonEmptyGroup, func() { refuse(wire.ErrNonEmptyGroup) }, refuse)
			return
		}
		var changes []shard.Record
		a := &message.OffsetDeleteResponse{}
		for _, t := range m.Topics {
			subscribed := g.isSubscribed(t.Name)
			out := message.OffsetDeleteResponseTopic{Name: t.Name}
			for _, p := range t.Partitions {
				code := wire.ErrNone
				if subscribed {
					code = wire.ErrGroupSubscribedToTopic
				} else {
					changes = append(changes, shard.Record{Key: offsetKey(m.GroupID, t.Name, p.PartitionIndex)})
				}
				out.Partitions = append(out.Partitions, message.OffsetDeleteResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: code})
			}
			a.Topics = append(a.Topics, out)
		}
		if len(changes) == 0 {
			reply(a)
			return
		}
		s.WriteBatches(shard.NoProducer, m.GroupID, changes, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				refuse(classic.RefusalOf(code))
				return
			}
			reply(a)
		})
	}, refuse)
}

// consumerProtocol is the protocol type of groups of consumers.
const consumerProtocol = consumer.ProtocolType

// subscription returns the topics to which a consumer subscribes, from the metadata in its
// JoinGroup request; false if the metadata does not decode.
func subscription(metadata []byte) ([]string, bool) {
	topics, err := record.SubscribedTopics(metadata)
	return topics, err == nil
}
