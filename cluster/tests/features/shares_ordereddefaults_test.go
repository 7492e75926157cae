package features

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// failFirst releases each of some deliveries of offset 0, which has the key a.
func (m *member) failFirst(times int) {
	m.Helper()
	for count := 1; count <= times; count++ {
		m.want(fmt.Sprintf("[0:a:%d]", count))
		m.answer(0, release)
	}
}

func (s *shareSite) problems() string {
	h, err := health.Get(s.ctx, operate.NewClient(s.client))
	return fmt.Sprint(h.Problems, err)
}

func TestAnOrderedQueueGivesNoRecordUpByDefault(t *testing.T) {
	s := newOrderedSite(t, nil)
	m := s.join("m")
	s.writeKeys("a", "a")
	m.failFirst(12)
	s.await("the record at offset 0 has failed 5 times or more", s.problems)
	s.node.Restart()
	m.want("[0:a:13]")
	m.answer(0, reject)
	m.want("[1:a:1]")
	s.await("[] <nil>", s.problems)
}

func TestAnOrderedQueueGivesARecordUpOnRequest(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]func(*shareSite){
		"the limit of the group":   func(s *shareSite) { s.setGroup("share.delivery.count.limit=5") },
		"the limit of the brokers": func(s *shareSite) { s.set(kmsg.ConfigResourceTypeBroker, "", "group.share.delivery.count.limit=5") },
		"a dead letter topic": func(s *shareSite) {
			s.create("dlq.t", "errors.deadletterqueue.group.enable=true")
			s.setGroup("errors.deadletterqueue.topic.name=dlq.t")
		},
		"an upgrade that is not finalized": func(s *shareSite) { s.check(setLevel(s.ctx, s.node, metadata.MinLevel)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newOrderedSite(t, nil)
			request(s)
			m := s.join("m")
			s.writeKeys("a", "a")
			m.failFirst(5)
			m.want("[1:a:1]")
		})
	}
}

func TestAnOrderedQueueBacksOffByDefault(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	inForce := func() string {
		group := operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"}
		delays, err := operate.NewClient(s.client).Settings(s.ctx, group, config.ShareRetryDelay, config.ShareMaxRetryDelay)
		s.check(err)
		return *delays[0].Value + " to " + *delays[1].Value + "."
	}
	m := s.join("m")
	s.await("0 to 0.", inForce)
	s.setGroup("kraftgo.share.ordering=key")
	s.await("1000 to 60000.", inForce)

	s.writeKeys("a")
	m.want("[0:a:1]")
	before := time.Now()
	m.answer(0, release)
	m.want("[0:a:2]")
	if waited := time.Since(before); waited < 900*time.Millisecond { // a slow machine only makes it longer
		t.Errorf("the retry came after %s, want a second", waited)
	}

	s.setGroup("kraftgo.share.retry.delay.ms=5")
	s.await("5 to 0.", inForce)
}

func TestAnOrderedQueueSkipsAbortedRecordsByDefault(t *testing.T) {
	s := newOrderedSite(t, nil)
	m := s.join("m")
	s.writeAborted("a")
	s.writeKeys("a")
	m.wantAll("2:a:1")
}

// The keys that were read at one isolation level say nothing about the records of the other.
func TestAnOrderedQueueFollowsAChangeOfTheIsolationLevel(t *testing.T) {
	s := newOrderedSite(t, nil)
	m := s.join("m")
	s.writeKeys("a", "b")
	s.writeAborted("a")
	s.writeKeys("a")
	m.want("[0:a:1]") // the queue has read all keys, but a member's first grant has one record
	s.setGroup("share.isolation.level=read_uncommitted")
	m.answer(0, accept)
	m.wantAll("1:b:1 2:a:1")
}

// writeAborted writes a record and its abort marker.
func (s *shareSite) writeAborted(key string) {
	s.Helper()
	c := s.newClient(kgo.TransactionalID("aborts"))
	s.check(c.BeginTransaction())
	r := &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(key)}
	s.check(c.ProduceSync(s.ctx, r).FirstErr())
	s.check(c.EndTransaction(s.ctx, kgo.TryAbort))
	s.await(fmt.Sprint("ends at ", r.Offset+2), func() string {
		ends, _ := s.admin.ListCommittedOffsets(s.ctx, "t")
		return fmt.Sprint("ends at ", ends["t"][0].Offset)
	})
}

func TestNoPartitionsAreAddedWhileAnOrderedQueueHasUnfinishedRecords(t *testing.T) {
	s, _, _ := newSiteWithTopicElsewhere(t, 1)
	s.create("other")
	grow := func(topic string, partitions int) string {
		answers, err := s.admin.UpdatePartitions(s.ctx, partitions, topic)
		s.check(err)
		return fmt.Sprint(answers[topic].Err, " ", answers[topic].ErrMessage)
	}
	m := s.join("m")
	s.writeKeys("a")
	if got := grow("t", 2); got != "<nil> " {
		t.Errorf("with an unordered group: got %s, want success", got)
	}
	s.setGroup(orderedGroup...)
	const want = "overtake 1 record that the ordered queue g has not finished"
	if got := grow("t", 3); !strings.Contains(got, want) {
		t.Errorf("with a waiting record: got %s, want %q", got, want)
	}
	m.want("[0:a:1]")
	if got, other := grow("t", 3), grow("other", 3); !strings.Contains(got, want) || other != "<nil> " {
		t.Errorf("with a record in flight: got %s, and for another topic %s; want %q, and success", got, other, want)
	}
	m.answer(0, accept)
	if got := grow("t", 3); got != "<nil> " {
		t.Errorf("without lag: got %s, want success", got)
	}
	open := s.newClient(kgo.TransactionalID("open"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.check(open.BeginTransaction())
	s.check(open.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Key: []byte("a")}).FirstErr())
	if got := grow("t", 4); !strings.Contains(got, want) {
		t.Errorf("with an open transaction: got %s, want %q", got, want)
	}
}
