package simnodes

import (
	"bytes"
	"time"

	"github.com/kraftgo/kraftgo/cluster/internal/peers/rpc"
)

// metadataRequestField is in every request with which a broker fetches metadata.
var metadataRequestField = []byte(`"WaitMs":`)

// markMetadata is called with what the end of a connection that has dialled writes. It marks the
// streams that bring metadata to a node: those of raft, and those with the responses to its fetches
// of metadata.
func (c *simConn) markMetadata(p []byte) {
	if !c.hasWritten.Swap(true) && len(p) > 0 && rpc.Kind(p[0]) == rpc.KindRaft {
		c.out.hasMetadata.Store(true)
	}
	if !c.in.hasMetadata.Load() && bytes.Contains(p, metadataRequestField) {
		c.in.hasMetadata.Store(true)
	}
}

// metadataLag returns how much later than other bytes those of a stream arrive.
func (s *simStream) metadataLag() time.Duration {
	if !s.hasMetadata.Load() || s.net.areLagsSuspended.Load() {
		return 0
	}
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	return s.net.metadataLags[s.to]
}
