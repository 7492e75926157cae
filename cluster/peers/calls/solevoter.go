package calls

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/peers/gossip"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// ForkDetector checks whether the cluster has gone on without this node. Only a node that is the
// only voter of its quorum needs this check. If the cluster has gone on, the node must stop, since
// its data directory is a copy, or an old one that was restored.
//
// Such a node must find this out itself. It elects itself and registers with itself, so no other
// node gets a registration that it could refuse.
type ForkDetector struct {
	Dir        *datadir.Dir
	Address    string      // where other nodes reach this one
	Connection rpc.Options // for the connections to other nodes
	Client     *Client
	Quorum     VoterQuorum
}

// VoterQuorum is what a [ForkDetector] needs of this node's [quorum.Quorum].
type VoterQuorum interface {
	IsSoleVoter() bool       // this node is the only voter
	HasGotVotes() bool       // another voter has voted for this process
	IndexAtOpen() wire.Index // where the raft log ended when it was opened
	LastIndex() wire.Index   // where it ends now
	LeaderTerm() wire.Term
	WaitUntilLeader(ctx context.Context) error
}

// checkTimeout is how long a check waits for the responses of other nodes. A stopped node does not
// cost this time if its machine still runs, since the machine refuses the connection within a
// millisecond.
const checkTimeout = time.Second

// startCheckTimeout replaces checkTimeout at the start. A later check is repeated, but after this one
// the node serves clients, so a node that is only busy must have time to object.
const startCheckTimeout = 5 * time.Second

var errOtherQuorum = errors.New("belongs to another quorum")

// formerLeaderTime is for how long a node may still name the leader before this one. That leader
// notices its end within maxLeaderSilence, and the node's trust in it lasts as long again.
const formerLeaderTime = 2 * maxLeaderSilence

// requestQuorumView returns what a node knows of the quorum.
func requestQuorumView(ctx context.Context, c *rpc.Client) (view quorumView, err error) {
	response, err := c.Call(ctx, callQuorum, []byte("{}"))
	if err == nil {
		err = json.Unmarshal(response, &view)
	}
	return view, err
}

// Check returns an error if this node is the only voter, and another node shows that the cluster
// has gone on without it. The other node shows this in one of these ways:
//
//   - it follows another leader;
//   - it has newer metadata than the log of this node;
//   - it refuses this node, for example because it knows a higher generation of this directory,
//     which is a number that rises with every start;
//   - it runs from the same directory.
//
// The node calls Check before it serves clients. If another node does not respond, Check does not
// return an error for that, since this node may be the only one that is left.
func (s *ForkDetector) Check(ctx context.Context) error {
	if !s.Quorum.IsSoleVoter() {
		return nil
	}
	// When there is a leader, the metadata is complete, and names the other nodes.
	if err := s.Quorum.WaitUntilLeader(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	others, formerAddresses := s.Client.targets(), s.formerAddresses()
	errs := make([]error, len(others)+len(formerAddresses))
	var all sync.WaitGroup
	for i, t := range others {
		all.Go(func() { _, errs[i] = s.checkOther(ctx, t, s.Quorum.IndexAtOpen) })
	}
	for i, address := range formerAddresses {
		all.Go(func() {
			if s.findCopy(ctx, address) != nil {
				errs[len(others)+i] = copyError(address)
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return s.forkError(err)
		}
	}
	return nil
}

// formerAddresses returns the addresses that the metadata and the seeds have for the node of this
// directory, without its present address.
func (s *ForkDetector) formerAddresses() (out []string) {
	if b := s.Client.opts.Metadata.Image().BrokerByDirectory(s.Dir.ID); b != nil && b.Internal != s.Address {
		out = append(out, b.Internal)
	}
	for _, m := range s.Client.opts.Addresses.Seeds {
		if m.Directory == s.Dir.ID && m.Internal != s.Address {
			out = append(out, m.Internal)
		}
	}
	return out
}

// forkError returns the error with which this node must stop. The parameter reason says what shows
// that the cluster has gone on.
func (s *ForkDetector) forkError(reason error) error {
	return fmt.Errorf("data directory %s is a copy, or an old one that was restored, and the cluster has gone on without it: %w. On its own, this node would fork the cluster. "+
		"Remove the directory, and join with a new one. If the cluster that has gone on has lost its voters for good, run 'kraftgo cluster recover' on the stopped broker with the newest metadata", s.Dir.Path, reason)
}

// checkOther calls another node. It returns an error if that node shows that the cluster has gone
// on without this one. responded is false if the node did not respond.
//
// The parameter lastIndex returns the last index of this node's raft log. It is called after the
// response, since this node may have sent its newest metadata to the other one meanwhile.
func (s *ForkDetector) checkOther(ctx context.Context, t Target, lastIndex func() wire.Index) (responded bool, err error) {
	c := rpc.NewClient(s.Connection, t.Address, t.Directory)
	defer c.Close()
	view, err := requestQuorumView(ctx, c)
	switch {
	case errors.Is(err, rpc.ErrRefused): // for example because it knows a higher generation of this directory
		return true, err
	case err != nil:
		return false, nil
	case view.Index > lastIndex():
		return true, fmt.Errorf("the node at %s has metadata up to index %d, and the metadata of this node ends at %d", t.Address, view.Index, lastIndex())
	case !view.Leader.IsZero() && view.Leader != s.Dir.ID:
		return true, fmt.Errorf("the node at %s %w, whose leader is the node of directory %s", t.Address, errOtherQuorum, view.Leader)
	}
	return true, nil
}

// findCopy returns the other process that runs from this directory, or from a copy of it, and
// listens at an address; nil: there is none.
func (s *ForkDetector) findCopy(ctx context.Context, address string) (found *rpc.Identity) {
	o := s.Connection
	// o.Check accepts every node, since only the node's identity is needed.
	o.Check = func(peer rpc.Identity) error {
		if peer.Nonce != s.Dir.Nonce && peer.HistoryID == s.Dir.HistoryID {
			found = &peer
		}
		return nil
	}
	if c, err := rpc.Dial(ctx, o, address, rpc.KindRPC, s.Dir.ID); err == nil {
		_ = c.Close() // the identity is known
	}
	return found
}

// copyError returns the error for another process that runs from this directory.
func copyError(address string) error {
	return fmt.Errorf("a node runs from the same directory, or a copy of it, at %s", address)
}

// Gossip is what a [ForkDetector] needs of this node's [gossip.Gossip].
type Gossip interface {
	Members() []gossip.Member
	// OtherIncarnations returns the members that have the directory id of this node, and are not
	// this process.
	OtherIncarnations() []gossip.Member
}

// Watch checks the nodes that gossip finds, as long as this node is the only voter. This is needed
// in addition to Check: when the node starts and calls Check, it possibly knows no other node yet,
// or cannot reach any. Watch returns an error if this node must stop, and nil when ctx ends. When
// the members of gossip change, the channel in the parameter changed gets a token.
func (s *ForkDetector) Watch(ctx context.Context, g Gossip, changed <-chan struct{}) error {
	checked := map[uint64]bool{} // nodes that have responded, by the nonce of their process
	for {
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
		err := s.checkMembers(ctx, g, checked)
		// This node may have been elected a moment ago, and have removed a member that has not heard of either.
		if errors.Is(err, errOtherQuorum) && s.Quorum.HasGotVotes() {
			if !backoff.Sleep(ctx, formerLeaderTime) {
				return nil
			}
			err = s.checkMembers(ctx, g, checked)
		}
		if err != nil {
			return s.forkError(err)
		}
	}
}

// checkMembers checks the members that have not responded to a check yet, and looks for copies of
// this directory. It returns an error if this node must stop.
func (s *ForkDetector) checkMembers(ctx context.Context, g Gossip, checked map[uint64]bool) error {
	if s.Quorum.LeaderTerm() == 0 || !s.Quorum.IsSoleVoter() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, m := range g.Members() {
		if m.Directory == s.Dir.ID || checked[m.Nonce] {
			continue
		}
		responded, err := s.checkOther(ctx, Target{m.Directory, m.Internal}, s.Quorum.LastIndex)
		if err != nil {
			return err
		}
		checked[m.Nonce] = responded
	}
	for _, m := range g.OtherIncarnations() {
		// Both nodes run from the same directory, or from copies of it, and only one of them must
		// stop. That is the one with the higher generation, which was started later. If the
		// generations are equal, it is the one with the higher nonce.
		found := s.findCopy(ctx, m.Internal)
		if found != nil && cmp.Or(cmp.Compare(found.Generation, int64(s.Dir.Generation)), cmp.Compare(found.Nonce, s.Dir.Nonce)) < 0 {
			return copyError(m.Internal)
		}
	}
	return nil
}
