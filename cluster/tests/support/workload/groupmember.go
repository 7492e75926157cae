package workload

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	classicGroup = "workload-classic"
	// mixedGroup has mostly members of KIP-848, and so changes its type now and then.
	mixedGroup      = "workload-mixed"
	membersPerGroup = 3
	memberSession   = 6 * time.Second
)

// MemberGroups are the groups whose members read CompactedTopic.
var MemberGroups = []string{classicGroup, mixedGroup, streamsGroup}

// groupMember reads CompactedTopic in a group. It stays with a broker for as long as that answers its
// heartbeats, and keeps its partitions until a coordinator takes them away.
type groupMember struct {
	groupClient
	random    *rand.Rand
	group, id string
	isClassic bool
	seed      int   // the broker that it takes for the coordinator
	epoch     int32 // or the generation; 0: it must join
	owned     map[int32]*ownedPartition
	// mustReport says that its partitions have changed since the last heartbeat that was answered.
	mustReport bool
	// A member of streamsGroup also has these tasks.
	standbys, warmups []int32
}

type ownedPartition struct {
	tenure *tenure
	next   int64 // noOffset: the committed offset is not fetched yet
}

// runGroupMembers runs one member of a group after the other, until ctx ends. Some die without a word.
func (c groupClient) runGroupMembers(ctx context.Context, random *rand.Rand, group string) {
	for ctx.Err() == nil {
		m := &groupMember{groupClient: c, random: random, group: group, isClassic: group == classicGroup || group == mixedGroup && random.IntN(4) == 0, seed: random.IntN(len(c.seeds))}
		for end := time.Now().Add(milliseconds(random, 5000, 30000)); time.Now().Before(end) && backoff.Sleep(ctx, milliseconds(random, 200, 900)); {
			m.step(ctx)
		}
		if m.id != "" && (random.IntN(6) > 0 || c.membersLeave.Load() || ctx.Err() != nil) {
			m.leave()
		}
	}
}

func (m *groupMember) step(ctx context.Context) {
	beat := m.consumerHeartbeat
	if m.isClassic {
		beat = m.classicHeartbeat
	} else if m.group == streamsGroup {
		beat = m.streamsHeartbeat
	}
	switch err := beat(ctx); err {
	case nil:
		if len(m.owned) > 0 {
			m.read(ctx, pick(m.random, slices.Sorted(maps.Keys(m.owned))))
		}
	case kerr.UnknownMemberID, kerr.FencedMemberEpoch, kerr.GroupIDNotFound:
		m.id, m.epoch, m.owned = "", 0, nil
	case kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.MemberIDRequired:
		m.epoch, m.owned = 0, nil
	default:
		m.seed = (m.seed + 1) % len(m.seeds)
	}
}

// own notes the partitions that the member has after the response to a request that was sent at an event.
func (m *groupMember) own(numbers []int32, sent event) {
	owned := map[int32]*ownedPartition{}
	for _, number := range numbers {
		p, name := m.owned[number], groupPartitionName{m.group, number}
		if p == nil {
			p, m.mustReport = &ownedPartition{next: noOffset}, true
			m.count("partitions assigned")
		}
		var wrong *violation
		p.tenure, wrong = m.ledger.confirmOwner(name, p.tenure, m.id, sent)
		m.reportAt(m.seed, name, wrong)
		owned[number] = p
	}
	m.owned, m.mustReport = owned, m.mustReport || len(owned) != len(m.owned)
}

// consumerHeartbeat sends a heartbeat of KIP-848. Like librdkafka, the member reports its partitions only
// when they have changed.
func (m *groupMember) consumerHeartbeat(ctx context.Context) error {
	if m.id == "" {
		m.id = fmt.Sprint("m", m.random.Uint32())
	}
	request, numbers := kmsg.NewPtrConsumerGroupHeartbeatRequest(), slices.Sorted(maps.Keys(m.owned))
	request.Group, request.MemberID, request.MemberEpoch = m.group, m.id, m.epoch
	if m.epoch == 0 {
		request.RebalanceTimeoutMillis, request.SubscribedTopicNames = int32(memberSession.Milliseconds()), []string{CompactedTopic}
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	} else if m.mustReport {
		request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: m.tableID, Partitions: numbers}}
	}
	sent := m.ledger.now()
	response, err := m.send(ctx, m.seed, request)
	if err != nil {
		return err
	}
	a := response.(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(a.ErrorCode); err != nil {
		return err
	}
	if m.epoch, m.mustReport = a.MemberEpoch, false; a.Assignment != nil {
		numbers = nil
		for _, t := range a.Assignment.Topics {
			numbers = append(numbers, t.Partitions...)
		}
	}
	m.own(numbers, sent)
	return nil
}

// classicHeartbeat sends a heartbeat of the classic protocol, or joins the group.
func (m *groupMember) classicHeartbeat(ctx context.Context) error {
	if m.epoch == 0 {
		return m.join(ctx)
	}
	sent := m.ledger.now()
	response, err := m.send(ctx, m.seed, &kmsg.HeartbeatRequest{Group: m.group, MemberID: m.id, Generation: m.epoch})
	if err == nil {
		err = kerr.ErrorForCode(response.(*kmsg.HeartbeatResponse).ErrorCode)
	}
	if err == nil {
		m.own(slices.Sorted(maps.Keys(m.owned)), sent)
	}
	return err
}

// join takes part in a rebalance. As the leader, the member gives each partition to a random member.
func (m *groupMember) join(ctx context.Context) error {
	protocolType, protocol, session := "consumer", "range", int32(memberSession.Milliseconds())
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{CompactedTopic}}
	waiting, cancel := context.WithTimeout(ctx, memberSession+requestTimeout)
	defer cancel()
	response, err := m.seeds[m.seed].Request(waiting, &kmsg.JoinGroupRequest{
		Group: m.group, MemberID: m.id, SessionTimeoutMillis: session, RebalanceTimeoutMillis: session, ProtocolType: protocolType,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: subscription.AppendTo(nil)}},
	})
	if err != nil {
		return err
	}
	joined := response.(*kmsg.JoinGroupResponse)
	if joined.MemberID != "" {
		m.id = joined.MemberID
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	request := &kmsg.SyncGroupRequest{Group: m.group, MemberID: m.id, Generation: joined.Generation, ProtocolType: &protocolType, Protocol: &protocol}
	shares := map[string][]int32{}
	for number := int32(0); number < tablePartitions && len(joined.Members) > 0; number++ {
		id := pick(m.random, joined.Members).MemberID
		shares[id] = append(shares[id], number)
	}
	for _, member := range joined.Members {
		share := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: CompactedTopic, Partitions: shares[member.MemberID]}}}
		request.GroupAssignment = append(request.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: share.AppendTo(nil)})
	}
	sent := m.ledger.now()
	if response, err = m.send(ctx, m.seed, request); err != nil {
		return err
	}
	synced := response.(*kmsg.SyncGroupResponse)
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return err
	}
	var share kmsg.ConsumerMemberAssignment
	_ = share.ReadFrom(synced.MemberAssignment) // it is empty for a member without partitions
	m.epoch = joined.Generation
	for _, t := range share.Topics {
		m.own(t.Partitions, sent)
	}
	return nil
}

// read fetches the next records of a partition from any replica, and commits the offset after them.
func (m *groupMember) read(ctx context.Context, number int32) {
	p := m.owned[number]
	if p.next == noOffset {
		committed, ok := m.fetchAt(ctx, m.seed, m.random.IntN(2) == 0, m.group)[groupPartitionName{m.group, number}]
		if !ok {
			return
		}
		p.next = max(committed, 0)
	}
	fetch, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = number, p.next, 16<<10
	fetch.IsolationLevel, fetch.SessionEpoch = 1, -1
	fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: m.tableID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	bounded, cancel := context.WithTimeout(ctx, time.Second) // heartbeats wait meanwhile
	defer cancel()
	if response, err := pick(m.random, m.seeds).Request(bounded, fetch); err == nil {
		for _, t := range response.(*kmsg.FetchResponse).Topics {
			if v := (&view{end: p.next}); t.Partitions[0].ErrorCode == 0 {
				v.add(&t.Partitions[0])
				p.next = v.end
			}
		}
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation = m.group, m.id, m.epoch
	m.commitAt(ctx, m.seed, request, number, p.next)
}

func (m *groupMember) leave() {
	var request kmsg.Request = &kmsg.ConsumerGroupHeartbeatRequest{Group: m.group, MemberID: m.id, MemberEpoch: -1, RebalanceTimeoutMillis: -1}
	if m.isClassic {
		request = &kmsg.LeaveGroupRequest{Group: m.group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	} else if m.group == streamsGroup {
		request = &kmsg.StreamsGroupHeartbeatRequest{Group: m.group, MemberID: m.id, MemberEpoch: -1, RebalanceTimeoutMillis: -1}
	}
	_, _ = m.send(context.Background(), m.seed, request) // else its session ends
}

// awaitGroupMembers checks after the faults that each partition has an owner who can commit.
func (w *Workload) awaitGroupMembers() {
	w.membersLeave.Store(true) // with the default session, one dead member after the other could have a partition
	since := w.ledger.now()
	if err := retry(2*time.Minute, func(context.Context) error {
		for _, group := range MemberGroups {
			for number := range int32(tablePartitions) {
				if name := (groupPartitionName{group, number}); !w.ledger.hasCommittedSince(name, since) {
					return fmt.Errorf("no member commits %v", name)
				}
			}
		}
		return nil
	}); err != nil {
		w.report(ruleRecovers, "members of groups", "%v", err)
	}
}
