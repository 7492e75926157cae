package consumer

import (
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/classic"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// ProtocolType is the protocol type of consumers in the classic protocol.
const ProtocolType = "consumer"

// Join handles the JoinGroup request of a classic member. It has no leader, and waits for nobody.
// The field Memory of j is set to nil if the group keeps it.
func (g *Group) Join(s *Step, j *classic.Join) (message.JoinGroupResponse, wire.ErrorCode) {
	id := cmp.Or(j.Member, j.NewID)
	if code := g.checkJoin(s, j); code != wire.ErrNone {
		return message.JoinGroupResponse{MemberID: j.Member}, code
	}
	if j.Member == "" && j.Instance == nil && j.RequireMemberID {
		return message.JoinGroupResponse{MemberID: id}, wire.ErrMemberIDRequired
	}
	subscription, _, err := record.DecodeSubscription(j.Protocols[0].Metadata)
	if err != nil {
		return message.JoinGroupResponse{MemberID: j.Member}, wire.ErrInconsistentGroupProtocol
	}
	m := g.members[id]
	if j.Instance != nil && j.Member == "" {
		if m = g.static[*j.Instance]; m != nil {
			g.rename(m, id)
		}
	}
	if m == nil {
		m = g.addNew(id)
	}
	m.setMemory(j.Memory)
	j.Memory = nil
	hasNewTopics := g.describe(m, classicDescription(classic.MemberInfo{
		Instance: j.Instance, ClientID: j.ClientID, ClientHost: j.ClientHost, Session: j.Session, Rebalance: j.Rebalance, Protocols: j.Protocols,
	}, &subscription))
	g.updateTarget(s)
	g.reconcile(s, m, ownedBy(&subscription, s.Topics), hasNewTopics)
	g.renewSession(s, m)
	m.deadline = never
	g.startDeadline(s, m) // for its SyncGroup request
	return message.JoinGroupResponse{MemberID: id, GenerationID: m.epoch, ProtocolType: new(ProtocolType), ProtocolName: &j.Protocols[0].Name}, wire.ErrNone
}

// checkJoin returns why a JoinGroup request is refused, or ErrNone.
func (g *Group) checkJoin(s *Step, j *classic.Join) wire.ErrorCode {
	if refusal := g.checkRoom(s, j.Member, j.Instance); refusal != nil {
		return refusal.Code
	}
	isCommon := func(p message.JoinGroupRequestProtocol) bool { return g.protocols[p.Name] == g.classicMembers }
	if j.ProtocolType != ProtocolType || !slices.ContainsFunc(j.Protocols, isCommon) {
		return wire.ErrInconsistentGroupProtocol
	}
	if j.Instance != nil && j.Member != "" {
		if _, refusal := g.findMember(j.Member, j.Instance); refusal != nil {
			return refusal.Code
		}
	}
	return wire.ErrNone
}

// classicDescription returns the description of a classic member.
func classicDescription(m classic.MemberInfo, subscription *record.ConsumerProtocolSubscription) record.ConsumerGroupMemberMetadataValue {
	c := &record.ConsumerGroupMemberMetadataValueClassicMemberMetadata{SessionTimeoutMs: int32(m.Session / time.Millisecond)}
	for _, p := range m.Protocols {
		if !slices.ContainsFunc(c.SupportedProtocols, func(has record.ConsumerGroupMemberMetadataValueSupportedProtocol) bool { return has.Name == p.Name }) {
			c.SupportedProtocols = append(c.SupportedProtocols, record.ConsumerGroupMemberMetadataValueSupportedProtocol(p))
		}
	}
	d := record.ConsumerGroupMemberMetadataValue{
		InstanceID: m.Instance, ClientID: m.ClientID, ClientHost: m.ClientHost, SubscribedTopicNames: sortedOnce(subscription.Topics),
		RebalanceTimeoutMs: int32(m.Rebalance / time.Millisecond), ClassicMemberMetadata: c,
	}
	if textOf(subscription.RackID) != "" {
		d.RackID = subscription.RackID
	}
	return d
}

// ownedBy returns the partitions that a classic member reports as its own. It is not nil.
func ownedBy(subscription *record.ConsumerProtocolSubscription, topics Topics) []partition {
	owned := []partition{}
	for _, t := range subscription.OwnedPartitions {
		owned = appendPartitions(owned, topics, t.Topic, t.Partitions)
	}
	return owned
}

// appendPartitions appends those partitions of a topic that exist.
func appendPartitions(list []partition, topics Topics, name string, numbers []wire.Partition) []partition {
	t, _ := topics.Topic(name)
	for _, p := range numbers {
		if p >= 0 && int(p) < t.Partitions {
			list = append(list, partition{Topic: t.ID, Partition: p})
		}
	}
	return list
}

// findClassic returns the classic member that has sent a request in its present generation.
func (g *Group) findClassic(id string, instance *string, generation int32) (*member, wire.ErrorCode) {
	switch m, refusal := g.findMember(id, instance); {
	case refusal != nil:
		return nil, refusal.Code
	case !m.isClassic():
		return nil, wire.ErrUnknownMemberID
	case generation != m.epoch:
		return nil, wire.ErrIllegalGeneration
	default:
		return m, wire.ErrNone
	}
}

// Sync handles the SyncGroup request of a classic member.
func (g *Group) Sync(s *Step, y *classic.Sync) message.SyncGroupResponse {
	m, code := g.findClassic(y.Member, y.Instance, y.Generation)
	if code != wire.ErrNone {
		return message.SyncGroupResponse{ErrorCode: code}
	}
	switch first := m.description.ClassicMemberMetadata.SupportedProtocols[0]; {
	case y.ProtocolType != nil && *y.ProtocolType != ProtocolType, y.Protocol != nil && *y.Protocol != first.Name:
		return message.SyncGroupResponse{ErrorCode: wire.ErrInconsistentGroupProtocol}
	case g.targetEpoch > m.epoch && m.state != unrevoked: // one that must give up partitions learns here which
		g.startDeadline(s, m)
		return message.SyncGroupResponse{ErrorCode: wire.ErrRebalanceInProgress}
	}
	g.renewSession(s, m)
	m.deadline = never
	return message.SyncGroupResponse{ProtocolType: y.ProtocolType, ProtocolName: y.Protocol, Assignment: encodeAssignment(m.assigned.sorted(), s.Topics, m.protocolVersion())}
}

// protocolVersion returns the version in which a classic member has encoded its subscription.
func (m *member) protocolVersion() int16 {
	_, version, _ := record.DecodeSubscription(m.description.ClassicMemberMetadata.SupportedProtocols[0].Metadata) // it was checked
	_, highest := (*record.ConsumerProtocolAssignment)(nil).Versions()
	return min(version, highest)
}

func encodeAssignment(sorted []partition, topics Topics, version int16) []byte {
	var a record.ConsumerProtocolAssignment
	for topic, numbers := range byTopic(sorted) {
		if name := topics.Name(topic); name != "" {
			a.AssignedPartitions = append(a.AssignedPartitions, record.ConsumerProtocolAssignmentAssignedPartition{Topic: name, Partitions: numbers})
		}
	}
	return record.Append(nil, &a, version)
}

// ClassicHeartbeat handles the Heartbeat request of a classic member. REBALANCE_IN_PROGRESS makes it
// join again, which is how it takes its next step.
func (g *Group) ClassicHeartbeat(s *Step, id string, instance *string, generation int32) wire.ErrorCode {
	m, code := g.findClassic(id, instance, generation)
	if code != wire.ErrNone {
		return code
	}
	g.renewSession(s, m)
	isHeldByOther := func(p partition) bool { return g.owners[p] != nil && g.owners[p] != m }
	if m.epoch < g.epoch || m.state == unrevoked || m.state == unreleased && !slices.ContainsFunc(m.target, isHeldByOther) {
		g.startDeadline(s, m)
		return wire.ErrRebalanceInProgress
	}
	return wire.ErrNone
}

// Leave removes a member of either protocol for a LeaveGroup request. A static member may be named
// by its instance alone.
func (g *Group) Leave(id string, instance *string) wire.ErrorCode {
	if id == "" && instance != nil && g.static[*instance] != nil {
		id = g.static[*instance].id
	}
	m, refusal := g.findMember(id, instance)
	if refusal != nil {
		return refusal.Code
	}
	g.remove(m)
	return wire.ErrNone
}
