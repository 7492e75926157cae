package calls

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// A stale snapshot of a former sole voter is a controller before the real voters have elected one.
// If they registered there, or applied its metadata, they would have to stop.

// callAuthority calls t as the controller or as a source of metadata, over the connection r. It
// withholds the response of a node that may run from such a snapshot.
func (c *Client) callAuthority(ctx context.Context, r *rpc.Client, t Target, m rpc.Method, body []byte) ([]byte, error) {
	// If the caller's time holds only one round trip, a confirmation behind each call would never end.
	if failed, _ := c.unconfirmed.Load(t.Directory); failed != uint64(0) && failed == r.PeerNonce() {
		if err := c.confirmAuthority(ctx, r, t); err != nil {
			return nil, err
		}
	}
	response, err := r.Call(ctx, m, body)
	theirs, _ := errors.AsType[*rpc.Error](err)
	isRefusal := theirs != nil && theirs.Code == codeRefused
	if err != nil && !isRefusal {
		return nil, err
	}
	if why := c.confirmAuthority(ctx, r, t); why != nil {
		return nil, why
	}
	return response, err
}

// confirmAuthority calls checkAuthority, unless the process behind r has passed it.
func (c *Client) confirmAuthority(ctx context.Context, r *rpc.Client, t Target) error {
	nonce := r.PeerNonce()
	if known, _ := c.trusted.Load(t.Directory); nonce != 0 && known == nonce {
		return nil
	}
	if why := c.checkAuthority(ctx, r, t); why != nil {
		c.unconfirmed.Store(t.Directory, nonce)
		return fmt.Errorf("%w: could not confirm that the node belongs to the present quorum: %s", rpc.ErrUnknownOutcome, why.Error())
	}
	c.trusted.Store(t.Directory, nonce)
	return nil
}

// checkAuthority challenges t if it takes itself for the only voter, although this node votes.
func (c *Client) checkAuthority(ctx context.Context, r *rpc.Client, t Target) error {
	status, err := c.opts.Quorum.Status()
	votes := slices.ContainsFunc(status.Members, func(m quorum.Member) bool { return m.Votes && m.ID == c.opts.Addresses.Self })
	if err != nil || !votes {
		return err
	}
	view, err := requestQuorumView(ctx, r)
	hasOtherVoters := slices.ContainsFunc(view.Members, func(m quorum.Member) bool { return m.Votes && m.ID != t.Directory })
	if err != nil || hasOtherVoters {
		return err
	}
	return c.opts.Quorum.ChallengeSoleVoter(ctx, t.Directory, t.Address)
}
