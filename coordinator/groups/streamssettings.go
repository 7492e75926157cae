package groups

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/streams"
)

// StreamsConfig has the broker's settings for streams groups (KIP-1071), whose names begin with
// "group.streams.".
type StreamsConfig struct {
	SessionTimeout time.Duration
	// HeartbeatInterval, AssignmentInterval and TaskOffsetInterval are 0 unless an operator has set them.
	HeartbeatInterval, AssignmentInterval, TaskOffsetInterval time.Duration
	InitialDelay                                              time.Duration
	IsInitialDelaySet                                         bool
	MaxSize, Standbys, Warmups                                int
	RackTags                                                  string // separated by commas
	AcceptableLag                                             int64
	WarmupTimeout                                             time.Duration // the default of the groups' setting
}

// streamsStep returns what a streams group needs for a step now.
func (s *groupShard) streamsStep(group string) *streams.Step {
	c, own := &s.c.config().Streams, s.c.opts.GroupSettings(group)
	number := func(name string, ofBroker int64) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(own[name]), 10, 64); err == nil {
			return n
		}
		return ofBroker
	}
	tags, isSet := own["streams.rack.aware.assignment.tags"]
	if !isSet {
		tags = c.RackTags
	}
	_, isDelaySet := own["streams.initial.rebalance.delay.ms"]
	step := &streams.Step{StepTime: s.now(), Topics: s.c.opts.Topics(), Config: streams.Config{
		SessionTimeout:     groupSetting(own, "streams.session.timeout.ms", c.SessionTimeout),
		HeartbeatInterval:  cmp.Or(groupSetting(own, "streams.heartbeat.interval.ms", c.HeartbeatInterval), chooseInterval(s.c.members.Load(), false, 0)),
		AssignmentInterval: groupSetting(own, "streams.assignment.interval.ms", c.AssignmentInterval),
		InitialDelay:       groupSetting(own, "streams.initial.rebalance.delay.ms", c.InitialDelay),
		DelaysOnlyState:    !isDelaySet && !c.IsInitialDelaySet,
		MaxSize:            c.MaxSize,
		Standbys:           int(number("streams.num.standby.replicas", int64(c.Standbys))),
		Warmups:            int(number("streams.num.warmup.replicas", int64(c.Warmups))),
		AcceptableLag:      number("streams.acceptable.recovery.lag", c.AcceptableLag),
		WarmupTimeout:      groupSetting(own, "kraftgo.streams.warmup.timeout.ms", c.WarmupTimeout),
	}}
	for tag := range strings.SplitSeq(tags, ",") {
		if tag = strings.TrimSpace(tag); tag != "" {
			step.RackTags = append(step.RackTags, tag)
		}
	}
	return step
}

const (
	// The Java client logs each change of its interval. So the intervals are this one times a power of two,
	// and a member asks that often only while the group has changed within hurryTime.
	minStreamsInterval = 25 * time.Millisecond
	hurryTime          = 2 * time.Second
	// minTaskOffsetInterval is how often members report the progress of their tasks, if it has changed.
	minTaskOffsetInterval = time.Second
)

// setStreamsIntervals completes the response to a member of a streams group.
func (s *groupShard) setStreamsIntervals(a *streams.Response, g *streamsGroup, step *streams.Step, to *Caller) {
	c, own := &s.c.config().Streams, s.c.opts.GroupSettings(g.ID())
	interval := groupSetting(own, "streams.heartbeat.interval.ms", c.HeartbeatInterval)
	if interval == 0 {
		wanted := step.HeartbeatInterval
		switch {
		case slices.ContainsFunc(a.Status, func(s streams.Status) bool { return s.StatusCode == streams.StatusMissingSourceTopics }):
			wanted = maxStableInterval // the client ends if the topics are still missing after two intervals
		case a.IsWaiting && a.Pause == 0 && step.Now-g.changedAt < hurryTime:
			wanted /= waitingSpeedup
		}
		for interval = minStreamsInterval; interval < max(wanted, 2*to.RoundTrip); {
			interval *= 2
		}
		interval = fitInterval(max(interval, a.Pause), to, step.SessionTimeout)
	}
	offsets := cmp.Or(groupSetting(own, "streams.task.offset.interval.ms", c.TaskOffsetInterval), max(minTaskOffsetInterval, step.HeartbeatInterval.Truncate(time.Second)))
	a.HeartbeatIntervalMs, a.TaskOffsetIntervalMs, a.AcceptableRecoveryLag = int32(interval.Milliseconds()), int32(offsets.Milliseconds()), step.AcceptableLag
}
