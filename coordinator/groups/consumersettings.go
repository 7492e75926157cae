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
