package config

import (
	"strconv"
	"strings"
)

// minRunningIdleMs is the lowest connections.max.idle.ms that can be set while brokers run. With
// less than the time of a round trip, no client could log in to take the value back, and the
// settings of a start do not override it.
const minRunningIdleMs = 1000

// CheckRunningValue is [Key.Check] for a value that is set while brokers run. It also refuses some
// harmful values that a start accepts, since earlier releases did.
func (k *Key) CheckRunningValue(value string) error {
	strict := *k
	switch k.Name {
	case "log.retention.hours", "log.retention.minutes": // 0 would delete all records at once
		strict.NotZero = true
	case "offsets.topic.segment.bytes", "transaction.state.log.segment.bytes": // or the topic cannot be created
		strict.Min = Lookup(Topic, "segment.bytes").Min
	case "group.consumer.assignors":
		strict.OneOf = Assignors
	case "group.consumer.migration.policy":
		strict.OneOf, value = migrationPolicies, strings.ToLower(value)
	case "connections.max.idle.ms":
		if ms, err := strconv.ParseInt(k.Canonical(value), 10, 64); err == nil && ms >= 0 && ms < minRunningIdleMs {
			return &InvalidValueError{Name: k.Name, Value: value, Want: "Value must be -1, or at least " + strconv.Itoa(minRunningIdleMs)}
		}
	}
	return strict.Check(value)
}
