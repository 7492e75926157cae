package groups

import (
	"time"

	"github.com/kraftgo/kraftgo/coordinator/groups/consumer"
)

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

// javaSoftware is the name of Kafka's own client in ApiVersions.
const javaSoftware = "apache-kafka-java"

// MayBeLibrdkafka reports whether a library, named as in ApiVersions, may be librdkafka. Its bindings have
// names of their own, so this is a list of the others.
func MayBeLibrdkafka(software string) bool {
	return software != javaSoftware && software != "kgo" && software != "kraftgo"
}

// fitInterval returns the interval for a client, if the group would like its members to use wanted.
func fitInterval(wanted time.Duration, to *Caller, session time.Duration) time.Duration {
	// librdkafka also takes the interval as the time limit of its next heartbeat, after which it drops the connection.
	if MayBeLibrdkafka(to.Software) {
		wanted = maxStableInterval // Kafka's default
	}
	// The threads of the Java client spin while a heartbeat is due and the last one is unanswered.
	wanted = max(wanted, 2*to.RoundTrip)
	return max(min(wanted, maxStableInterval, session/3), time.Millisecond)
}

// heartbeatInterval returns the interval for a member of a consumer group.
func (s *groupShard) heartbeatInterval(g *consumerGroup, step *consumer.Step, to *Caller, isWaiting bool) time.Duration {
	if set := groupSetting(s.c.opts.GroupSettings(g.ID()), "consumer.heartbeat.interval.ms", s.c.config().Consumers.HeartbeatInterval); set > 0 {
		return set
	}
	return fitInterval(chooseInterval(s.c.members.Load(), isWaiting, step.Now-g.changedAt), to, step.SessionTimeout)
}

// shareHeartbeatInterval returns the interval for a member of a share group.
func (s *groupShard) shareHeartbeatInterval(g *shareGroup, step *consumer.Step, to *Caller) time.Duration {
	if set := groupSetting(s.c.opts.GroupSettings(g.ID()), "share.heartbeat.interval.ms", s.c.config().Shares.HeartbeatInterval); set > 0 {
		return set
	}
	return fitInterval(chooseInterval(s.c.members.Load(), false, 0), to, step.SessionTimeout)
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
