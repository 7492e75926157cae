package node

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// timekeeper connects the clock of a node with the controller and with reports.
type timekeeper struct{ n *Node }

// heartbeat sends a heartbeat with a reading of this node's clock, and adopts the time in the response.
func (k timekeeper) heartbeat(ctx context.Context, r lifecycle.HeartbeatRequest) (lifecycle.HeartbeatResponse, error) {
	n := k.n
	r.Clock = new(n.clock.Read())
	sentAt := time.Now()
	response, err := n.connections.client.Heartbeat(ctx, r)
	if err == nil && response.Time != nil {
		n.clock.Adopt(*response.Time, time.Since(sentAt), n.settings.atStart.Membership.SessionTimeout)
	}
	return response, err
}

// status returns the state of this node's clock.
func (k timekeeper) status() measure.ClockStatus {
	offset, isWaiting := k.n.clock.Status()
	isFarOff := control.IsAside(k.n.metadata.Image(), k.n.dir.Broker, control.ClockFarOff)
	return measure.ClockStatus{OffsetMs: offset.Milliseconds(), IsFarOff: isFarOff, IsWaiting: isWaiting}
}
