package streams

import "github.com/kraftgo/kraftgo/wire/message"

// TaskBytes returns about how much memory the tasks of a heartbeat's topology take. A short topology can have many.
// The function partitions returns the partition count of a topic, or 0 if it does not exist.
func TaskBytes(q *message.StreamsGroupHeartbeatRequest, partitions func(topic string) int) int {
	const bytesOfTask = 128 // in the target, the assignment and Group.holders
	if q.Topology == nil || TopologyBytes(q) > MaxTopologyBytes {
		return 0
	}
	// A subtopology whose inputs are still missing has at most as many tasks as the widest one.
	tasks, widest, unknown := 0, 0, 0
	for _, s := range q.Topology.Subtopologies {
		n := 0
		for _, name := range s.SourceTopics {
			n = max(n, partitions(name))
		}
		for _, topic := range s.RepartitionSourceTopics {
			n = max(n, partitions(topic.Name), int(topic.Partitions))
		}
		if tasks, widest = min(tasks+min(n, MaxTasks), MaxTasks), max(widest, n); n == 0 {
			unknown++
		}
	}
	return bytesOfTask * min(tasks+unknown*min(widest, MaxTasks), MaxTasks)
}
