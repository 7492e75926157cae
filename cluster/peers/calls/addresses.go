package calls

import (
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// Addresses knows where the other nodes of the cluster are reached. It may be used before this node
// has reached any of them.
type Addresses struct {
	Self    wire.UUID              // the directory of this node
	Image   func() *metadata.Image // the newest metadata
	Members func() []gossip.Member // the nodes that gossip knows now; none before gossip has started
	Seeds   []gossip.Member        // the nodes that the seeds knew when this node started
}

// Resolve returns the address of the internal listener of the node that runs from a directory. The
// result ok is false if the address is not known.
func (a *Addresses) Resolve(directory wire.UUID) (address string, ok bool) {
	for _, m := range a.Members() {
		if m.Directory == directory && m.Internal != "" {
			return m.Internal, true
		}
	}
	if b := a.Image().BrokerByDirectory(directory); b != nil && b.Internal != "" {
		return b.Internal, true
	}
	return "", false
}

// targets returns all other nodes that are known, in the order in which the search for the
// controller should call them: the leader and the voters first. The parameter quorumMembers has the
// members of the quorum that raft knows.
func (a *Addresses) targets(quorumMembers []quorum.Member) []Target {
	seen := map[Target]bool{}
	var out []Target
	add := func(id wire.UUID, address string) {
		t := Target{id, address}
		if address != "" && id != a.Self && !seen[t] {
			seen[t] = true
			out = append(out, t)
		}
	}
	members := a.Members()
	for _, m := range members {
		if m.Leading {
			add(m.Directory, m.Internal)
		}
	}
	for _, m := range members {
		if m.Voter {
			add(m.Directory, m.Internal)
		}
	}
	for _, m := range quorumMembers {
		add(m.ID, m.Address)
	}
	for _, m := range members {
		add(m.Directory, m.Internal)
	}
	a.Image().Brokers(func(b *metadata.BrokerInfo) bool {
		add(b.Directory, b.Internal)
		return true
	})
	for _, m := range a.Seeds {
		add(m.Directory, m.Internal)
	}
	return out
}
