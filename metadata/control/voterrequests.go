package control

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
)

// VoterKey names a voter in a request (KIP-853).
type VoterKey struct {
	Broker    wire.BrokerID
	Directory wire.UUID
}

func (k VoterKey) String() string {
	return fmt.Sprintf("ReplicaKey(id=%d, directoryId=%s)", k.Broker, k.Directory)
}

func (k VoterKey) valid() bool { return k.Broker >= 0 && !k.Directory.IsZero() }

// checkCluster refuses a request with the id of another cluster.
func checkCluster(m *metadata.Image, cluster *string) *Refusal {
	if cluster != nil && *cluster != m.ClusterID() {
		return refuse(wire.ErrInconsistentClusterID, "The given id %q doesn't match the cluster id %q", *cluster, m.ClusterID())
	}
	return nil
}

// votersText returns the list of voters as Kafka prints it.
func (q *quorumState) votersText() string {
	var out []string
	for _, s := range q.voters {
		out = append(out, VoterKey{q.brokerOf(s), s.Directory}.String())
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// RefuseAddVoter returns the refusal of a request to add a voter. The cluster chooses its voters
// from all brokers by itself, so such a request is always refused. If the broker is a voter
// already, the refusal has Kafka's error code and text. If the broker could become a voter, the
// refusal says when this can happen.
func RefuseAddVoter(m *metadata.Image, v QuorumView, cluster *string, key VoterKey) *Refusal {
	if refusal := checkCluster(m, cluster); refusal != nil {
		return refusal
	}
	if !key.valid() {
		return refuse(wire.ErrInvalidRequest, "Add voter request didn't include a valid voter")
	}
	q := newQuorumState(v)
	if slices.ContainsFunc(q.voters, func(s QuorumMember) bool { return q.brokerOf(s) == key.Broker || s.Directory == key.Directory }) {
		return refuse(wire.ErrDuplicateVoter, "The voter id for %s is already part of the set of voters %s.", key, q.votersText())
	}
	b := m.Broker(key.Broker)
	switch {
	case b == nil:
		return refuse(wire.ErrInvalidRequest, "Broker %d is not registered: it joins with 'kraftgo join', and can get a vote when fewer brokers vote than should.", key.Broker)
	case b.Directory != key.Directory:
		return refuse(wire.ErrInvalidRequest, "Broker %d has directory %s, the request names %s.", key.Broker, b.Directory, key.Directory)
	}
	return refuse(wire.ErrInvalidRequest, "The cluster chooses its voters by itself. %d of its %s %s now, and %d should (cluster.voters). Broker %d can get a vote when fewer brokers vote than should. To bring this about, cordon a broker that votes, and remove its vote.",
		len(q.voters), plural.Count(len(q.Nodes), "broker"), plural.Pick(len(q.voters), "votes", "vote"), q.wantedVoters(), key.Broker)
}

// CheckUnregister refuses the removal of a live voter if the other live voters are no majority of
// all voters. The removed broker stops as soon as it knows of its removal, but its vote may be
// taken away only later. Until then, the quorum still counts it as a voter. So the other live
// voters must be a majority of all voters, including the removed one.
func CheckUnregister(v QuorumView, id wire.BrokerID) *Refusal {
	q := newQuorumState(v)
	i := slices.IndexFunc(q.voters, func(s QuorumMember) bool { return q.brokerOf(s) == id })
	if i < 0 || !q.alive(q.voters[i]) || q.liveVoters()-1 > len(q.voters)/2 {
		return nil
	}
	return refuse(wire.ErrInvalidRequest, "Broker %d votes in the metadata quorum, and of its %s %d %s alive: without broker %d, the quorum could decide nothing any more. First start the brokers that are down, or add brokers with 'kraftgo join': as soon as three brokers are alive, three of them vote, unless cluster.voters is 1.",
		id, plural.Count(len(q.voters), "voter"), q.liveVoters(), plural.Pick(q.liveVoters(), "is", "are"), id)
}

// PlanRemoveVoter plans that a voter loses its vote at once, by request. Later steps give a vote to
// another broker. The voter must be dead or cordoned, since otherwise it would get its vote back.
// If the voter is the raft leader, the step is a handover of the leadership. The request must then
// be repeated, and the next raft leader removes the vote.
func PlanRemoveVoter(m *metadata.Image, v QuorumView, cluster *string, key VoterKey) (*QuorumStep, *Refusal) {
	if refusal := checkCluster(m, cluster); refusal != nil {
		return nil, refusal
	}
	if !key.valid() {
		return nil, refuse(wire.ErrInvalidRequest, "Remove voter request didn't include a valid voter")
	}
	q := newQuorumState(v)
	i := slices.IndexFunc(q.voters, func(s QuorumMember) bool { return s.Directory == key.Directory && q.brokerOf(s) == key.Broker })
	if i < 0 || len(q.voters) == 1 {
		return nil, refuse(wire.ErrVoterNotFound, "Cannot remove voter %s from the set of voters %s", key, q.votersText())
	}
	s := q.voters[i]
	switch {
	case q.alive(s) && !q.Conditions[key.Broker].Has(condition.Cordoned):
		return nil, refuse(wire.ErrInvalidRequest, "Broker %d is alive, and the cluster, which chooses its voters by itself, would give it its vote back. Cordon it first ('kraftgo node cordon %d'), or stop it.", key.Broker, key.Broker)
	case !q.canSpare(s):
		return nil, refuse(wire.ErrInvalidRequest, "Without broker %d there would be no majority of live voters left: %d of %d %s alive. Start the dead voters first.",
			key.Broker, q.liveVoters(), len(q.voters), plural.Pick(q.liveVoters(), "is", "are"))
	}
	if s.Directory == q.Self {
		step := q.stepDown(q.voters, fmt.Sprintf("an operator takes the vote of broker %d, which leads the quorum", key.Broker))
		if step == nil {
			return nil, refuse(wire.ErrInvalidRequest, "Broker %d leads the metadata quorum, and no other voter responds, so none can take over. Try again when another voter responds.", key.Broker)
		}
		return step, nil
	}
	return &QuorumStep{RemoveMember, s.Directory, s.Address, "an operator asked for it"}, nil
}
