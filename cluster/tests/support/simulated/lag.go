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
		c.out.isRaft.Store(true)
		c.in.isRaft.Store(true)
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

// DelayRaftMessages delays a share of raft's requests and responses, each by its own random time, until undo is
// called. raft has several connections between two nodes, so its messages then overtake each other.
func (n *Net) DelayRaftMessages(share float64, most time.Duration) (undo func()) {
	delays := &messageDelays{share, most}
	n.raftDelays.Store(delays)
	return func() { n.raftDelays.CompareAndSwap(delays, nil) }
}

type messageDelays struct {
	share float64
	most  time.Duration
}

// raftDelay returns how much later than usual the next write of a stream arrives.
func (s *stream) raftDelay() time.Duration {
	delays := s.net.raftDelays.Load()
	if delays == nil || !s.isRaft.Load() {
		return 0
	}
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if s.net.random.Float64() >= delays.share {
		return 0
	}
	return time.Duration(s.net.random.Int64N(int64(delays.most)))
}
