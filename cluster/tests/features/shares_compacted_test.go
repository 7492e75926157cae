package features

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var quickCleaner = map[string]string{"log.cleaner.backoff.ms": "20"}

// compact makes t a compacted topic, and waits until its first record is at an offset.
func (s *shareSite) compact(first int64) {
	s.Helper()
	s.set(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy=compact", "max.compaction.lag.ms=1")
	s.await(fmt.Sprint(first, " is first"), func() string {
		c := s.newClient(kgo.ConsumeTopics("t"))
		defer c.Close()
		fetches := c.PollRecords(s.ctx, 1)
		s.check(fetches.Err())
		return fmt.Sprint(fetches.Records()[0].Offset, " is first")
	})
}

func TestAGrantHasNoOffsetsThatCompactionHasRemoved(t *testing.T) {
	s := newShareSite(t, quickCleaner)
	s.create("t")
	m := s.join("m")
	s.writeKeys("a", "b", "a", "c", "d", "a")
	s.writeKeys("a")
	s.compact(1)
	m.want("[1:b:1 3:c:1 4:d:1 6:a:1]")
	s.await("{Waiting:0 InFlight:4 ", s.status)
}

func TestAnOrderedQueuePassesBlockedRecordsThatCompactionHasRemoved(t *testing.T) {
	s := newOrderedSite(t, quickCleaner)
	m := s.join("m")
	s.writeKeys("a", "a", "a", "a")
	m.want("[0:a:1]")
	s.compact(3)
	m.answer(0, accept)
	m.want("[3:a:1]")
}
