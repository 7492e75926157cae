package replication

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Meter measures a rate in bytes a second, over the last meterSeconds complete seconds and the part
// of the present second that has passed.
type Meter struct {
	bytes  [meterSeconds + 1]int64 // a ring: the bytes of second s are at index s modulo the length
	second int64                   // the newest second in the ring
}

const meterSeconds = 10

// advanceTo makes the present second the newest one in the ring.
func (m *Meter) advanceTo(now time.Duration) {
	second := int64(now / time.Second)
	for n := min(second-m.second, int64(len(m.bytes))); n > 0; n-- {
		m.bytes[(second-n+1)%int64(len(m.bytes))] = 0
	}
	m.second = max(m.second, second)
}

// Add counts bytes that were copied.
func (m *Meter) Add(now time.Duration, bytes int64) {
	m.advanceTo(now)
	m.bytes[m.second%int64(len(m.bytes))] += bytes
}

// Rate returns the rate in bytes a second.
func (m *Meter) Rate(now time.Duration) float64 {
	m.advanceTo(now)
	sum := int64(0)
	for _, n := range m.bytes {
		sum += n
	}
	return float64(sum) / (meterSeconds + (now % time.Second).Seconds())
}

// ThrottledPartitions lists partitions of one topic. The replicas of these partitions on one broker
// are throttled. Nil is the empty list.
type ThrottledPartitions struct {
	all        bool
	partitions []wire.Partition // sorted
}

// ParseThrottled parses a valid value of leader.replication.throttled.replicas or
// follower.replication.throttled.replicas, for one broker. It is a list of partition:broker, or an
// asterisk for all. Numbers that are too large for a partition or a broker are ignored.
func ParseThrottled(value string, broker wire.BrokerID) *ThrottledPartitions {
	if value = strings.TrimSpace(value); value == "*" {
		return &ThrottledPartitions{all: true}
	}
	var t ThrottledPartitions
	for _, pair := range strings.Split(value, ",") {
		left, right, _ := strings.Cut(strings.TrimSpace(pair), ":")
		p, partitionErr := strconv.ParseInt(left, 10, 32)
		b, brokerErr := strconv.ParseInt(right, 10, 32)
		if partitionErr == nil && brokerErr == nil && wire.BrokerID(b) == broker {
			t.partitions = append(t.partitions, wire.Partition(p))
		}
	}
	if len(t.partitions) == 0 {
		return nil
	}
	slices.Sort(t.partitions)
	return &t
}

// Has reports whether the broker's replica of a partition is throttled.
func (t *ThrottledPartitions) Has(p wire.Partition) bool {
	if t == nil {
		return false
	}
	if t.all {
		return true
	}
	_, found := slices.BinarySearch(t.partitions, p)
	return found
}
