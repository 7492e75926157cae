package simulated

import (
	"bytes"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
)

// metadataRequestField is in every request with which a broker fetches metadata.
var metadataRequestField = []byte(`"WaitMs":`)

// markMetadata is called with what the end of a connection that has dialled writes. It marks the
// streams that bring metadata to a node: those of raft, and those with the responses to its fetches
// of metadata.
func (c *conn) markMetadata(p []byte) {
	if !c.hasWritten.Swap(true) && len(p) > 0 && rpc.Kind(p[0]) == rpc.KindRaft {
		c.out.hasMetadata.Store(true)
	}
	if !c.in.hasMetadata.Load() && bytes.Contains(p, metadataRequestField) {
		c.in.hasMetadata.Store(true)
	}
}

// metadataLag returns how much later than other bytes those of a stream arrive.
func (s *stream) metadataLag() time.Duration {
	if !s.hasMetadata.Load() || s.net.areLagsSuspended.Load() {
		return 0
	}
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	return s.net.metadataLags[s.to]
}

// DelayMetadata makes metadata arrive late at a host, until undo is called. Records and the
// requests of clients and coordinators arrive as before.
func (n *Net) DelayMetadata(host string, by time.Duration) (undo func()) {
	add := func(d time.Duration) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.metadataLags[host] += d
	}
	add(by)
	return func() { add(-by) }
}

// SuspendMetadataLags ends the effect of DelayMetadata, until undo is called.
func (n *Net) SuspendMetadataLags() (undo func()) {
	n.areLagsSuspended.Store(true)
	return func() { n.areLagsSuspended.Store(false) }
}
