package operate

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ReplicaCounts returns, by topic, how many replicas its partitions have. Metadata lists the old and the new
// replicas of a partition that is being moved, so the length of a list is not always that number. If no partition of
// a topic has all replicas in sync, ReplicaCounts requests the reassignments. If the user may not list those, the
// result is the length of the shortest list.
func (c *Client) ReplicaCounts(ctx context.Context, topics ...kadm.TopicDetail) map[string]int {
	var moves map[TopicPartition]Reassignment
	out, isAsked := make(map[string]int, len(topics)), false
	for _, t := range topics {
		count, isSure := ReplicaCount(t, moves)
		if !isSure && !isAsked {
			isAsked = true
			moves, _ = ListReassignments(ctx, c.Kafka) // see above
			count, _ = ReplicaCount(t, moves)
		}
		out[t.Topic] = count
	}
	return out
}

// ReplicaCount returns the fewest replicas that a partition of a topic has at the end of its move. It is sure if one
// of these partitions has all replicas in sync.
func ReplicaCount(t kadm.TopicDetail, moves map[TopicPartition]Reassignment) (count int, isSure bool) {
	if len(t.Partitions) == 0 {
		return 0, true
	}
	count = math.MaxInt
	for _, p := range t.Partitions {
		n := SettledCount(p, moves)
		isSure = isSure && n >= count || n <= count && len(p.ISR) == len(p.Replicas)
		count = min(count, n)
	}
	return count, isSure
}

// SettledCount returns how many replicas a partition has at the end of its move.
func SettledCount(p kadm.PartitionDetail, moves map[TopicPartition]Reassignment) int {
	if move, ok := moves[TopicPartition{p.Topic, p.Partition}]; ok {
		return len(move.Target())
	}
	return len(p.Replicas)
}
