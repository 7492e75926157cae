package disks

import (
	"cmp"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/measure"
)

const (
	// Growth is measured over one to two sample periods. That covers a few rounds of retention.
	samplePeriod = 10 * time.Minute
	// What other programs write often goes again, so it counts only after a longer time.
	minOwnGrowthTime, minOtherGrowthTime = 10 * time.Second, 5 * time.Minute
	forecastHorizon                      = 24 * time.Hour
	namedTopics                          = 3
)

// usage is a sample of a log directory.
type usage struct {
	at     time.Time
	spare  int64
	topics map[string]int64 // their bytes
}

func (u *usage) recordBytes() (sum int64) {
	for _, bytes := range u.topics {
		sum += bytes
	}
	return sum
}

// secondsLeft returns when a disk will be full if it grows as between two samples, or 0.
func secondsLeft(before, now *usage) int64 {
	grown, took := before.spare-now.spare, now.at.Sub(before.at)
	needed := minOtherGrowthTime
	if now.recordBytes()-before.recordBytes() > grown/2 {
		needed = minOwnGrowthTime
	}
	if grown <= 0 || took < needed {
		return 0
	}
	left := float64(now.spare) / float64(grown) * took.Seconds()
	if left > forecastHorizon.Seconds() {
		return 0
	}
	return max(int64(left), 1)
}

// topTopics returns the topics that have grown most, and then the largest.
func topTopics(before, now *usage) (top []measure.TopicGrowth) {
	for name, bytes := range now.topics {
		if bytes > 0 {
			top = append(top, measure.TopicGrowth{Topic: name, Bytes: bytes, GrownBytes: max(bytes-before.topics[name], 0)})
		}
	}
	// After a restart on a full disk, a few commits and markers must not hide the large topics.
	const unit = 1 << 20
	slices.SortFunc(top, func(a, b measure.TopicGrowth) int {
		return cmp.Or(cmp.Compare(b.GrownBytes/unit, a.GrownBytes/unit), cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Topic, b.Topic))
	})
	return top[:min(len(top), namedTopics)]
}
