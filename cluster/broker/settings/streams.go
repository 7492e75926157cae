package settings

import (
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// StreamsGroups has the settings of the groups of KIP-1071.
type StreamsGroups struct {
	IsOffered                                                 bool
	SessionTimeout, InitialDelay, WarmupTimeout               time.Duration
	IsInitialDelaySet                                         bool
	HeartbeatInterval, AssignmentInterval, TaskOffsetInterval time.Duration // 0 unless they are set
	MaxSize, Standbys, Warmups                                int
	AcceptableLag                                             int64
	RackTags                                                  string
}

func streamsGroupsOf(s control.Settings, m *metadata.Image) StreamsGroups {
	number := func(name string) int64 { return s.Int(m, "group.streams."+name) }
	ifSet := func(name string) time.Duration { return durationIfSet(s, m, "group.streams."+name) }
	warmupTimeout, _ := time.ParseDuration(config.Lookup(config.Group, config.WarmupTimeout).Default + "ms")
	delay := config.Milliseconds(number("initial.rebalance.delay.ms"))
	return StreamsGroups{
		IsOffered:      strings.Contains(s.Text(m, "group.coordinator.rebalance.protocols"), "streams"),
		SessionTimeout: config.Milliseconds(number("session.timeout.ms")), WarmupTimeout: warmupTimeout,
		InitialDelay: delay, IsInitialDelaySet: ifSet("initial.rebalance.delay.ms") == delay,
		HeartbeatInterval: ifSet("heartbeat.interval.ms"), AssignmentInterval: ifSet("assignment.interval.ms"), TaskOffsetInterval: ifSet("task.offset.interval.ms"),
		MaxSize: int(number("max.size")), Standbys: int(number("num.standby.replicas")), Warmups: int(number("num.warmup.replicas")),
		AcceptableLag: number("acceptable.recovery.lag"), RackTags: s.Text(m, "group.streams.rack.aware.assignment.tags"),
	}
}
