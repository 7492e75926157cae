package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
	"github.com/kraftgo/kraftgo/cluster/bounds"
	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/cluster/serve/api"
	"github.com/kraftgo/kraftgo/cluster/serve/shares"
	"github.com/kraftgo/kraftgo/coordinator/groups"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
)

// shareGroups has the service for share groups, once the node serves clients. It implements
// [groups.ShareLeaders] for the coordinator, which starts before that.
type shareGroups struct{ atomic.Pointer[shares.Service] }

// open starts the service, which needs the coordinators and the handlers of requests.
func (g *shareGroups) open(n *Node, handlers *api.Broker) {
	var live settings.Live
	handlers.Shares = shares.New(shares.Options{
		Broker: n.dir.Broker, Log: n.log, Image: n.metadata.Image, Groups: n.coordinators.groups, Logs: api.ShareLogs{Broker: handlers},
		Settings: func(m *metadata.Image) *settings.ShareGroups { return &live.In(handlers.Settings, m).Groups.Shares },
		Call:     n.connections.client.Shares, CreateTopics: handlers.Cluster.CreateTopics, MaxSessionPartitions: maxSessionPartitions(memory.Limit()),
		NewProducerID: handlers.ProducerIDs.Next, MayCopy: handlers.MayCopy, AgreedTime: n.clock.Now, Duties: n.duties,
		MemoryBound: func() int64 { return handlers.Bounds.Bound(bounds.Queues) },
	})
	g.Store(handlers.Shares)
	n.metrics.AddShareMetrics(func() []metrics.ShareStats {
		return g.stats(n.run.ctx, n.coordinators.groups.AllShareStates(), n.metadata.Image())
	})
}

// serveCall serves a call of another broker about share groups.
func (g *shareGroups) serveCall(ctx context.Context, request []byte) ([]byte, error) {
	s := g.Load()
	if s == nil {
		return nil, errors.New("this broker does not serve clients yet")
	}
	return s.ServeBroker(ctx, request)
}

// Starts is called only for clients, which come after the service.
func (g *shareGroups) Starts(ctx context.Context, group string, partitions []wire.TopicIDPartition) []groups.ShareStart {
	return g.Load().Starts(ctx, group, partitions)
}

func (g *shareGroups) Resume(ctx context.Context, group string, partitions []wire.TopicIDPartition) {
	if s := g.Load(); s != nil {
		s.Resume(ctx, group, partitions)
	}
}

func (g *shareGroups) wideMembers(group string) int {
	if s := g.Load(); s != nil {
		return s.WideMembers(group)
	}
	return 0 // no member is served yet
}

// logEnds is called only for clients, like Starts.
func (g *shareGroups) logEnds(ctx context.Context, partitions []wire.TopicIDPartition) map[wire.TopicIDPartition]wire.Offset {
	return g.Load().LogEnds(ctx, partitions)
}

// stats returns the sums for each topic of some groups.
func (g *shareGroups) stats(ctx context.Context, all []groups.SharedBy, image *metadata.Image) (stats []metrics.ShareStats) {
	for i, statuses := range g.Load().Statuses(ctx, all) {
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
			sum.IsOrdered, sum.Blocked = s.IsOrdered, sum.Blocked+s.Blocked
			sum.IsComplete = sum.IsComplete && (s.IsComplete || s.Start < 0)
			if s.Lag() > 0 {
				sum.OldestAge.Add(backlog.Age(s.Oldest, time.Now()))
			}
			sum.IsWithheld = s.WithheldBy != ""
			if s.Problem != "" {
				sum.Problems++
			}
		}
	}
	return stats
}
