package calls

import (
	"context"
	"encoding/json"
	"errors"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/feed"
)

// PeerLevel is what a running node knows of its cluster's feature level.
type PeerLevel struct {
	Target
	Level   int16 // the cluster has at least this level; 0: not known
	IsOlder bool  // the node runs release 0.7 or an earlier one
	Refusal error // why the node refuses this one; nil: it does not
}

// bytesWithLevel is enough of a snapshot for [metadata.SnapshotLevel].
const bytesWithLevel = 64

// PeerLevels calls all other nodes that are known, and returns the answers. It needs neither a quorum nor an open
// node, and changes nothing.
func PeerLevels(ctx context.Context, o rpc.Options, known *Addresses) (answers []PeerLevel) {
	ctx, cancel := context.WithTimeout(ctx, startCheckTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, t := range known.targets(nil) {
		all.Go(func() {
			c := rpc.NewClient(o, t.Address, t.Directory)
			defer c.Close()
			if answer, ok := requestLevel(ctx, c); ok {
				answer.Target = t
				mu.Lock()
				defer mu.Unlock()
				answers = append(answers, answer)
			}
		})
	}
	all.Wait()
	return answers
}

// requestLevel returns false if the node does not answer.
func requestLevel(ctx context.Context, c *rpc.Client) (answer PeerLevel, ok bool) {
	response, err := c.Call(ctx, callLevel, []byte("{}"))
	if errors.Is(err, rpc.ErrRefused) {
		return PeerLevel{Refusal: err}, true
	}
	if _, isUnknown := errors.AsType[*rpc.Error](err); !isUnknown {
		return answer, err == nil && json.Unmarshal(response, &answer.Level) == nil
	}
	// The level of an older release is only in its metadata. If that cannot be had, the node still runs.
	answer.IsOlder = true
	request, _ := json.Marshal(snapshotRequest{MaxBytes: bytesWithLevel})
	if response, err = c.Call(ctx, callFetchSnapshot, request); err == nil {
		chunk, _ := feed.DecodeChunk(response)
		answer.Level = metadata.SnapshotLevel(chunk.Bytes)
	}
	return answer, true
}

func (s *Server) serveLevel(context.Context, struct{}) (int16, error) { return s.opts.Level(), nil }
