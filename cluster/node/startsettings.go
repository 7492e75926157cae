package node

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	startSettingsTimeout = 5 * time.Second
	startSettingsBackoff = time.Second
)

// reportStartSettings reports this broker's retention and the like to the controller, so that the
// cluster can keep them for nodes that lack them, and its safeguards. The first try is a part of the
// start, so a founder's values are stored before another node joins. A failure does not stop the
// start, since the node has its own values anyway.
func (n *Node) reportStartSettings(epoch wire.BrokerEpoch) {
	settings, safeguards := n.settings.AtStart(), n.last.Safeguards(n.sockets.Endpoints)
	reportedLevel := int16(0) // a higher level allows a longer report
	report := func(m *metadata.Image) error {
		r := lifecycle.StartSettingsRequest{Broker: n.dir.Broker, Epoch: epoch, Settings: settings}
		if m.IsOpen(metadata.GateSafeguards) {
			r.Settings.Safeguards = safeguards
		}
		if len(r.Plan(m)) > 0 {
			if err := n.sendStartSettings(r); err != nil {
				return err
			}
		}
		reportedLevel = m.Level()
		return nil
	}
	if report(n.metadata.Image()) == nil && reportedLevel == metadata.MaxLevel {
		return
	}
	n.run.background.Go(func() {
		for reportedLevel < metadata.MaxLevel && n.run.ctx.Err() == nil {
			if m := n.metadata.Image(); m.Level() == reportedLevel {
				if n.metadata.WaitPublished(n.run.ctx, m.Index()+1) != nil {
					return
				}
			} else if report(m) != nil {
				backoff.Sleep(n.run.ctx, startSettingsBackoff)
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
