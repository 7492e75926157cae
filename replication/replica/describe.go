package replica

import (
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/wire"
)

// Description is the state of one replica on this broker, for operators and for tests of whole
// brokers. In JSON, the field for ProposedISR is named asked, and the field for Retired is named
// gone.
type Description struct {
	Topic         string            `json:"topic"`
	Partition     wire.Partition    `json:"partition"`
	Role          string            `json:"role"` // "leader", "follower" or "none"
	Leader        wire.BrokerID     `json:"leader"`
	LeaderEpoch   wire.LeaderEpoch  `json:"leader_epoch"` // with the role "none": the latest epoch in the log
	Start         wire.Offset       `json:"start"`
	LocalStart    wire.Offset       `json:"local_start,omitempty"` // only if the log has a tier
	HighWatermark wire.Offset       `json:"high_watermark"`
	Durable       wire.Offset       `json:"durable"`
	End           wire.Offset       `json:"end"`
	EpochStart    wire.Offset       `json:"epoch_start"`         // only of a leader
	Validated     bool              `json:"validated"`           // only of a follower
	InSync        []wire.BrokerID   `json:"in_sync,omitempty"`   // only of a leader
	ProposedISR   []wire.BrokerID   `json:"asked,omitempty"`     // only of a leader: proposed, and perhaps in force
	Followers     []FollowerDetails `json:"followers,omitempty"` // only of a leader, sorted by broker
	Suspect       string            `json:"suspect,omitempty"`   // why the log is suspect; "": it is not
	Retired       wire.ErrorCode    `json:"gone,omitempty"`      // if not 0, the replica refuses all requests with this code
	Waiting       int               `json:"waiting"`             // number of waiting produce requests
}

// FollowerDetails is what a leader knows of a follower.
type FollowerDetails struct {
	Broker  wire.BrokerID `json:"broker"`
	End     wire.Offset   `json:"end"`
	Durable wire.Offset   `json:"durable"`
	Fetched bool          `json:"fetched"`
	BehindS float64       `json:"behind_s"` // seconds since the follower last had all records of the leader
}

// Describe returns the state of all replicas, sorted by topic and partition.
func (m *Manager) Describe() []Description {
	all := m.All()
	out := make([]Description, 0, len(all))
	for _, p := range all {
		out = append(out, p.Describe())
	}
	slices.SortFunc(out, func(a, b Description) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition) - int(b.Partition)
	})
	return out
}

// Describe returns the state of the replica.
func (p *Partition) Describe() Description {
	d := Description{
		Topic: p.Name.Topic, Partition: p.Name.Partition, Role: "none", Leader: wire.NoBroker, LeaderEpoch: p.log.LatestEpoch(),
		Start: p.log.Start(), HighWatermark: p.HighWatermark(), Durable: p.log.Durable(), End: p.log.End(), Suspect: p.log.Suspect(),
	}
	if t := p.log.Tiers().Remote(); t != nil {
		d.LocalStart = t.End
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	d.Retired, d.Waiting = p.mu.retired, len(p.mu.outcomeWaits)
	switch {
	case p.mu.leader != nil:
		l := p.mu.leader
		d.Role, d.Leader, d.LeaderEpoch, d.EpochStart = "leader", p.env.Broker, l.Epoch(), l.EpochStart()
		d.InSync, d.ProposedISR = l.Assigned().InSync, l.ProposedISR()
		p.countAllSkipsLocked(p.mu.parkedFollowers)
		for _, f := range l.Followers() {
			d.Followers = append(d.Followers, describeFollower(f, p))
		}
	case p.mu.follower != nil:
		d.Role, d.Leader, d.LeaderEpoch, d.Validated = "follower", p.mu.leaderID, p.mu.follower.Epoch(), p.mu.follower.Validated()
	}
	return d
}

func describeFollower(f replication.FollowerStatus, p *Partition) FollowerDetails {
	return FollowerDetails{Broker: f.Broker, End: f.Marks.End, Durable: f.Marks.Durable, Fetched: f.Fetched, BehindS: (p.env.Now() - f.LastCaughtUp).Seconds()}
}
