package calls

import (
	"context"
	"errors"

	"github.com/kraftgo/kraftgo/wire"
)

// ControllerIndex searches for the controller once, and returns the index of its metadata. It works before this node
// has metadata, and before the controller serves clients.
func (c *Client) ControllerIndex(ctx context.Context) (wire.Index, error) {
	targets := c.targets()
	if t, ok := c.Controller(); ok {
		targets = append([]Target{t}, targets...)
	}
	for _, t := range targets {
		if view, err := c.quorumViewOf(ctx, t); err == nil && view.Leader == t.Directory {
			return view.Index, nil
		}
	}
	return 0, errors.New("no known node answers as the controller")
}

func (c *Client) quorumViewOf(ctx context.Context, t Target) (quorumView, error) {
	connection, err := c.connectionTo(connectionKey{Target: t})
	if err != nil {
		return quorumView{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return requestQuorumView(ctx, connection)
}
