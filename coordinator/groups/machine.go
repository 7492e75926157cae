package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// groupShard has the groups of one partition of __consumer_offsets. It implements [shard.Machine].
// Only the shard's goroutine may call its methods.
type groupShard struct {
	*shard.Shard
	c *Coordinator
	// table changes the store when records are committed, and knows which offsets are pending. It
	// may be used after a successful call of Store.
	table *table

	groups      map[string]group
	downgrading map[string]bool // the groups whose change to the classic protocol is being written
	// assignedBytes has what countAssignments has last found for each group, unless that is 0.
	assignedBytes map[string]int
	// hasAllGroups says that groups also has those with nothing but offsets; see findGroup.
	hasAllGroups bool
	lastToken    classic.Token // the token of the newest JoinGroup or SyncGroup request
	// joins and syncs have the functions that send the responses to waiting JoinGroup and SyncGroup
	// requests.
	joins map[classic.Token]func(*message.JoinGroupResponse)
	syncs map[classic.Token]func(*message.SyncGroupResponse)

	nextCleanup         time.Duration      // when to delete expired offsets next
	expiry              *background.Worker // gets the results of that; nil: the shard is not loaded
	nextGroupDue        time.Duration      // no group has due work before that time
	nextTopicCleanup    time.Duration      // when to look for offsets of deleted topics
	topicCleanupRunning bool               // the clean-up of offsets of deleted topics is running
	cleanupRunning      bool               // the clean-up of expired offsets is running

	// metadataCoversLog is true when this broker's metadata is known to be as new as every offset
	// in the log. It stays true, since new offsets are checked against this metadata.
	metadataCoversLog bool
	hasDoubtfulOffset bool // the running clean-up has kept an offset because metadataCoversLog was false
	catchUpRunning    bool // a call of Options.CatchUp is running
}

func newGroupShard(c *Coordinator, s *shard.Shard) *groupShard {
	return &groupShard{
		Shard: s, c: c, table: s.Table().(*table), groups: map[string]group{}, downgrading: map[string]bool{}, nextGroupDue: never, metadataCoversLog: c.opts.CatchUp == nil,
		assignedBytes: map[string]int{},
		joins:         map[classic.Token]func(*message.JoinGroupResponse){}, syncs: map[classic.Token]func(*message.SyncGroupResponse){},
	}
}

// now returns the present time, in the form that package classic needs.
func (s *groupShard) now() classic.StepTime {
	now, wall := s.Now()
	return classic.StepTime{Now: now, Wall: wall}
}

func (s *groupShard) groupConfig() classic.Config {
	c := s.c.config()
	return classic.Config{InitialRebalanceDelay: c.InitialRebalanceDelay, MinSessionTimeout: c.MinSessionTimeout, MaxSessionTimeout: c.MaxSessionTimeout, MaxSize: c.MaxSize}
}

// never is a time on the shard's clock that is not reached.
const never = time.Duration(1<<63 - 1)

// Wake implements [shard.Machine]. It does the due work of all groups, and starts the clean-ups
// that are due.
func (s *groupShard) Wake() {
	now := s.now()
	if s.nextGroupDue <= now.Now {
		s.nextGroupDue = never
		for _, g := range s.groups { // a group that changes its kind meanwhile notes its time itself
			if at, ok := g.NextDue(); ok && at <= now.Now {
				g.wake(s)
			}
			s.noteNextDue(g)
		}
	}
	if s.nextTopicCleanup <= now.Now {
		s.startTopicCleanup()
	}
	if s.nextCleanup <= now.Now {
		s.nextCleanup = now.Now + s.c.config().OffsetsRetentionCheck
		s.startCleanup()
	}
	s.WakeAt(min(s.nextCleanup, s.nextTopicCleanup, s.nextGroupDue))
}

// Stop implements [shard.Machine]. It refuses the JoinGroup and SyncGroup requests that wait for
// other members.
func (s *groupShard) Stop() {
	s.expiry.End()
	for _, g := range s.groups {
		g.stop(s, wire.ErrNotCoordinator)
	}
	for id := range s.groups { // writes that fail after this find no group
		s.drop(id)
	}
}

// noteNextDue lowers nextGroupDue if the group has work that is due earlier.
func (s *groupShard) noteNextDue(g group) {
	if at, ok := g.NextDue(); ok && at < s.nextGroupDue {
		s.nextGroupDue = at
		s.WakeAt(at)
	}
}

// runEffects does what a group has requested from the shard: it sends responses, and writes
// records.
func (s *groupShard) runEffects(g classicGroup, effects []classic.Effect) {
	s.noteNextDue(g)
	for _, e := range effects {
		switch {
		case e.Join != nil:
			reply := s.joins[e.Join.To]
			delete(s.joins, e.Join.To)
			reply(&e.Join.Response)
		case e.Sync != nil:
			reply := s.syncs[e.Sync.To]
			delete(s.syncs, e.Sync.To)
			reply(&e.Sync.Response)
		case e.Write != nil:
			s.countAssignments(g.ID())
			id := e.Write.ID
			value := record.Append(nil, &e.Write.Value, groupMetadataVersion)
			s.Write([]shard.Record{{Key: groupKey(g.ID()), Value: value}}, func(code wire.ErrorCode) {
				if s.groups[g.ID()] == g {
					s.runEffects(g, g.Written(s.now(), id, code))
				}
			})
		}
	}
}

// groupMetadataVersion is the version of group records. Kafka writes it, and every Kafka since 2.1
// can read it.
const groupMetadataVersion = 3

// newToken returns a token for a JoinGroup or SyncGroup request. The group uses it to name the
// request that it responds to.
func (s *groupShard) newToken() classic.Token {
	s.lastToken++
	return s.lastToken
}
