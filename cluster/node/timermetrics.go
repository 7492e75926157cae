package node

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/admin/metrics"
)

// timerStats sums up the partitions that this broker leads, by schedule topic. A topic with a partition
// that still loads is left out: a graph would show a drop, as if timers were lost.
func (n *Node) timerStats() (stats []metrics.TimerStats) {
	byTopic := map[string]metrics.TimerStats{}
	isLoading := map[string]bool{}
	for _, status := range n.schedules.Load().Statuses() {
		topic := status.Partition.Topic
		isLoading[topic] = isLoading[topic] || status.IsLoading
		sum := byTopic[topic]
		sum.Topic = topic
		sum.Pending += status.Pending
		sum.Overdue += status.Overdue
		if due := time.UnixMilli(int64(status.NextDue)); status.NextDue != 0 && (sum.NextDue.IsZero() || due.Before(sum.NextDue)) {
			sum.NextDue = due
		}
		byTopic[topic] = sum
	}
	for topic, sum := range byTopic {
		if !isLoading[topic] {
			stats = append(stats, sum)
		}
	}
	return stats
}
