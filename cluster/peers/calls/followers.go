package calls

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// FollowerLinks connects this broker, as a follower, to the leaders of its partitions. It
// implements [replica.Links].
type FollowerLinks struct {
	Client *Client
	Broker wire.BrokerID // the id of this broker
}

// target returns the node of a broker, as it is registered now.
func (f FollowerLinks) target(id wire.BrokerID) (Target, error) {
	b := f.Client.opts.Metadata.Image().Broker(id)
	if b == nil || b.Internal == "" {
		return Target{}, fmt.Errorf("broker %d is not registered", id)
	}
	return Target{b.Directory, b.Internal}, nil
}

// connectionTo returns the connection for calls and reports to a leader.
func (f FollowerLinks) connectionTo(leader wire.BrokerID) (*rpc.Client, error) {
	t, err := f.target(leader)
	if err != nil {
		return nil, err
	}
	return f.Client.connectionTo(connectionKey{Target: t})
}

// Dial implements [replica.Links].
func (f FollowerLinks) Dial(ctx context.Context, leader wire.BrokerID) (replica.Link, error) {
	t, err := f.target(leader)
	if err != nil {
		return nil, err
	}
	c, err := rpc.Dial(ctx, f.Client.opts.Connection, t.Address, rpc.KindFetch, t.Directory)
	if err != nil {
		return nil, err
	}
	return newLink(c), nil
}

// Report implements [replica.Links].
func (f FollowerLinks) Report(ctx context.Context, leader wire.BrokerID, epoch wire.BrokerEpoch, reports []replica.Report, onLost func()) error {
	c, err := f.connectionTo(leader)
	if err != nil {
		return err
	}
	return c.Notify(ctx, notifySynced, f.encodeReports(epoch, reports), onLost)
}

// ReportNow implements [replica.Links].
func (f FollowerLinks) ReportNow(leader wire.BrokerID, epoch wire.BrokerEpoch, reports []replica.Report, onLost func()) bool {
	c, err := f.connectionTo(leader)
	return err == nil && c.TryNotify(notifySynced, f.encodeReports(epoch, reports), onLost)
}

// Nudge implements [replica.Links]. It makes a leader complete a waiting fetch of this broker at
// once.
func (f FollowerLinks) Nudge(ctx context.Context, leader wire.BrokerID, session, epoch int32) error {
	c, err := f.connectionTo(leader)
	if err != nil {
		return err
	}
	_, err = c.Call(ctx, callNudge, wire.AppendInt32(wire.AppendInt32(nil, session), epoch))
	return err
}

const (
	// reportBytes is the size of one report: topic id, partition, leader epoch, offset.
	reportBytes = 16 + 4 + 4 + 8
	// maxExpectedReports bounds the memory that is allocated for reports before they are read.
	maxExpectedReports = 1024
)

// encodeReports returns the message with which a follower reports how far it has synced its logs.
// The parameter epoch is the broker epoch of the follower.
func (f FollowerLinks) encodeReports(epoch wire.BrokerEpoch, reports []replica.Report) []byte {
	b := wire.AppendInt32(make([]byte, 0, 20+len(reports)*reportBytes), int32(f.Broker))
	b = wire.AppendInt64(b, int64(epoch))
	b = wire.AppendArrayLength(b, len(reports), true)
	for _, r := range reports {
		b = wire.AppendUUID(b, r.Partition.Topic)
		b = wire.AppendInt32(b, int32(r.Partition.Partition))
		b = wire.AppendInt32(b, int32(r.LeaderEpoch))
		b = wire.AppendInt64(b, int64(r.Durable))
	}
	return b
}

// serveSyncReports handles a follower's report of how far it has synced its logs.
func (s *Server) serveSyncReports(peer rpc.Identity, body []byte) error {
	r := wire.NewReader(body)
	id, epoch := wire.BrokerID(r.Int32()), wire.BrokerEpoch(r.Int64())
	reports := make([]replica.Report, 0, min(len(body)/reportBytes+1, maxExpectedReports))
	for n := r.ArrayLength(true, false, reportBytes); n > 0; n-- {
		reports = append(reports, replica.Report{
			Partition:   wire.TopicIDPartition{Topic: r.UUID(), Partition: wire.Partition(r.Int32())},
			LeaderEpoch: wire.LeaderEpoch(r.Int32()), Durable: wire.Offset(r.Int64()),
		})
	}
	if err := r.Err(); err != nil {
		return fmt.Errorf("a follower's report: %w", err)
	}
	// The connection may be older than the registration of the broker. Then peer has no broker id,
	// but it always has the directory.
	if b := s.opts.Metadata.Image().Broker(id); b == nil || b.Directory != peer.Directory {
		return fmt.Errorf("a report says that it is from broker %d, but that broker is not registered with the data directory of the node that sent the report", id)
	}
	m := s.opts.Partitions()
	if m == nil {
		return fmt.Errorf("the partitions of this broker are not open yet")
	}
	if early := m.FollowerSynced(id, epoch, reports); early > 0 {
		return fmt.Errorf("%d of %d reports must be sent again: they are for partitions that broker %d has not fetched yet since it registered with broker epoch %d", early, len(reports), id, epoch)
	}
	return nil
}

// serveNudge completes a follower's fetch at once, although this fetch still waits for records. The
// follower requests this when it wants to fetch other partitions.
func (s *Server) serveNudge(body []byte) error {
	r := wire.NewReader(body)
	session, epoch := r.Int32(), r.Int32()
	if err := r.Err(); err != nil {
		return fmt.Errorf("a follower's request to complete a fetch: %w", err)
	}
	if b := s.opts.Broker(); b != nil {
		b.Nudge(session, epoch)
	}
	return nil
}
