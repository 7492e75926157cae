package groups

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
	"github.com/kraftgo/kraftgo/coordinator/groups/offset"
	"github.com/kraftgo/kraftgo/coordinator/groups/sharegroup"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/replication/share"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// ShareConfig has the broker's settings for share groups, whose names begin with "group.share.".
type ShareConfig struct {
	SessionTimeout time.Duration
	// HeartbeatInterval and AssignmentInterval are 0 unless an operator has set them.
	HeartbeatInterval, AssignmentInterval time.Duration
	MaxSize                               int
}

// ShareLeaders reaches the leaders of the partitions that share groups read.
type ShareLeaders interface {
	// Starts returns where a group begins in partitions, by its settings. It returns soon, also if a
	// leader does not answer.
	Starts(ctx context.Context, group string, partitions []wire.TopicIDPartition) []ShareStart
	// Resume makes the leaders end the locks and write the dead letters of a group, also without a fetch.
	Resume(ctx context.Context, group string, partitions []wire.TopicIDPartition)
}

// shareRecordTypes are the types of the records of share groups, in the order in which they are loaded.
var shareRecordTypes = []uint16{10000, 10001, 10002}

// shareGroup is a share group (KIP-932) with its state in each partition.
type shareGroup struct {
	*sharegroup.Group
	partitions map[wire.TopicIDPartition]*sharePartition
	// These are what the counters of the Coordinator have of this group.
	counted, countedStates, countedPairs int

	// awaited has the subscribed topics as they were last seen, with a zero id if they were missing.
	awaited map[string]wire.TopicID
	// afterStarts waits while start offsets are looked up; nil: none are.
	afterStarts []func(wire.ErrorCode)
	nextResume  time.Duration
}

type sharePartition struct {
	record.SharePartitionValue
	writtenAt time.Duration
	isIdle    bool // it is known that no record is acquired or dead
}

func newShareGroup(id string) *shareGroup {
	return &shareGroup{Group: sharegroup.New(id), partitions: map[wire.TopicIDPartition]*sharePartition{}, nextResume: never}
}

func (g *shareGroup) listed() message.ListGroupsResponseGroup {
	return message.ListGroupsResponseGroup{GroupID: g.ID(), ProtocolType: "share", GroupState: g.State(), GroupType: "share"}
}

func (g *shareGroup) isEmpty() bool                            { return g.Size() == 0 }
func (g *shareGroup) isSubscribed(topic string) bool           { return g.Subscribed(topic) }
func (g *shareGroup) checkFetch(*string, int32) wire.ErrorCode { return wire.ErrNone }

func (g *shareGroup) checkCommit(classic.StepTime, *offset.Commit) wire.ErrorCode {
	return wire.ErrGroupIDNotFound
}

// Share groups never expire.
func (g *shareGroup) expiry() (offset.GroupInfo, bool) { return offset.GroupInfo{}, false }

func (g *shareGroup) tombstones() []shard.Record {
	records := []shard.Record{{Key: record.AppendKey(nil, &record.ShareGroupKey{GroupID: g.ID()})}}
	for p := range g.partitions {
		records = append(records, shard.Record{Key: g.keyOf(p)})
	}
	return records
}

// No member has an empty id.
func (g *shareGroup) barrier() []shard.Record {
	return []shard.Record{{Key: record.AppendKey(nil, &record.ShareMemberKey{GroupID: g.ID()})}}
}

func (g *shareGroup) keyOf(p wire.TopicIDPartition) []byte {
	return record.AppendKey(nil, &record.SharePartitionKey{GroupID: g.ID(), TopicID: p.Topic, Partition: p.Partition})
}

func (g *shareGroup) NextDue() (time.Duration, bool) {
	at, _ := g.Group.NextDue()
	return min(at, g.nextResume), min(at, g.nextResume) != never
}

// resumeInterval is how long a partition with acquired or dead records may go without a write before
// its leader is reminded of it. A new leader knows nothing of a group whose members are gone.
const resumeInterval = 3 * time.Second

func (g *shareGroup) wake(s *groupShard) {
	now := s.now().Now
	for _, id := range g.Wake(now) {
		s.c.opts.Log.Info("a member was removed from its group", "group", g.ID(), "member", id, "reason", "its session has ended")
	}
	s.writeShares(g, nil, func(wire.ErrorCode) {})
	if now < g.nextResume {
		return
	}
	g.nextResume = never
	var quiet []wire.TopicIDPartition
	for id, p := range g.partitions {
		if !p.isIdle && now-p.writtenAt >= resumeInterval {
			ranges, _ := share.DecodeRanges(p.Ranges, p.End) // the leader reports the error
			if p.isIdle = !(&share.Progress{Ranges: ranges}).IsBusy(); !p.isIdle {
				quiet = append(quiet, id)
			}
		}
		if !p.isIdle {
			g.nextResume = now + resumeInterval
		}
	}
	if len(quiet) > 0 {
		s.c.running.Go(func() { s.c.opts.ShareLeaders.Resume(s.c.closing, g.ID(), quiet) })
	}
}

func (g *shareGroup) stop(s *groupShard, code wire.ErrorCode) {
	g.Stop()
	g.setCounted(s.c, 0, 0, 0)
	waiting := g.afterStarts
	g.afterStarts = nil
	for _, f := range waiting {
		f(code)
	}
}

// load adds a stored record to a group.
func (g *shareGroup) load(s *groupShard, r consumer.Record) {
	if k, ok := r.Key.(*record.SharePartitionKey); ok {
		g.set(s, wire.TopicIDPartition{Topic: k.TopicID, Partition: k.Partition}, *r.Value.(*record.SharePartitionValue))
	} else {
		g.Load(s.shareStep(g), r)
	}
}

// set replaces the state of a partition in memory.
func (g *shareGroup) set(s *groupShard, id wire.TopicIDPartition, v record.SharePartitionValue) {
	now := s.now().Now
	g.partitions[id] = &sharePartition{SharePartitionValue: v, writtenAt: now, isIdle: len(v.Ranges) == 0}
	if len(v.Ranges) > 0 {
		g.nextResume = min(g.nextResume, now+resumeInterval)
	}
}

// shareStep returns what a share group needs for a step now.
func (s *groupShard) shareStep(g *shareGroup) *sharegroup.Step {
	c, own := &s.c.config().Shares, s.c.opts.GroupSettings(g.ID())
	return &sharegroup.Step{MaxPairs: s.maxPairs(g), Step: consumer.Step{StepTime: s.now(), Topics: s.c.opts.Topics(), Config: consumer.Config{
		SessionTimeout:     groupSetting(own, "share.session.timeout.ms", c.SessionTimeout),
		AssignmentInterval: groupSetting(own, "share.assignment.interval.ms", c.AssignmentInterval),
		MaxSize:            c.MaxSize,
	}}}
}

// maxPairsOfGroup bounds what the fetches and assignments of one ordered queue cost.
const maxPairsOfGroup = 4096

// maxPairs returns [sharegroup.Step.MaxPairs]. Each pair is a partition in a session of some broker, and brokers
// admit at least as many of these as a coordinator admits states. So the groups of a coordinator keep well below that.
func (s *groupShard) maxPairs(g *shareGroup) int {
	o := &s.c.opts
	if o.WideMembers == nil || s.c.shareMembers.Load() >= int64(o.WideMembers(g.ID())) {
		return 0
	}
	ofOthers := int(s.c.sharePairs.Load()) - g.countedPairs
	return max(min(maxPairsOfGroup, o.MaxShareStates/2-ofOthers), 0)
}

func (g *shareGroup) setCounted(c *Coordinator, members, states, pairs int) {
	c.members.Add(int64(members - g.counted))
	c.shareMembers.Add(int64(members - g.counted))
	c.shareStates.Add(int64(states - g.countedStates))
	c.sharePairs.Add(int64(pairs - g.countedPairs))
	g.counted, g.countedStates, g.countedPairs = members, states, pairs
}

func (s *groupShard) countShareMembers(g *shareGroup) {
	g.setCounted(s.c, g.Size(), 1+len(g.partitions), g.Pairs())
}

// writeShares is called after each step of a share group. It writes the changes of its members, and the
// present state of some partitions. It calls f with ErrNone when all changes of the group so far are
// committed, or else with the code for the client.
func (s *groupShard) writeShares(g *shareGroup, changed []wire.TopicIDPartition, f func(wire.ErrorCode)) {
	id, records := g.ID(), encode(g.TakeRecords())
	s.noteNextDue(g)
	s.countShareMembers(g)
	if g.isEmpty() {
		g.awaited = nil
	}
	for _, key := range changed {
		r := shard.Record{Key: g.keyOf(key)}
		if p := g.partitions[key]; p != nil {
			r.Value = record.Append(nil, &p.SharePartitionValue, 0)
		}
		records = append(records, r)
	}
	left, hasFailed := len(records), false
	ended := func(code wire.ErrorCode) {
		hasFailed = hasFailed || code != wire.ErrNone && code != wire.ErrNotCoordinator
		if left--; left == 0 && hasFailed {
			s.lose(id, g.barrier())
		}
	}
	for i := range records { // each is complete in itself, and may be larger than the topic allows
		s.WriteWhole(id, records[i:i+1], ended)
	}
	s.AfterWrites(id, func() {
		if s.groups[id] != group(g) { // one of the writes has failed
			f(wire.ErrCoordinatorNotAvailable)
			return
		}
		f(wire.ErrNone)
	}, f)
}

// forgetDeletedTopics deletes the state of share groups in topics that do not exist any more, and in
// partitions that a recovery of the metadata has lost.
func (s *groupShard) forgetDeletedTopics() {
	for _, g := range s.groups {
		g, isShare := g.(*shareGroup)
		if !isShare {
			continue
		}
		var deleted []wire.TopicIDPartition
		topics, letters := s.c.opts.Topics(), int64(0)
		for id := range g.partitions {
			switch t, _ := topics.Topic(topics.Name(id.Topic)); {
			case int(id.Partition) < t.Partitions:
			case t.Partitions == 0 && (s.c.opts.IsReserved != nil && s.c.opts.IsReserved(id.Topic) || s.c.isSaving(id.Topic)):
			case s.metadataCoversLog:
				p := g.partitions[id]
				ranges, _ := share.DecodeRanges(p.Ranges, p.End) // it is only for the log
				letters += (&share.Progress{Ranges: ranges}).Count(0, 0, 0).DeadPending
				deleted = append(deleted, id)
				delete(g.partitions, id)
			default:
				s.hasDoubtfulOffset = true
				s.startCatchUp()
			}
		}
		if letters > 0 {
			s.c.opts.Log.Warn("a topic was deleted before the dead letters of its records were written", "group", g.ID(), "letters", letters)
		}
		if len(deleted) > 0 {
			s.writeShares(g, deleted, func(code wire.ErrorCode) {
				if code != wire.ErrNone {
					s.retryTopicCleanup()
				}
			})
		}
	}
}
