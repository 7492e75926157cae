package calls

import (
	"context"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// reachRequest asks a broker to call another one. The response is the text of that call's error, or ""
// if it has succeeded.
type reachRequest struct {
	Target    Target `json:"Target"`
	TimeoutMs int64  `json:"TimeoutMs"`
}

// Reach has the caller, which may be this broker, call the internal address of the target. It returns
// why that call has failed, or "" if it has succeeded. An error means that the caller has not answered.
func (c *Client) Reach(ctx context.Context, caller, target *metadata.BrokerInfo, timeout time.Duration) (failure string, err error) {
	err = c.callBroker(ctx, caller, callReach, reachRequest{Target{target.Directory, target.Internal}, timeout.Milliseconds()}, &failure)
	return failure, err
}

func (s *Server) serveReach(ctx context.Context, q reachRequest) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(q.TimeoutMs)*time.Millisecond)
	defer cancel()
	err := s.opts.Client.ping(ctx, q.Target, reachLane)
	if errors.Is(err, rpc.ErrUnknownOutcome) && ctx.Err() == nil { // the connection may be to an earlier process
		err = s.opts.Client.ping(ctx, q.Target, reachLane)
	}
	switch {
	case err == nil:
		return "", nil
	case ctx.Err() != nil:
		return "there is no answer", nil
	}
	return err.Error(), nil
}

// lane numbers the connections to a broker whose calls must not wait behind others.
type lane int

const (
	reachLane       lane = 1
	deliveryLane         = reachLane + 1
	firstLinkLane        = deliveryLane + 1
	firstVitalsLane      = firstLinkLane + control.Lanes
)

// ping makes a call that does nothing.
func (c *Client) ping(ctx context.Context, t Target, l lane) error {
	_, err := c.callOn(ctx, t, l, callMeasure, nil)
	return err
}

// callOn makes a call on the connection of a lane. It closes that connection after a failure, so that
// the next call looks the name up again.
func (c *Client) callOn(ctx context.Context, t Target, l lane, m rpc.Method, body []byte) ([]byte, error) {
	key := connectionKey{Target: t, lane: l}
	r, err := c.connectionTo(key)
	if err != nil {
		return nil, err
	}
	response, err := r.Call(ctx, m, body)
	if err != nil {
		c.mu.Lock()
		if c.connections[key] == r {
			delete(c.connections, key)
		}
		c.mu.Unlock()
		_ = r.Close() // it returns no error
	}
	return response, err
}

// QuorumReport is what a broker knows of the quorum.
type QuorumReport struct {
	Index     wire.Index // of the newest metadata that has taken effect on the broker
	Leader    wire.UUID  // the raft leader, if the broker is it or has just heard from it; else zero
	Members   []quorum.Member
	LogEnd    wire.Index // of the broker's raft log
	MaxVoters int        // the broker's cluster.voters
}

// QuorumOf returns what a broker, which may be this one, knows of the quorum.
func (c *Client) QuorumOf(ctx context.Context, b *metadata.BrokerInfo) (QuorumReport, error) {
	var view quorumView
	err := c.callBroker(ctx, b, callQuorum, struct{}{}, &view)
	return QuorumReport(view), err
}
