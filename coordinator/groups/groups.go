package groups

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// newMemberID returns a unique member id: the given name and a random UUID.
func newMemberID(name string) string {
	var u [16]byte
	if _, err := rand.Read(u[:]); err != nil {
		panic("runtime: no randomness: " + err.Error())
	}
	name = name[:min(len(name), 32_000)] // a record holds no string above 32,767 bytes
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	return fmt.Sprintf("%s-%x-%x-%x-%x-%x", name, u[:4], u[4:6], u[6:8], u[8:10], u[10:])
}

// Join handles a JoinGroup request. The function reply is called when the group has its next
// generation, or with an error.
func (c *Coordinator) Join(caller Caller, m *message.JoinGroupRequest, reply func(*message.JoinGroupResponse)) {
	refusal := func(code wire.ErrorCode) *message.JoinGroupResponse {
		return &message.JoinGroupResponse{ErrorCode: code, GenerationID: -1, MemberID: m.MemberID}
	}
	refuse := func(code wire.ErrorCode) {
		release(&caller.Memory)
		reply(refusal(code))
	}
	if m.GroupID == "" {
		refuse(wire.ErrInvalidGroupID)
		return
	}
	j := classic.Join{
		Member: m.MemberID, Instance: m.GroupInstanceID, ClientID: caller.ClientID, ClientHost: caller.ClientHost,
		RequireMemberID: caller.Version >= 4, Session: time.Duration(m.SessionTimeoutMs) * time.Millisecond,
		Rebalance: time.Duration(m.RebalanceTimeoutMs) * time.Millisecond, ProtocolType: m.ProtocolType, Protocols: m.Protocols, Memory: caller.Memory,
	}
	if caller.Version == 0 || m.RebalanceTimeoutMs < 0 {
		j.Rebalance = j.Session
	}
	name := caller.ClientID
	if m.GroupInstanceID != nil {
		name = *m.GroupInstanceID
	}
	j.NewID = newMemberID(name)
	c.runOnShard(m.GroupID, func(s *groupShard) {
		if !s.admitsJoin(&caller, m.GroupID, &j) {
			refuse(errNoMemory)
			return
		}
		confirmed := func(a *message.JoinGroupResponse) {
			if a.ErrorCode == wire.ErrNone || a.ErrorCode == wire.ErrMemberIDRequired {
				reply(a) // only SyncGroup gives the member partitions
				return
			}
			s.confirm(a.ErrorCode, func() { reply(a) }, func(code wire.ErrorCode) { reply(refusal(code)) })
		}
		s.join(m.GroupID, j, confirmed, func(code wire.ErrorCode) {
			release(&caller.Memory)
			confirmed(refusal(code))
		})
	}, refuse)
}

// join passes a JoinGroup request to its group, which may be new.
func (s *groupShard) join(id string, j classic.Join, reply func(*message.JoinGroupResponse), refuse func(wire.ErrorCode)) {
	j.StepTime = s.now()
	g, isClassic := s.groups[id].(classicGroup)
	consumers, isConsumer := s.groups[id].(*consumerGroup)
	switch other, isBatched := s.groups[id].(batchedGroup); {
	case isClassic:
	case isConsumer && !other.isEmpty():
		s.joinConsumerGroup(consumers, &j, reply)
		return
	case isShareGroup(s.groups[id]), isBatched && !other.isEmpty():
		refuse(wire.ErrInconsistentGroupProtocol)
		return
	case j.Member != "":
		refuse(wire.ErrUnknownMemberID)
		return
	case isBatched && other.writer().isWriting:
		s.whenWritten(id, func(*groupShard) { s.join(id, j, reply, refuse) }, refuse)
		return
	case isBatched:
		g = s.makeClassic(other)
	default:
		g = s.addClassic(id)
	}
	j.To = s.newToken()
	s.joins[j.To] = reply
	g.SetConfig(s.groupConfig())
	s.runEffects(g, g.Join(j))
}

// Sync handles a SyncGroup request. The function reply is called when the leader's assignment is
// committed, or with an error.
func (c *Coordinator) Sync(caller Caller, m *message.SyncGroupRequest, reply func(*message.SyncGroupResponse)) {
	refuse := func(code wire.ErrorCode) { reply(&message.SyncGroupResponse{ErrorCode: code}) }
	if m.GroupID == "" {
		refuse(wire.ErrInvalidGroupID)
		return
	}
	if caller.Version >= 5 && (m.ProtocolType == nil || m.ProtocolName == nil) {
		refuse(wire.ErrInconsistentGroupProtocol)
		return
	}
	y := classic.Sync{
		Member: m.MemberID, Instance: m.GroupInstanceID, Generation: m.GenerationID, ProtocolType: m.ProtocolType, Protocol: m.ProtocolName,
		Assignments: m.Assignments,
	}
	c.runOnShard(m.GroupID, func(s *groupShard) {
		confirmed := func(a *message.SyncGroupResponse) { s.confirmMember(a.ErrorCode, func() { reply(a) }, refuse) }
		switch g := s.groups[m.GroupID].(type) {
		case classicGroup:
			y.StepTime, y.To = s.now(), s.newToken()
			s.syncs[y.To] = confirmed
			s.runEffects(g, g.Sync(y))
		case *consumerGroup:
			a := g.Sync(s.step(m.GroupID), &y)
			s.afterChanges(g, func(code wire.ErrorCode) {
				if code != wire.ErrNone {
					a = message.SyncGroupResponse{ErrorCode: code}
				}
				confirmed(&a)
			})
		default:
			confirmed(&message.SyncGroupResponse{ErrorCode: wire.ErrUnknownMemberID})
		}
	}, func(code wire.ErrorCode) {
		if code == wire.ErrCoordinatorLoadInProgress {
			// Java's consumer does not expect this code in a SyncGroup response, and its poll would
			// fail. The state of the rebalance was lost with the last coordinator, so the member
			// has to join again. It does so after REBALANCE_IN_PROGRESS.
			code = wire.ErrRebalanceInProgress
		}
		refuse(code)
	})
}

// Heartbeat handles a Heartbeat request.
func (c *Coordinator) Heartbeat(_ Caller, m *message.HeartbeatRequest, reply func(*message.HeartbeatResponse)) {
	answer := func(code wire.ErrorCode) { reply(&message.HeartbeatResponse{ErrorCode: code}) }
	if m.GroupID == "" {
		answer(wire.ErrInvalidGroupID)
		return
	}
	c.runOnShard(m.GroupID, func(s *groupShard) {
		code := wire.ErrUnknownMemberID
		switch g := s.groups[m.GroupID].(type) {
		case classicGroup:
			code = g.Heartbeat(s.now(), m.MemberID, m.GroupInstanceID, m.GenerationID)
		case *consumerGroup:
			code = g.ClassicHeartbeat(s.step(m.GroupID), m.MemberID, m.GroupInstanceID, m.GenerationID)
			s.noteNextDue(g)
		}
		s.confirmMember(code, func() { answer(code) }, answer)
	}, func(code wire.ErrorCode) {
		if code == wire.ErrCoordinatorLoadInProgress {
			// Java's consumer fails after this code. Kafka answers with no error, which confirms even a
			// member that was removed. But a coordinator that is cut off may never end its loading.
			code = wire.ErrNotCoordinator
		}
		answer(code)
	})
}

// Leave handles a LeaveGroup request.
func (c *Coordinator) Leave(caller Caller, m *message.LeaveGroupRequest, reply func(*message.LeaveGroupResponse)) {
	members := m.Members
	if caller.Version < 3 {
		members = []message.LeaveGroupRequestMember{{MemberID: m.MemberID}}
	}
	answer := func(code wire.ErrorCode, codes []wire.ErrorCode) {
		a := &message.LeaveGroupResponse{ErrorCode: code}
		for i, code := range codes {
			a.Members = append(a.Members, message.LeaveGroupResponseMember{MemberID: members[i].MemberID, GroupInstanceID: members[i].GroupInstanceID, ErrorCode: code})
		}
		if caller.Version < 3 && len(codes) > 0 {
			a.ErrorCode, a.Members = codes[0], nil
		}
		reply(a)
	}
	if m.GroupID == "" {
		answer(wire.ErrInvalidGroupID, nil)
		return
	}
	c.runOnShard(m.GroupID, func(s *groupShard) {
		codes := make([]wire.ErrorCode, len(members))
		for i, q := range members {
			switch g := s.groups[m.GroupID].(type) {
			case classicGroup:
				code, effects := g.Leave(s.now(), q.MemberID, q.GroupInstanceID)
				codes[i] = code
				s.runEffects(g, effects)
			case *consumerGroup:
				codes[i] = g.Leave(q.MemberID, q.GroupInstanceID)
			default:
				codes[i] = wire.ErrUnknownMemberID
			}
		}
		g, isConsumer := s.groups[m.GroupID].(*consumerGroup)
		if !isConsumer {
			s.confirm(wire.ErrNone, func() { answer(wire.ErrNone, codes) }, func(code wire.ErrorCode) { answer(code, nil) })
			return
		}
		s.afterChanges(g, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				codes = nil
			}
			answer(code, codes)
		})
	}, func(code wire.ErrorCode) { answer(code, nil) })
}

// Describe handles a DescribeGroups request. The response has each group once, even if the request
// names it several times. Otherwise a small request that repeats the name of a large group would
// lead to a huge response.
func (c *Coordinator) Describe(caller Caller, m *message.DescribeGroupsRequest, reply func(*message.DescribeGroupsResponse)) {
	names := once(m.Groups)
	a := &message.DescribeGroupsResponse{Groups: make([]message.DescribeGroupsResponseGroup, len(names))}
	done := shard.CallAfter(len(names), func() { reply(a) })
	for i, id := range names {
		out := &a.Groups[i]
		c.runOnShard(id, func(s *groupShard) {
			*out = describe(s.groups[id], id, caller.Version)
			out.AuthorizedOperations = OperationsNotRequested
			if m.IncludeAuthorizedOperations {
				out.AuthorizedOperations = GroupOperations
			}
			done()
		}, func(code wire.ErrorCode) {
			*out = message.DescribeGroupsResponseGroup{GroupID: id, ErrorCode: code, AuthorizedOperations: OperationsNotRequested}
			done()
		})
	}
}

const (
	// OperationsNotRequested is the value of AuthorizedOperations in a response if the client did
	// not request them.
	OperationsNotRequested = -1 << 31
	// GroupOperations are the operations on a group that a client may do without an authorizer. The
	// bits are the numbers of Kafka's AclOperation: READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS and
	// ALTER_CONFIGS.
	GroupOperations = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
)

func describe(g group, id string, version int16) message.DescribeGroupsResponseGroup {
	if g, isClassic := g.(classicGroup); isClassic {
		return g.Describe()
	}
	a := message.DescribeGroupsResponseGroup{GroupID: id, GroupState: classic.Dead.String()}
	if version >= 6 {
		text := "Group " + id + " not found."
		if g != nil {
			text = "Group " + id + " is not a classic group."
		}
		a.ErrorCode, a.ErrorMessage = wire.ErrGroupIDNotFound, &text
	}
	return a
}

// List handles a ListGroups request. The response has the groups of all partitions that this broker
// leads.
func (c *Coordinator) List(_ Caller, m *message.ListGroupsRequest, reply func(*message.ListGroupsResponse)) {
	a := &message.ListGroupsResponse{}
	if !c.opts.MayServe() {
		a.ErrorCode = wire.ErrCoordinatorNotAvailable
		reply(a)
		return
	}
	wanted := func(filter []string, value string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, value) })
	}
	isInState := func(state string) bool { // Kafka's filter knows one state by another name than its list
		return wanted(m.StatesFilter, state) || state == "NotReady" && wanted(m.StatesFilter, "not_ready")
	}
	var mu sync.Mutex
	partitions := c.driver.Partitions()
	done := shard.CallAfter(len(partitions), func() {
		sort.Slice(a.Groups, func(i, j int) bool { return a.Groups[i].GroupID < a.Groups[j].GroupID })
		if a.ErrorCode != wire.ErrNone {
			a.Groups = nil
		}
		reply(a)
	})
	for _, p := range partitions {
		c.driver.Submit(p, func(machine shard.Machine) {
			s := machine.(*groupShard)
			isComplete := s.findAllGroups()
			mu.Lock()
			for _, g := range s.groups {
				if l := g.listed(); isInState(l.GroupState) && wanted(m.TypesFilter, l.GroupType) && s.mayRead(l, m.WithOffsetsIn) {
					a.Groups = append(a.Groups, l)
				}
			}
			if !isComplete {
				a.ErrorCode = wire.ErrCoordinatorNotAvailable
			}
			mu.Unlock()
			done()
		}, func(code wire.ErrorCode) {
			// As in Kafka, the whole response fails while a partition is being loaded. Other codes
			// are ignored: then another broker leads the partition, and lists its groups.
			if code == wire.ErrCoordinatorLoadInProgress {
				mu.Lock()
				a.ErrorCode = code
				mu.Unlock()
			}
			done()
		})
	}
}

// mayRead is false only for a group that is known to have no offset in a topic. The topic may be "".
func (s *groupShard) mayRead(g message.ListGroupsResponseGroup, topic string) bool {
	if topic == "" || g.GroupType == "share" { // a share group's offsets have other keys
		return true
	}
	store, ok := s.Store()
	if !ok {
		return true
	}
	first, err := store.ScanSome(topicOffsetsPrefix(g.GroupID, topic), nil, 0, nil)
	return first != nil || err != nil
}

// Delete handles a DeleteGroups request.
func (c *Coordinator) Delete(caller Caller, m *message.DeleteGroupsRequest, reply func(*message.DeleteGroupsResponse)) {
	names := slices.Clone(m.GroupsNames)
	slices.Sort(names)
	names = slices.Compact(names)
	a := &message.DeleteGroupsResponse{Results: make([]message.DeleteGroupsResponseResult, len(names))}
	done := shard.CallAfter(len(names), func() { reply(a) })
	for i, id := range names {
		answer := func(code wire.ErrorCode) {
			a.Results[i] = message.DeleteGroupsResponseResult{GroupID: id, ErrorCode: code}
			done()
		}
		// Offsets of the group that are being written must be deleted too, but are not in the store
		// yet. So the deletion waits for them.
		c.runOnShard(id, func(s *groupShard) { s.whenWritten(id, func(*groupShard) { s.deleteGroup(id, answer) }, answer) }, answer)
	}
}

// deleteGroup deletes a group that has no members, with its offsets.
func (s *groupShard) deleteGroup(id string, answer func(wire.ErrorCode)) {
	g := s.groups[id]
	switch {
	case g == nil:
		s.confirm(wire.ErrGroupIDNotFound, func() { answer(wire.ErrGroupIDNotFound) }, answer)
		return
	case !g.isEmpty():
		s.confirm(wire.ErrNonEmptyGroup, func() { answer(wire.ErrNonEmptyGroup) }, answer)
		return
	}
	store, ok := s.Store()
	if !ok || !s.findAllGroups() {
		answer(wire.ErrCoordinatorNotAvailable)
		return
	}
	changes, err := offsetDeletions(store, id, func([]byte, *record.OffsetCommitValue) bool { return true })
	if err != nil {
		s.c.opts.Log.Error("could not read the offset store", "partition", s.Partition(), "error", err)
		answer(wire.ErrCoordinatorNotAvailable)
		return
	}
	tombstones := g.tombstones()
	g.stop(s, wire.ErrGroupIDNotFound)
	s.drop(id)
	end := func(code wire.ErrorCode) {
		if code != wire.ErrNone {
			s.lose(id, g.barrier())
			answer(classic.RefusalOf(code))
			return
		}
		answer(wire.ErrNone)
	}
	for _, key := range s.table.pendingKeys(id) {
		changes = append(changes, shard.Record{Key: key})
	}
	// Many offsets are both committed and pending. One record deletes both.
	slices.SortFunc(changes, func(a, b shard.Record) int { return bytes.Compare(a.Key, b.Key) })
	changes = slices.CompactFunc(changes, func(a, b shard.Record) bool { return bytes.Equal(a.Key, b.Key) })
	if all := append(changes, tombstones...); shard.SizeOf(all...) <= s.MaxBatch() {
		s.WriteFor(id, all, end)
		return
	}
	// The deletions need several batches. The records that delete the group itself come first: a new
	// group with this id may write its own at any time. If some batches fail, the group is loaded
	// again with the offsets that are left, and can be deleted again.
	s.WriteBatches(shard.NoProducer, id, append(tombstones, changes...), end)
}

// offsetDeletions returns the changes that delete those offsets of a group for which f returns
// true. It writes nothing.
func offsetDeletions(store *kv.Partition, id string, f func(key []byte, v *record.OffsetCommitValue) bool) ([]shard.Record, error) {
	var out []shard.Record
	err := store.Scan(offsetsPrefix(id), func(key, value []byte) error {
		v, err := decodeOffset(value)
		if err != nil {
			return err
		}
		if f(key, &v) {
			out = append(out, shard.Record{Key: bytes.Clone(key)})
		}
		return nil
	})
	return out, err
}
