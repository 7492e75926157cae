package groups

import (
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
)

// ConsumerConfig has the broker's settings for consumer groups (KIP-848), whose names begin with
// "group.consumer.".
type ConsumerConfig struct {
	SessionTimeout time.Duration
	// HeartbeatInterval and AssignmentInterval are 0 unless an operator has set them.
	HeartbeatInterval, AssignmentInterval time.Duration
	RegexRefresh                          time.Duration
	MaxSize                               int
	Assignors                             []string
	MayUpgrade, MayDowngrade              bool // migration.policy
}

// Topics is the metadata of all topics at one time. Its version also changes with the ACLs.
type Topics interface {
	consumer.Topics
	Names() iter.Seq[string] // sorted
}

// groupSetting returns a setting of a group in milliseconds, or else the broker's value.
func groupSetting(settings map[string]string, name string, ofBroker time.Duration) time.Duration {
	text, isSet := settings[name]
	if !isSet {
		return ofBroker
	}
	ms, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 32) // the controller has checked it
	return time.Duration(ms) * time.Millisecond
}

// step returns what a consumer group needs for a step now.
func (s *groupShard) step(group string) *consumer.Step {
	c, own := &s.c.config().Consumers, s.c.opts.GroupSettings(group)
	return &consumer.Step{StepTime: s.now(), Topics: s.c.opts.Topics(), Config: consumer.Config{
		SessionTimeout:     groupSetting(own, "consumer.session.timeout.ms", c.SessionTimeout),
		AssignmentInterval: groupSetting(own, "consumer.assignment.interval.ms", c.AssignmentInterval),
		MaxSize:            c.MaxSize, Assignors: c.Assignors,
	}}
}

// A member learns of a change only in the response to its heartbeat, so the interval is how long a
// rebalance takes.
const (
	// The interval in a stable group is between these two. It rises with the members of the broker,
	// so that they send at most heartbeatsPerSecond together.
	minStableInterval   = 200 * time.Millisecond
	maxStableInterval   = 5 * time.Second
	heartbeatsPerSecond = 4000
	// waitingSpeedup is how many times as often a member asks while it waits for partitions.
	waitingSpeedup = 10
)

// heartbeatInterval returns the interval for a member.
func (s *groupShard) heartbeatInterval(g *consumerGroup, step *consumer.Step, isWaiting bool) time.Duration {
	if set := groupSetting(s.c.opts.GroupSettings(g.ID()), "consumer.heartbeat.interval.ms", s.c.config().Consumers.HeartbeatInterval); set > 0 {
		return set
	}
	return max(min(chooseInterval(s.c.members.Load(), isWaiting, step.Now-g.changedAt), step.SessionTimeout/3), time.Millisecond)
}

// chooseInterval returns the interval on a broker with a number of members. If a group has not
// changed for a while, a slow member holds it up, and the others ask less and less often.
func chooseInterval(members int64, isWaiting bool, unchangedFor time.Duration) time.Duration {
	stable := min(max(time.Duration(members)*time.Second/heartbeatsPerSecond, minStableInterval), maxStableInterval)
	if isWaiting {
		return min(max(stable/waitingSpeedup, unchangedFor/waitingSpeedup), stable)
	}
	return stable
}
