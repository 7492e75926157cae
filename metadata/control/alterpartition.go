package control

import (
	"slices"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// AlterISR is the request of a partition leader to change the ISR.
type AlterISR struct {
	Topic          wire.TopicID        `json:"Topic"`
	Partition      wire.Partition      `json:"Partition"`
	LeaderEpoch    wire.LeaderEpoch    `json:"LeaderEpoch"`
	PartitionEpoch wire.PartitionEpoch `json:"PartitionEpoch"`
	ISR            []ISRMember         `json:"ISR"`
	// Synced says that all members of this ISR have synced the acknowledged records, and that the
	// leader acknowledges only synced records.
	Synced bool `json:"Synced"`
	// TransferTo confirms the pending transfer to this broker: it has all acknowledged records.
	TransferTo *wire.BrokerID `json:"TransferTo,omitempty"`
}

// ISRMember is a member of the ISR, with the broker epoch that the leader knows. -1: the leader
// knows none.
type ISRMember struct {
	Broker wire.BrokerID    `json:"Broker"`
	Epoch  wire.BrokerEpoch `json:"Epoch"`
}

// AlteredISR is the result of an [AlterISR], and the state of the partition after it. Code
// NEW_LEADER_ELECTED means that the change took effect, and that another broker leads now. This
// happens when the change completes a reassignment that removes the leader, or when the leader is
// shutting down and another broker has joined the ISR, or when the change confirms a transfer.
type AlteredISR struct {
	Code           wire.ErrorCode      `json:"Code"`
	Leader         wire.BrokerID       `json:"Leader"`
	LeaderEpoch    wire.LeaderEpoch    `json:"LeaderEpoch"`
	ISR            []wire.BrokerID     `json:"ISR"`
	PartitionEpoch wire.PartitionEpoch `json:"PartitionEpoch"`
}

// AlterPartition plans changes of ISRs that a partition leader requests. The parameters broker and
// epoch are the id and the broker epoch of that leader. Each change is accepted or refused
// independently of the others (KIP-497, KIP-841, KIP-903). The returned Refusal is for the whole
// request: the broker is not registered, or has another broker epoch.
//
// A request for the present ISR succeeds. Every accepted request, also this one, confirms that all
// members of the requested ISR have all committed records. If this ISR is large enough for the high
// watermark to move, LastKnownELR is cleared. The replicas in LastKnownELR may lack committed
// records. They are not needed as leaders any more, since all members of the ISR have these
// records.
//
// If a change is refused since one of the brokers is not allowed to join the ISR now, the partition
// epoch rises, so that the refusal is final. After the refusal, the leader moves the high watermark
// without waiting for this broker. But a delayed copy of the request might arrive at a time when
// the broker is allowed to join again. If the copy were accepted, a member of the ISR could lack
// committed records. The controller refuses the copy, since the copy has the old partition epoch.
func AlterPartition(m *metadata.Image, broker wire.BrokerID, epoch wire.BrokerEpoch, list []AlterISR) ([]metadata.Record, []AlteredISR, *Refusal) {
	if refusal := checkEpoch(m, broker, epoch); refusal != nil {
		return nil, nil, refusal
	}
	var records []metadata.Record
	results := make([]AlteredISR, len(list))
	e := newElectionRules(m)
	seen := make(map[wire.TopicIDPartition]bool, len(list))
	for i, q := range list {
		id := wire.TopicIDPartition{Topic: q.Topic, Partition: q.Partition}
		t := m.TopicByID(q.Topic)
		results[i] = AlteredISR{Code: checkAlterISR(m, broker, t, q), Leader: wire.NoBroker}
		if t == nil || q.Partition < 0 || int(q.Partition) >= len(t.Partitions) {
			continue
		}
		p := t.Partitions[q.Partition]
		if results[i].Code == wire.ErrNone && seen[id] {
			results[i].Code = wire.ErrInvalidRequest // an earlier change in this request may have changed the partition epoch
		}
		if results[i].Code == wire.ErrNone {
			seen[id] = true
			want := unchanged(&p)
			want.requestedByLeader, want.synced = true, q.Synced
			if isr := brokersOf(q.ISR); !sameMembers(isr, p.ISR) {
				want.isr = isr
			}
			if q.TransferTo != nil && p.Transfer == metadata.TransferTo(*q.TransferTo) {
				want.confirmed = p.Transfer
			}
			if c := e.planChange(t, q.Partition, want); c != nil {
				records = append(records, c)
				p.ISR, p.Leader = c.ISR, c.Leader
				p.Epoch++
				if c.BumpLeaderEpoch {
					p.LeaderEpoch++
				}
			}
			if p.Leader != broker {
				results[i].Code = wire.ErrNewLeaderElected
			}
		} else if results[i].Code == wire.ErrIneligibleReplica && !seen[id] {
			seen[id] = true
			records = append(records, restate(t, q.Partition))
			p.Epoch++
		}
		a := &results[i]
		a.Leader, a.LeaderEpoch, a.ISR, a.PartitionEpoch = p.Leader, p.LeaderEpoch, p.ISR, p.Epoch
	}
	return records, results, nil
}

// checkAlterISR returns the error code of a requested change; ErrNone: it is accepted. It follows
// Kafka's ReplicationControlManager.validateAlterPartitionData. The parameter t is nil if the topic
// does not exist.
func checkAlterISR(m *metadata.Image, broker wire.BrokerID, t *metadata.Topic, q AlterISR) wire.ErrorCode {
	if t == nil {
		return wire.ErrUnknownTopicID
	}
	if q.Partition < 0 || int(q.Partition) >= len(t.Partitions) {
		return wire.ErrUnknownTopicOrPartition
	}
	p := &t.Partitions[q.Partition]
	isr := brokersOf(q.ISR)
	switch {
	case q.LeaderEpoch > p.LeaderEpoch, q.PartitionEpoch > p.Epoch:
		return wire.ErrNotController // the partition leader has seen newer metadata than this node
	case q.LeaderEpoch < p.LeaderEpoch:
		return wire.ErrFencedLeaderEpoch
	case broker != p.Leader:
		return wire.ErrInvalidRequest
	case q.PartitionEpoch < p.Epoch:
		return wire.ErrInvalidUpdateVersion
	case len(union(nil, isr)) != len(isr), len(without(isr, p.Replicas)) > 0, !slices.Contains(isr, p.Leader):
		return wire.ErrInvalidRequest
	}
	for _, member := range q.ISR {
		b := m.Broker(member.Broker)
		switch {
		case b == nil, b.Fenced, member.Epoch != -1 && member.Epoch != b.Epoch:
			return wire.ErrIneligibleReplica
		case b.ShuttingDown && !slices.Contains(p.ISR, member.Broker):
			// A leader that is shutting down stays in the ISR as long as no other broker can lead,
			// and may still remove other members. So a broker that is shutting down is refused only
			// as a new member.
			return wire.ErrIneligibleReplica
		}
	}
	return wire.ErrNone
}

func brokersOf(members []ISRMember) []wire.BrokerID {
	out := make([]wire.BrokerID, len(members))
	for i, m := range members {
		out[i] = m.Broker
	}
	return out
}
