package features

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The members would wait for an hour. So each gets a record only if the one before it has passed the offer on.
func TestABurstReachesAllWaitingMembers(t *testing.T) {
	t.Parallel()
	for name, partitions := range map[string]int32{"small sessions": 2, "sessions that park": widePartitions} {
		t.Run(name, func(t *testing.T) {
			s := newShareSite(t, nil)
			const members = 8
			got := make(chan string, members)
			for _, m := range s.startWide(partitions, members) {
				go func() { got <- m.fetchWide(time.Hour) }()
			}
			var keys []string
			for i := range members {
				keys = append(keys, fmt.Sprint(i))
			}
			s.writeKeys(keys...)
			seen := map[string]bool{}
			for range members {
				seen[<-got] = true
			}
			for i := range members {
				if !seen[fmt.Sprintf("partition 0, offset %d, delivery 1", i)] {
					t.Fatalf("the members got %v, want one record each", seen)
				}
			}
		})
	}
}

// startWide creates t with an ordered queue, and returns members whose sessions have all its partitions.
func (s *shareSite) startWide(partitions int32, members int) (all []*member) {
	s.Helper()
	created, err := s.admin.CreateTopic(s.ctx, partitions, 1, nil, "t")
	s.check(err)
	s.setGroup(orderedGroup...)
	first := s.join("first")
	s.await("[]", first.fetch)
	for i := range members {
		m := s.join(fmt.Sprint("m", i))
		m.topicID, m.leader, m.partitions = created.ID, first.leader, partitions
		for range 3 {
			s.await("nothing", func() string { return m.fetchWide(0) })
		}
		all = append(all, m)
	}
	return all
}

func TestAnOrderedQueueGivesAllPartitionsToAllMembers(t *testing.T) {
	s := newShareSite(t, nil)
	_, err := s.admin.CreateTopic(s.ctx, 4, 1, nil, "t")
	s.check(err)
	assigned := func() string {
		var sizes []int
		for _, id := range []string{"a", "b"} {
			s.join(id)
		}
		groups, err := s.admin.DescribeShareGroups(s.ctx, "g")
		s.check(err)
		for _, m := range groups["g"].Members {
			sizes = append(sizes, len(m.Assignment["t"]))
		}
		return fmt.Sprint(sizes)
	}
	s.node.AwaitMetadata()
	s.await("[2 2]", assigned)
	s.setGroup(orderedGroup...)
	s.await("[4 4]", assigned)
	s.set(kmsg.ConfigResourceTypeBroker, "", "group.share.max.share.sessions=4")
	s.await("[2 2]", assigned)
}
