package node

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/node/lifecycle"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	startSettingsTimeout = 5 * time.Second
	startSettingsBackoff = time.Second
)

// reportStartSettings reports this broker's retention and the like to the controller, so that the
// cluster can keep them for nodes that lack them. The first try is a part of the start, so a
// founder's values are stored before another node joins. A failure does not stop the start, since
// the node has its own values anyway.
func (n *Node) reportStartSettings(epoch wire.BrokerEpoch) {
	report := lifecycle.StartSettingsRequest{Broker: n.dir.Broker, Epoch: epoch, Settings: n.settings.AtStart()}
	m := n.metadata.Image()
	if len(report.Plan(m)) == 0 {
		return
	}
	if m.Level() >= metadata.LevelOfKeptSettings && n.sendStartSettings(report) == nil {
		return
	}
	n.run.background.Go(func() {
		for m.Level() < metadata.LevelOfKeptSettings {
			if n.metadata.WaitPublished(n.run.ctx, m.Index()+1) != nil {
				return
			}
			m = n.metadata.Image()
		}
		for n.sendStartSettings(report) != nil {
			if !backoff.Sleep(n.run.ctx, startSettingsBackoff) {
				return
			}
		}
	})
}

// sendStartSettings sends the report once, and waits until its result is in force on this node.
func (n *Node) sendStartSettings(report lifecycle.StartSettingsRequest) error {
	ctx, cancel := context.WithTimeout(n.run.ctx, startSettingsTimeout)
	defer cancel()
	index, err := n.connections.client.NoteStartSettings(ctx, report)
	if err != nil {
		n.log.Debug("could not report the settings of this start to the controller", "error", err)
		return err
	}
	return n.metadata.WaitPublished(ctx, index)
}
