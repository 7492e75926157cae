package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/api"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/settings"
	"github.com/kraftgo/kraftgo/cluster/shares"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

// openShares starts the service for share groups, which needs the coordinators and the handlers of requests.
func (n *Node) openShares(handlers *api.Broker) {
	var live settings.Live
	handlers.Shares = shares.New(shares.Options{
		Broker: n.dir.Broker, Log: n.log, Image: n.metadata.Image, Groups: n.coordinators.groups, Logs: api.ShareLogs{Broker: handlers},
		Settings: func(m *metadata.Image) *settings.ShareGroups { return &live.In(handlers.Settings, m).Groups.Shares },
		Call:     n.connections.client.Shares, CreateTopics: handlers.Cluster.CreateTopics, MaxSessionPartitions: maxSessionPartitions(memory.Limit()),
	})
	n.shares.Store(handlers.Shares)
	n.metrics.AddShareMetrics(n.shareStats)
}

// serveShareCall serves a call of another broker about share groups.
func (n *Node) serveShareCall(ctx context.Context, request []byte) ([]byte, error) {
	s := n.shares.Load()
	if s == nil {
		return nil, errors.New("this broker does not serve clients yet")
	}
	return s.ServeBroker(ctx, request)
}

// shareLeaders implements [groups.ShareLeaders]. The coordinator starts before the service.
type shareLeaders struct{ node *Node }

// Starts is called only for clients, which come after the service.
func (l shareLeaders) Starts(ctx context.Context, group string, partitions []wire.TopicIDPartition) []groups.ShareStart {
	return l.node.shares.Load().Starts(ctx, group, partitions)
}

func (l shareLeaders) Resume(ctx context.Context, group string, partitions []wire.TopicIDPartition) {
	if s := l.node.shares.Load(); s != nil {
		s.Resume(ctx, group, partitions)
	}
}

// shareStats returns the sums for each topic of the share groups that this broker coordinates.
func (n *Node) shareStats() (stats []metrics.ShareStats) {
	all, image := n.coordinators.groups.AllShareStates(), n.metadata.Image()
	for i, statuses := range n.shares.Load().Statuses(n.run.ctx, all) {
		for k, s := range statuses {
			t := image.TopicByID(s.Partition.Topic)
			if t == nil {
				continue
			}
			if k == 0 || statuses[k-1].Partition.Topic != t.ID {
				stats = append(stats, metrics.ShareStats{Group: all[i].Group, Topic: t.Name, IsComplete: true})
			}
			sum := &stats[len(stats)-1]
			sum.Waiting, sum.InFlight, sum.Delayed = sum.Waiting+s.Waiting, sum.InFlight+s.InFlight, sum.Delayed+s.Delayed
			sum.Dead, sum.DeadPending, sum.Lost = sum.Dead+s.Dead, sum.DeadPending+s.DeadPending, sum.Lost+s.Lost
			sum.IsComplete = sum.IsComplete && (s.IsComplete || s.Start < 0)
			if s.Oldest != wire.NoTimestamp {
				sum.OldestAge = max(sum.OldestAge, time.Since(time.UnixMilli(int64(s.Oldest))))
			}
			if s.Problem != "" {
				sum.Problems++
			}
		}
	}
	return stats
}
