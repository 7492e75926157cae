package groups

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// A shard loads the records of its groups before it serves requests, but reads no offsets. So a
// failover takes no longer with more offsets. A group that has only offsets is found when it is
// asked for.

// Load implements [shard.Machine].
func (s *groupShard) Load(store *kv.Partition) error {
	if err := s.loadGroups(store, nil); err != nil {
		s.Stop()
		return err
	}
	for id := range s.table.groupsWithPending() {
		if s.groups[id] == nil {
			s.addClassic(id)
		}
	}
	now := s.now().Now
	s.expiry = s.c.opts.Duties.Start(context.Background(), background.OffsetExpiry, fmt.Sprint("__consumer_offsets-", s.Partition()))
	s.nextCleanup = now + s.c.config().OffsetsRetentionCheck
	s.nextTopicCleanup = now // topics may have been deleted while the partition had no coordinator
	s.WakeAt(now)
	return nil
}

// Reload implements [shard.Reloader].
func (s *groupShard) Reload(store *kv.Partition, id string) error {
	if err := s.loadGroups(store, groupKey(id)[typeSize:]); err != nil || s.groups[id] != nil {
		return err
	}
	hasOffsets, err := hasOffsets(store, id)
	if hasOffsets || len(s.table.pendingKeys(id)) > 0 {
		s.addClassic(id)
	}
	return err
}

// loadGroups loads the groups whose keys have a prefix after their type. The sessions of their
// members begin now, and not before the log was read.
func (s *groupShard) loadGroups(store *kv.Partition, prefix []byte) error {
	loaders, classics := map[string]*consumer.Loader{}, map[string]*record.GroupMetadataValue{}
	shares, ofStreams := map[string]*shareGroup{}, map[string][]consumer.Record{}
	for _, recordType := range slices.Concat(consumer.RecordTypes, []uint16{groupType}, streams.RecordTypes, shareRecordTypes) {
		err := store.Scan(append(prefixOf(recordType), prefix...), func(key, value []byte) error {
			if s.IsStopped() {
				return shard.ErrStopped
			}
			id := groupOf(key)
			k, v, err := record.DecodeGroupKey(key)
			if err == nil {
				_, err = record.Decode(v, bytes.Clone(value))
			}
			switch {
			case err != nil: // one bad record must not stop a thousand groups
				s.c.opts.Log.Error("could not load a record of a group", "group", id, "type", recordType, "error", err)
			case recordType == groupType:
				classics[id] = v.(*record.GroupMetadataValue)
			case recordType >= shareRecordTypes[0]:
				if shares[id] == nil {
					shares[id] = newShareGroup(id)
				}
				shares[id].load(s, consumer.Record{Key: k, Value: v})
			case slices.Contains(streams.RecordTypes, recordType):
				ofStreams[id] = append(ofStreams[id], consumer.Record{Key: k, Value: v})
			default:
				if loaders[id] == nil {
					loaders[id] = consumer.NewLoader(id)
				}
				loaders[id].Add(consumer.Record{Key: k, Value: v})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	addBatched := func(g batchedGroup) {
		// Both kinds have records if a downgrade failed, and a later record of the classic group did
		// not. No member has learned of that record.
		if id := g.ID(); classics[id] != nil {
			g.writer().replaced = append(g.writer().replaced, shard.Record{Key: groupKey(id)})
			delete(classics, id)
		}
		s.add(g)
		s.countMembers(g, g.Size())
	}
	for id, l := range loaders {
		addBatched(&consumerGroup{Group: l.Finish(s.step(id)), resolvedVersion: -1})
	}
	for id, records := range ofStreams {
		g := s.newStreamsGroup(streams.Load(s.streamsStep(id), id, records))
		// A change of the type failed in part. The type that was left had no members.
		if other, isTaken := s.groups[id].(*consumerGroup); isTaken && g.isEmpty() {
			other.replaced = append(other.replaced, g.tombstones()...)
			continue
		} else if isTaken {
			g.replaced = other.tombstones()
			other.stop(s, wire.ErrCoordinatorNotAvailable)
		}
		addBatched(g)
	}
	for id, v := range classics {
		s.loadClassic(id, v)
	}
	for id, g := range shares {
		if s.groups[id] == nil { // else these are the remains of a deletion that failed in part
			s.add(g)
			s.countShareMembers(g)
		}
	}
	return nil
}

// loadClassic adds the classic group of a record. Only the record of a downgrade has members and no
// leader. It lacks the partitions of the member that has left, so the group rebalances.
func (s *groupShard) loadClassic(id string, v *record.GroupMetadataValue) classicGroup {
	g := classicGroup{classic.Load(id, s.groupConfig(), v, s.now().Now)}
	s.add(g)
	if v.Leader == nil && len(v.Members) > 0 {
		s.runEffects(g, g.Rebalance(s.now()))
	}
	return g
}

func (s *groupShard) add(g group) {
	s.put(g)
	s.noteNextDue(g)
}

// addClassic adds an empty classic group.
func (s *groupShard) addClassic(id string) classicGroup {
	g := classicGroup{classic.New(id, s.groupConfig())}
	s.add(g)
	return g
}

// lose drops a group whose records have failed, and has it loaded again. The parameter barrier is
// that of the group that wrote the records.
func (s *groupShard) lose(id string, barrier []shard.Record) {
	if g := s.groups[id]; g != nil {
		s.drop(id)
		g.stop(s, wire.ErrCoordinatorNotAvailable)
		barrier = append(barrier, g.barrier()...)
	}
	s.Lose(id, barrier[:min(len(barrier), 1)]...)
}

func hasOffsets(store *kv.Partition, id string) (found bool, err error) {
	_, err = store.ScanSome(offsetsPrefix(id), nil, 1, func(_, _ []byte) error { found = true; return nil })
	return found, err
}

// findGroup adds the group with an id if it has only offsets, and is not in memory yet. It returns
// false if the store cannot be read.
func (s *groupShard) findGroup(id string) bool {
	if s.hasAllGroups || s.groups[id] != nil {
		return true
	}
	store, ok := s.Store()
	if !ok {
		return false
	}
	found, err := hasOffsets(store, id)
	if found {
		s.addClassic(id)
	}
	return s.checkRead(err)
}

// findAllGroups is findGroup for all groups, with one read for each. It is called before groups are
// listed or deleted: findGroup would bring back a group whose deletion is being written.
func (s *groupShard) findAllGroups() bool {
	if s.hasAllGroups {
		return true
	}
	store, ok := s.Store()
	for from := prefixOf(offsetType); ok && from != nil; {
		at := from
		from = nil
		_, err := store.ScanSome(prefixOf(offsetType), at, 1, func(key, _ []byte) error {
			id := groupOf(key)
			if s.groups[id] == nil && !s.IsLost(id) {
				s.addClassic(id)
			}
			from = binary.BigEndian.AppendUint16(offsetsPrefix(id), 0xffff) // no topic's name is that long
			return nil
		})
		ok = s.checkRead(err)
	}
	s.hasAllGroups = ok
	return ok
}

// checkRead logs an error of the store, and reports whether there was none.
func (s *groupShard) checkRead(err error) bool {
	if err != nil {
		s.c.opts.Log.Error("could not read the offset store", "partition", s.Partition(), "error", err)
	}
	return err == nil
}
