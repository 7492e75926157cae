package api

import (
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The controller chooses the voters of the metadata quorum. So a request to add a voter is always
// refused, with the reason. A request to remove a voter is served only if that broker is dead or
// cordoned, since otherwise the controller would give the vote back.

// removeVoterTimeout limits the removal of a voter. The request has no field for a timeout.
const removeVoterTimeout = 10 * time.Second

// voterRefusal returns the refusal that a client gets for err. If err is a refusal, it is returned
// as it is, and otherwise refusalOf converts it.
func voterRefusal(err error) *control.Refusal {
	var refusal *control.Refusal
	if errors.As(err, &refusal) {
		return refusal
	}
	return refusalOf(err)
}

var addRaftVoterHandler = handle(message.KeyAddRaftVoter, func(b *Broker, r *listen.Request, m *message.AddRaftVoterRequest) message.Response {
	refusal := voterRefusal(b.Supervisor.RefuseAddVoter(m.ClusterID, control.VoterKey{Broker: m.VoterID, Directory: m.VoterDirectoryID}))
	return &message.AddRaftVoterResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
})

var removeRaftVoterHandler = handle(message.KeyRemoveRaftVoter, func(b *Broker, r *listen.Request, m *message.RemoveRaftVoterRequest) message.Response {
	r.BeginWait()
	ctx, cancel := b.waitContext(r, removeVoterTimeout)
	defer cancel()
	err := b.Supervisor.RemoveVoter(ctx, m.ClusterID, control.VoterKey{Broker: m.VoterID, Directory: m.VoterDirectoryID})
	// RemoveVoter returns ErrNotLeader if this node is not the leader. It does so too if this node
	// is the voter to remove: this node has then handed over the leadership, and the next leader
	// can remove this node.
	if errors.Is(err, quorum.ErrNotLeader) {
		if r.IsRelayed() {
			r.HandBack(err)
			return nil
		}
		if b.relayWithNewID(r) {
			return nil
		}
	}
	if err != nil {
		refusal := voterRefusal(err)
		return &message.RemoveRaftVoterResponse{ErrorCode: refusal.Code, ErrorMessage: textOrNil(refusal.Message)}
	}
	return &message.RemoveRaftVoterResponse{ErrorCode: wire.ErrNone}
})
