package calls

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// hashWait is how long a voter may wait for the command about which it is asked.
const hashWait = time.Second

// AskVoters returns the hash that each voter has at the index of this node's state. It fetches that command,
// which comes with the hash in every release.
func (c *Client) AskVoters(ctx context.Context, ours lifecycle.StateHash) []lifecycle.VoterHash {
	controller, _ := c.Controller() // zero if there is none, or this node is it
	voters := slices.DeleteFunc(c.members(ctx, controller), func(m quorum.Member) bool { return !m.Votes })
	hashes := make([]lifecycle.VoterHash, len(voters))
	var asking sync.WaitGroup
	for i, m := range voters {
		v := &hashes[i]
		v.Directory, v.IsController = m.ID, m.ID == controller.Directory
		if m.ID == c.opts.Addresses.Self {
			v.HasAnswered, v.Hash = true, ours.Hash
			continue
		}
		if moved, ok := c.opts.Addresses.Resolve(m.ID); ok {
			m.Address = moved
		}
		asking.Go(func() {
			response, err := source{c, Target{m.ID, m.Address}}.Fetch(ctx, ours.Index-1, 1, hashWait)
			v.HasAnswered = err == nil && len(response.Entries) > 0
			if v.HasAnswered && response.Entries[0].Index == ours.Index {
				v.Hash = response.Entries[0].Hash
			}
		})
	}
	asking.Wait()
	return hashes
}

// members returns the members of the quorum, or none after an error. Only a voter's own list is current.
func (c *Client) members(ctx context.Context, controller Target) []quorum.Member {
	status, err := c.opts.Quorum.Status()
	if err == nil && slices.ContainsFunc(status.Members, func(m quorum.Member) bool { return m.Votes && m.ID == c.opts.Addresses.Self }) {
		return status.Members
	}
	if controller == (Target{}) {
		return nil
	}
	connection, err := c.connectionTo(connectionKey{Target: controller})
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	view, _ := requestQuorumView(ctx, connection) // empty after an error
	return view.Members
}
