package node

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/wire"
)

// This file compares the metadata of this node with that of other nodes. It compares the hashes of
// the metadata at the same index.

// stateHash returns the hash of this broker's newest metadata.
func (n *Node) stateHash() lifecycle.StateHash {
	image := n.metadata.Image()
	return lifecycle.StateHash{Index: image.Index(), Hash: image.Hash()}
}

// reportDifference is called when this node has applied commands that it fetched from another
// broker, and then has other metadata than that broker. Either may be wrong. The controller compares
// the hashes in the next heartbeats, and a broker that differs from it calls settleDifference.
func (n *Node) reportDifference(from feed.Source, d *feed.Difference) {
	n.log.Error("another broker has different metadata at the same index", "from", from.String(), "index", d.Index, "hash", d.Ours, "theirs", d.Theirs)
	if n.connections.client.IsController(from) {
		n.controlPlane.hasDiffered.Store(true)
	}
	if agent := n.agent.Load(); agent != nil {
		agent.HeartbeatNow()
	}
}

// settleDifference returns nil if a majority of the voters has this node's metadata, and otherwise why it must stop.
func (n *Node) settleDifference() error {
	n.controlPlane.hasDiffered.Store(true)
	d := lifecycle.Dispute{
		Broker: wire.BrokerID(n.connections.brokerID.Load()), State: n.stateHash, AskVoters: n.connections.client.AskVoters, Depose: n.quorum.Depose, Log: n.log,
	}
	return d.Settle(n.run.ctx)
}

// confirmMetadata keeps a start from acting on metadata that is disputed.
func (n *Node) confirmMetadata() error {
	if !n.controlPlane.hasDiffered.Load() {
		return nil
	}
	return cmp.Or(n.settleDifference(), n.run.ctx.Err())
}

// failMetadata is called when no further command can be applied. A start would wait for one for ever.
func (r *runState) failMetadata(err error) {
	if errors.Is(err, feed.ErrMisfit) {
		err = fmt.Errorf("%w. %s", err, lifecycle.OlderCopyHint)
	}
	r.failStart(err)
}

// metadataReport is the response of /debug/metadata on the admin listener.
type metadataReport struct {
	Index wire.Index `json:"index"`
	Term  wire.Term  `json:"term,omitempty"`
	Hash  string     `json:"hash"`
	// While this node is the controller, it compares the hashes in heartbeats with those of its own
	// metadata. Same counts the equal hashes, and Other the different ones.
	Same  int64 `json:"same"`
	Other int64 `json:"other"`
}

// exposeMetadataHash adds the hash of the metadata to the metrics and to the admin listener.
func (n *Node) exposeMetadataHash() {
	n.metrics.AddHashMetrics(n.metadata.Image, n.controlPlane.supervisor.HashComparisons)
	n.admin.HandleDebug("/debug/metadata", func(r *http.Request) (any, error) {
		image := n.metadata.Image()
		out := metadataReport{Index: image.Index(), Term: image.Term(), Hash: image.Hash().String()}
		if v := r.FormValue("index"); v != "" {
			index, err := strconv.ParseInt(v, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("index %q is not a number", v)
			}
			hash, ok := n.metadata.HashAt(wire.Index(index))
			if !ok {
				return nil, fmt.Errorf("the hash at index %d is not known here; the newest index is %d", index, image.Index())
			}
			out = metadataReport{Index: wire.Index(index), Hash: hash.String()}
		}
		out.Same, out.Other = n.controlPlane.supervisor.HashComparisons()
		return out, nil
	})
}
