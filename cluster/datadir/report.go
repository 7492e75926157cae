package datadir

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/wire"
)

// Inquire calls the node at an address, and returns the state of the called node, and what that
// node knows of the quorum. The call is made for a stopped node. The other parameters are:
//
//   - self: the data directory of the stopped node, with the generation that its next start will
//     have;
//   - secrets: the secrets that the stopped node knows;
//   - directory: the id of the data directory of the called node.
//
// The call must not make the called node stop. Usually, a node stops when it is called by a node
// that has metadata of a later history.
type Inquire func(ctx context.Context, self *Dir, secrets [][]byte, address string, directory wire.UUID) Finding

// Finding is what is known of a node after an [Inquire].
type Finding struct {
	State PeerState
	// Identified is true if the called node has proved its identity, and HistoryID is known. It may
	// be false although the node has responded (see State).
	Identified bool
	HistoryID  metadata.HistoryID
	// HoldsHistory is true if the node has metadata of the history HistoryID. It is false if the
	// node was only given the name of a recovery to follow, and has fetched no metadata yet.
	HoldsHistory bool
	// Members are the members of the quorum according to the node. They are only known if the node
	// responds and is not in touch with a quorum.
	Members []quorum.Member
}

// inquiryTimeout is how long a recovery waits for the responses of other nodes.
const inquiryTimeout = 3 * time.Second

// RecoveryReport is what an operator needs to know to decide on a recovery.
type RecoveryReport struct {
	Cluster    string
	Broker     wire.BrokerID
	Recovery   string // name of the recovery that this metadata comes from; "": none
	Index      wire.Index
	Term       wire.Term      // of Index
	Written    time.Time      // when the metadata was last written
	Damage     error          // why a part of the metadata could not be read; nil: all was read
	Voter      bool           // this node is a voter
	Others     []RecoveryPeer // the other nodes that this node knows
	Topics     int
	Partitions int
	HasBackup  bool
	IsOld      bool // the next start migrates the metadata
	isCopy     bool // the directory is a copy of that of a running node
}

// RecoveryPeer is another node of the cluster.
type RecoveryPeer struct {
	Broker  wire.BrokerID // NoBroker: a voter that is no broker in the metadata of the stopped node
	Address string
	Voter   bool
	State   PeerState

	directory wire.UUID
	found     Finding
}

// isUp reports whether the node responds, and its metadata is of the same history as that of the
// stopped node. The parameter ours is the history of the stopped node. If a node responds and its
// history is not known, the node counts as up.
func (p *RecoveryPeer) isUp(ours metadata.HistoryID) bool {
	return p.State != PeerSilent && (!p.found.Identified || p.found.HistoryID == ours)
}

// PeerState says how another node responded to a call.
type PeerState int

// The states: the node does not respond, it responds, or it responds and is in touch with a quorum.
const (
	PeerSilent PeerState = iota
	PeerAnswers
	PeerHasQuorum
)

// String describes the state for operators.
func (s PeerState) String() string {
	return map[PeerState]string{PeerSilent: "does not answer", PeerAnswers: "answers", PeerHasQuorum: "is in touch with the quorum"}[s]
}

// Report calls all other nodes that this node knows, and returns what is known of the cluster. The
// error is an [ErrQuorumLives] if a recovery is not needed, or would do harm.
func (r *Recovery) Report(ctx context.Context) (RecoveryReport, error) {
	m := r.stored.State.Image()
	out := RecoveryReport{
		Cluster: r.dir.ClusterID(), Broker: r.dir.Broker, Recovery: m.HistoryID().String(), Index: m.Index(), Term: m.Term(),
		Written: r.stored.Written, Damage: r.stored.Damage, Topics: m.TopicCount(), Partitions: m.PartitionCount(), HasBackup: control.HasBackup(m), IsOld: m.NeedsMigration(),
	}
	votes := map[wire.UUID]bool{}
	for _, s := range r.stored.Members {
		votes[s.ID] = s.Votes
	}
	out.Voter = votes[r.dir.ID]
	// own has this node itself, with its registered address. This node is stopped, so nothing
	// should respond there under its directory id. If a node does respond, this directory is a
	// copy: the other node runs from the original.
	own := []RecoveryPeer{}
	m.Brokers(func(b *metadata.BrokerInfo) bool {
		if b.Directory == r.dir.ID {
			own = append(own, RecoveryPeer{Broker: b.Broker, Address: b.Internal, directory: b.Directory})
		} else {
			out.Others = append(out.Others, RecoveryPeer{Broker: b.Broker, Address: b.Internal, Voter: votes[b.Directory], directory: b.Directory})
		}
		delete(votes, b.Directory)
		return true
	})
	for _, s := range r.stored.Members {
		if s.Votes && votes[s.ID] && s.ID != r.dir.ID {
			out.Others = append(out.Others, RecoveryPeer{Broker: wire.NoBroker, Address: s.Address, Voter: true, directory: s.ID})
		}
	}
	called := append(own, out.Others...)
	if err := r.inquireAll(ctx, called); err != nil {
		return out, err
	}
	out.Others = called[len(own):]
	if err := r.callUnknownVoters(ctx, &out); err != nil {
		return out, err
	}
	for _, p := range called[:len(own)] {
		if p.found.Identified {
			out.isCopy = true
			return out, fmt.Errorf("%w: data directory %s is a copy: broker %d runs from the directory that it was copied from, and listens at %s. Remove the copy", ErrQuorumLives, r.dir.Path, p.Broker, p.Address)
		}
	}
	err := out.checkLost(r.dir.Path, r.dir.ID, m.HistoryID())
	if err != nil && out.Damage != nil {
		err = fmt.Errorf("%w. If it stops because its metadata is corrupt, see 'Corrupt metadata' in 'kraftgo manual repair'", err)
	}
	return out, err
}

// callUnknownVoters calls the voters that the other nodes know and this node does not know. There
// may be such voters if this node was never a member of the quorum, or has an old list of its
// members. If this node has no list at all, callUnknownVoters also sets Voter of the known nodes in
// out.
func (r *Recovery) callUnknownVoters(ctx context.Context, out *RecoveryReport) error {
	known := map[wire.UUID]*RecoveryPeer{r.dir.ID: {}}
	for i := range out.Others {
		known[out.Others[i].directory] = &out.Others[i]
	}
	var more []RecoveryPeer
	for _, p := range out.Others {
		for _, m := range p.found.Members {
			voter, ok := known[m.ID]
			switch {
			case !m.Votes:
			case !ok:
				known[m.ID] = &RecoveryPeer{}
				more = append(more, RecoveryPeer{Broker: wire.NoBroker, Address: m.Address, Voter: true, directory: m.ID})
			case len(r.stored.Members) == 0:
				voter.Voter = true
			}
		}
	}
	err := r.inquireAll(ctx, more)
	out.Others = append(out.Others, more...)
	return err
}

// countVoters returns how many voters the quorum has according to a peer, and how many of them are
// up. The parameter id is the directory id of the stopped node, which counts as up, since it can be
// started. The parameter ours is the history of the stopped node. Both results are 0 if the peer is
// not a voter itself, since it then takes part in no election.
func (o *RecoveryReport) countVoters(peer *RecoveryPeer, id wire.UUID, ours metadata.HistoryID) (voters, live int) {
	peerVotes := false
	for _, m := range peer.found.Members {
		if !m.Votes {
			continue
		}
		voters++
		peerVotes = peerVotes || m.ID == peer.directory
		if m.ID == id || slices.ContainsFunc(o.Others, func(p RecoveryPeer) bool { return p.directory == m.ID && p.isUp(ours) }) {
			live++
		}
	}
	if !peerVotes {
		return 0, 0
	}
	return voters, live
}

// checkLost returns an [ErrQuorumLives] unless the quorum is lost. If it returns this error, the
// quorum must not be re-created from this directory, whose path is dir and whose id is id. The
// parameter ours is the history of the metadata in this directory.
func (o *RecoveryReport) checkLost(dir string, id wire.UUID, ours metadata.HistoryID) error {
	for _, p := range o.Others {
		if p.found.HoldsHistory && p.found.HistoryID.Generation > ours.Generation {
			return fmt.Errorf("%w any more: recovery %s has re-created it. Broker %d at %s belongs to that recovery. Make this node follow the recovery too: kraftgo cluster recover --data %s --follow %s", ErrQuorumLives, p.found.HistoryID, p.Broker, p.Address, escape.Word(dir), escape.Word(p.found.HistoryID.String()))
		}
	}
	voters, live := 0, 0
	if o.Voter {
		voters, live = 1, 1
	}
	for _, p := range o.Others {
		if p.State == PeerHasQuorum {
			return fmt.Errorf("%w: broker %d at %s is in touch with it. Start this node as it is: kraftgo start --data %s", ErrQuorumLives, p.Broker, p.Address, escape.Word(dir))
		}
		// During an election of the quorum's leader, no node is in touch with the quorum, although
		// the quorum is not lost.
		if all, up := o.countVoters(&p, id, ours); p.isUp(ours) && up > all/2 {
			return fmt.Errorf("%w: %d of its %d voters are up once this node is started, according to broker %d at %s. Start this node as it is: kraftgo start --data %s", ErrQuorumLives, up, all, p.Broker, p.Address, escape.Word(dir))
		}
		if p.Voter {
			voters++
			if p.isUp(ours) {
				live++
			}
		}
	}
	switch {
	case o.Voter && voters == 1 && o.Damage != nil: // it may be unable to start, and no other node can replace it
		return nil
	case o.Voter && voters == 1:
		return fmt.Errorf("%w: this node is its only voter, and needs no other. Start it as it is: kraftgo start --data %s", ErrQuorumLives, escape.Word(dir))
	case voters > 0 && live > voters/2:
		return fmt.Errorf("%w: %d of its %d voters are up once this node is started. Start this node as it is: kraftgo start --data %s", ErrQuorumLives, live, voters, escape.Word(dir))
	}
	return nil
}

// inquireAll calls all peers at the same time, and sets their fields State and found. The error
// means that the cluster's secret could not be read.
func (r *Recovery) inquireAll(ctx context.Context, peers []RecoveryPeer) error {
	secrets, err := ReadSecrets(r.dir.Path, nil)
	if err != nil {
		return err
	}
	self := *r.dir
	self.Generation++
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i := range peers {
		p := &peers[i]
		all.Go(func() {
			p.found = r.inquire(ctx, &self, secrets.Known, p.Address, p.directory)
			p.State = p.found.State
		})
	}
	all.Wait()
	return nil
}
