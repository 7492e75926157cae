package node

import (
	"log/slog"
	"sync/atomic"

	"github.com/kraftgo/kraftgo/cluster/broker/settings"
	"github.com/kraftgo/kraftgo/cluster/host/memory"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/disk"
)

// Most settings are read where they are used. This file passes the others on to the parts of the
// node that keep a copy.

// liveSettings has the settings that were last passed on.
type liveSettings struct {
	applied atomic.Pointer[settings.Broker] // nil: those of the start are in force
	parsed  settings.Live
}

// settingsNow returns the settings that are in force with the newest metadata.
func (n *Node) settingsNow() *settings.Broker {
	return n.live.parsed.In(n.settings.Settings, n.metadata.Image())
}

// applySettings is called when a setting of the broker may have changed, by one goroutine at a time.
func (n *Node) applySettings(s *settings.Broker) {
	last := n.live.applied.Swap(s)
	if last == nil {
		last = n.settings.atStart
	}
	n.clients.limits.Set(fitConnections(s, n.sockets.Endpoints, memory.Limit()))
	n.clients.requests.Set(s.Clients.RequestMaxBytes, idleTimeout(s.Clients.MaxIdle))
	n.clients.sessions.SetMaxSessions(s.Clients.FetchSessions)
	n.partitions.manager.SetTimings(s.Replication.LagMax, fetchOptions(&s.Replication))
	n.partitions.rooms.SetReserve(s.Storage.ReserveBytes)
	if s.Storage != last.Storage {
		n.partitions.storage.SetIntervals(disk.Intervals{Checkpoint: s.Storage.CheckpointInterval, Retention: s.Storage.RetentionCheckInterval, Producers: s.Storage.ProducerCheckInterval})
	}
	if s.Groups != last.Groups {
		n.coordinators.groups.SetConfig(groupConfig(&s.Groups))
	}
	if s.Transactions.ExpiryCheck != last.Transactions.ExpiryCheck {
		n.coordinators.transactions.SetExpiryCheck(s.Transactions.ExpiryCheck)
	}
	// A level that was set for the logger of this broker stays until log.level changes.
	var level slog.Level
	if n.config.LogLevel != nil && s.LogLevel != last.LogLevel && level.UnmarshalText([]byte(s.LogLevel)) == nil {
		n.config.LogLevel.Set(level)
	}
}

// fetchOptions returns the settings of followers.
func fetchOptions(s *settings.Replication) replica.FetchOptions {
	return replica.FetchOptions{
		Fetchers: s.Fetchers, MaxWait: s.FetchWaitMax, MaxBytes: s.ResponseMaxBytes, PartitionMaxBytes: s.PartitionMaxBytes,
		Backoff: s.FetchBackoff, Timeout: s.SocketTimeout,
	}
}
