package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// positionsPerCall bounds a call to a coordinator, unless one group has more.
const positionsPerCall = 2000

type groupPositions = groups.RestoredPositions

// readPositions returns where the groups were in the restored topic. mayBeOld says that some may have been further.
func (j *topicJob) readPositions(ctx context.Context) (out []groupPositions, mayBeOld bool, err error) {
	b, p, err := j.openPoint(ctx, j.note.Point)
	if err != nil {
		return nil, false, err
	}
	rows, err := j.note.readRows(ctx, b, p)
	if err != nil {
		return nil, false, err
	}
	name, found := []byte(j.note.From), map[string]groupPositions{}
	of := func(group string) groupPositions {
		if _, ok := found[group]; !ok {
			found[group] = groupPositions{Group: group, Offsets: map[wire.Partition]record.OffsetCommitValue{}, Shares: map[wire.Partition]record.SharePartitionValue{}}
		}
		return found[group]
	}
	// A transaction's record is visited at its marker, and counts at its own place. isOwn says that the newest value of
	// a key is one for the restored topic's id, so that a tombstone is about that.
	type newest struct {
		at    wire.Offset
		isOwn bool
	}
	newestOf := map[string]newest{}
	commits := &replay{
		isWanted: func(r *batch.Record) bool {
			return bytes.Contains(r.Key, name) || bytes.Contains(r.Key, j.note.FromID[:])
		},
		visit: func(r *batch.Record, at place) {
			key, value, err := record.DecodeGroupKey(r.Key)
			if err == nil && r.Value != nil {
				_, err = record.Decode(value, bytes.Clone(r.Value))
			}
			last := newestOf[string(r.Key)]
			if err != nil || r.Offset < last.at {
				return
			}
			switch key := key.(type) {
			case *record.OffsetCommitKey:
				v := value.(*record.OffsetCommitValue)
				switch {
				case key.Topic != j.note.From || key.Partition < 0 || int(key.Partition) >= len(rows):
					return
				case r.Value == nil:
					if last.isOwn || !at.mayFollowDeletion { // an offset without a topic's id goes with its topic
						delete(found[key.Group].Offsets, key.Partition)
					}
				case v.TopicID == j.note.FromID || v.TopicID.IsZero() && !(at.mayFollowDeletion && j.note.IsNameReused):
					v.Offset = min(v.Offset, rows[key.Partition].End.Offset)
					of(key.Group).Offsets[key.Partition] = *v
				}
				newestOf[string(r.Key)] = newest{r.Offset, r.Value != nil && v.TopicID == j.note.FromID}
				// The cleaner may have removed the last offset in the deleted topic.
				mayBeOld = mayBeOld || at.mayFollowDeletion && at.gaps > 0 && !newestOf[string(r.Key)].isOwn && (!last.isOwn || r.Value != nil)
			case *record.SharePartitionKey:
				switch {
				case key.TopicID != j.note.FromID || key.Partition < 0 || int(key.Partition) >= len(rows):
				case r.Value == nil:
					delete(found[key.GroupID].Shares, key.Partition)
				default:
					of(key.GroupID).Shares[key.Partition] = j.fitShareState(*value.(*record.SharePartitionValue), &rows[key.Partition])
				}
			}
		},
	}
	err = j.replay(ctx, control.OffsetsTopic, commits)
	for _, group := range slices.Sorted(maps.Keys(found)) {
		if g := found[group]; len(g.Offsets)+len(g.Shares) > 0 {
			out = append(out, g)
		}
	}
	return out, mayBeOld || j.note.IsStale || commits.hasSkipped, err
}

// fitShareState returns the state of a share group for the restored log. If that lacks delivered records, the group begins
// again at its first unfinished record.
func (j *topicJob) fitShareState(v record.SharePartitionValue, row *bucket.Row) record.SharePartitionValue {
	if v.End > row.End.Offset {
		ranges, _ := share.DecodeRanges(v.Ranges, v.End) // without them, nothing is unfinished
		v.End = min((&share.Progress{End: v.End, Ranges: ranges}).Start(), row.End.Offset)
		v.Ranges, v.Letters, v.LockedKeys = nil, nil, nil
	}
	if v.LogEpoch != wire.NoLeaderEpoch {
		v.LogEpoch = j.note.CopyEpoch
	}
	return v
}

// restoreGroups gives the groups their positions. That comes before the topic exists, so that no running consumer finds it without them.
func (c *topicControl) restoreGroups(ctx context.Context) (err error) {
	if !c.hasGroups {
		if c.positions, c.outcome.HasOldPositions, err = c.readPositions(ctx); err != nil {
			return err
		}
		c.hasGroups = true
	}
	for len(c.positions) > 0 {
		if err := c.sendPositions(ctx); err != nil {
			return fmt.Errorf("the offsets of groups are not restored yet: %w", err)
		}
	}
	return nil
}

func coordinatorOf(internal *metadata.Topic, name string) wire.BrokerID {
	return internal.Partitions[shard.PartitionOf(name, len(internal.Partitions))].Leader
}

// sendPositions makes one call to the coordinator of the first group that is left.
func (c *topicControl) sendPositions(ctx context.Context) error {
	m := c.Controller.Image()
	t := m.Topic(control.OffsetsTopic)
	if t == nil {
		return errors.New("the cluster has no topic " + control.OffsetsTopic)
	}
	leaderOf := func(g groupPositions) wire.BrokerID { return coordinatorOf(t, g.Group) }
	leader, q, count := m.Broker(leaderOf(c.positions[0])), request{Step: stepPositions, Topic: c.note.ID}, 0
	if leader == nil {
		return fmt.Errorf("group %q has no coordinator", c.positions[0].Group)
	}
	for _, g := range c.positions {
		if leaderOf(g) == leader.Broker && count < positionsPerCall {
			q.Positions, count = append(q.Positions, g), count+len(g.Offsets)+len(g.Shares)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	a, err := c.call(ctx, leader, q)
	if err == nil && len(a.Codes) != len(q.Positions) {
		err = fmt.Errorf("broker %d has answered for %d of %d groups", leader.Broker, len(a.Codes), len(q.Positions))
	}
	if err != nil {
		return err
	}
	isDone := map[string]bool{}
	for i, code := range a.Codes {
		switch group := q.Positions[i].Group; code {
		case wire.ErrNone:
			isDone[group], c.outcome.Groups = true, c.outcome.Groups+1
		case wire.ErrInconsistentGroupProtocol, wire.ErrGroupIDNotFound:
			if isDone[group] = true; len(c.outcome.SkippedGroups) < maxListed {
				c.outcome.SkippedGroups = append(c.outcome.SkippedGroups, group)
			}
		default:
			err = fmt.Errorf("group %q: %w", group, code)
		}
	}
	c.positions = slices.DeleteFunc(c.positions, func(g groupPositions) bool { return isDone[g.Group] })
	return err
}

// servePositions passes positions to this broker's coordinator.
func (s *Service) servePositions(ctx context.Context, q request) (response, error) {
	j := s.job(q.Topic)
	if j == nil {
		return response{}, errors.New("the coordinator does not know of the restore yet")
	}
	results := make([]chan wire.ErrorCode, len(q.Positions))
	for i, g := range q.Positions {
		results[i] = make(chan wire.ErrorCode, 1)
		s.Groups.RestorePositions(j.note.Name, j.note.ID, g, func(code wire.ErrorCode) { results[i] <- code })
	}
	var a response
	for _, result := range results {
		select {
		case code := <-result:
			a.Codes = append(a.Codes, code)
		case <-ctx.Done():
			return response{}, ctx.Err()
		}
	}
	return a, nil
}
