package calls

import (
	"context"
	"encoding/json"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

// source is another broker from which this one fetches metadata. It implements [feed.Source].
type source struct {
	client *Client
	target Target
}

// Sources returns the brokers from which metadata can be fetched, the controller first.
func (c *Client) Sources() []feed.Source {
	var out []feed.Source
	controller, ok := c.Controller()
	if ok {
		out = append(out, source{c, controller})
	}
	for _, t := range c.targets() {
		if t != controller {
			out = append(out, source{c, t})
		}
	}
	return out
}

// IsController reports whether a source is the controller, as far as this node knows.
func (c *Client) IsController(s feed.Source) bool {
	from, ok := s.(source)
	controller, known := c.Controller()
	return ok && known && from.target.Directory == controller.Directory
}

func (s source) String() string { return s.target.Address }

// Fetch implements [feed.Source].
func (s source) Fetch(ctx context.Context, index wire.Index, maxBytes int, wait time.Duration) (feed.FetchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+2*time.Second)
	defer cancel()
	response, err := s.call(ctx, callFetchMetadata, metadataRequest{index, maxBytes, wait.Milliseconds()})
	if err != nil {
		return feed.FetchResponse{}, err
	}
	return feed.DecodeFetchResponse(response)
}

// Chunk implements [feed.Source].
func (s source) Chunk(ctx context.Context, snapshot wire.Index, offset int64, maxBytes int) (feed.Chunk, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := s.call(ctx, callFetchSnapshot, snapshotRequest{snapshot, offset, maxBytes})
	if err != nil {
		return feed.Chunk{}, err
	}
	return feed.DecodeChunk(response)
}

func (s source) call(ctx context.Context, m rpc.Method, request any) ([]byte, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	c, err := s.client.connectionTo(connectionKey{Target: s.target})
	if err != nil {
		return nil, err
	}
	return s.client.callAuthority(ctx, c, s.target, m, body)
}
