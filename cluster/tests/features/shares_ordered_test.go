package features

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// Locks last a minute, so that none ends by itself. Retries are immediate.
var orderedGroup = []string{"kraftgo.share.ordering=key", "share.record.lock.duration.ms=60000", "kraftgo.share.retry.delay.ms=0"}

func newOrderedSite(t *testing.T, settings map[string]string) *shareSite {
	s := newShareSite(t, settings)
	s.create("t")
	s.setGroup(orderedGroup...)
	return s
}

// writeKeys writes one batch with a record for each key, which is its value too. "null" stands for no key.
func (s *shareSite) writeKeys(keys ...string) {
	s.Helper()
	c, first := s.newClient(kgo.ManualFlushing()), kgo.AbortingFirstErrPromise(s.client)
	defer c.Close()
	for _, key := range keys {
		r := &kgo.Record{Topic: "t", Key: append([]byte{}, key...), Value: []byte(key)}
		if key == "null" {
			r.Key = nil
		}
		c.Produce(s.ctx, r, first.Promise())
	}
	s.check(c.Flush(s.ctx))
	s.check(first.Err())
}

// wantAll fetches until a response has no records, and compares all deliveries.
func (m *member) wantAll(want string) {
	m.Helper()
	var all []string
	m.await("done", func() string {
		got := m.fetch()
		if got == "[]" && (len(all) > 0 || want == "") {
			return "done"
		} else if got != "[]" && strings.HasPrefix(got, "[") {
			all = append(all, strings.Trim(got, "[]"))
		}
		return got
	})
	if got := strings.Join(all, " "); got != want {
		m.Fatalf("%s gets %s, want %s", m.id, got, want)
	}
	if m.unacquired > 0 {
		m.Fatalf("the responses to %s have %d records that it has not acquired, want none", m.id, m.unacquired)
	}
}

func (s *shareSite) blocked() string {
	described, err := groups.Describe(s.ctx, operate.NewClient(s.client), groups.Group{Group: "g", Type: groups.ShareGroup})
	if r := described.Lag().Share; err == nil && r != nil && r.Blocked != nil {
		return fmt.Sprintf("%d blocked", *r.Blocked)
	}
	return fmt.Sprint(err)
}

func TestARecordWaitsForTheEarlierOnesWithItsKey(t *testing.T) {
	s := newOrderedSite(t, nil)
	m, other := s.join("m"), s.join("other")
	s.writeKeys("a", "a", "b", "null", "null", "", "", "b")
	m.wantAll("0:a:1 2:b:1 3:null:1 4:null:1 5::1")
	s.await("3 blocked", s.blocked)
	if got := nodetest.Metric(t, s.node, `kraftgo_share_records_blocked{group="g",topic="t"}`); got != 3 {
		t.Errorf("the metric has %d blocked records, want 3", got)
	}
	other.wantAll("")
	m.answer(0, release)
	other.wantAll("0:a:2")
	m.answer(2, reject)
	other.answer(0, accept)
	other.wantAll("1:a:1 7:b:1")
	s.await("1 blocked", s.blocked)
}

func TestAKeyWaitsForARetryAndForADeadLetter(t *testing.T) {
	s := newOrderedSite(t, nil)
	s.setGroup("kraftgo.share.retry.delay.ms=3600000", "errors.deadletterqueue.topic.name=dlq.t")
	m := s.join("m")
	s.writeKeys("a", "b", "a", "b")
	m.wantAll("0:a:1 1:b:1")
	m.answer(0, release, reject)
	s.node.Restart()
	s.writeKeys("c")
	m.wantAll("4:c:1")
	s.create("dlq.t", "errors.deadletterqueue.group.enable=true")
	m.wantAll("3:b:1")
}

func TestAKeyStaysLockedAfterALostConnectionAndARestart(t *testing.T) {
	s := newOrderedSite(t, nil)
	cutOff, leaving, m := s.join("cut-off"), s.join("leaving"), s.join("m")
	s.writeKeys("a", "a")
	cutOff.wantAll("0:a:1")
	s.writeKeys("b", "b")
	leaving.wantAll("2:b:1")
	cutOff.client.Close()
	leaving.close(2, release)
	m.wantAll("2:b:1")
	s.node.Restart()
	s.writeKeys("c")
	m.wantAll("4:c:1")
	s.await("Waiting:2 InFlight:3", s.status)
}

// close closes the member's session, with acknowledgements for the offsets from first on.
func (m *member) close(first int64, actions ...int8) {
	m.Helper()
	m.epoch = -1
	m.answer(first, actions...)
}

func TestAClosingMemberDelaysARecordOnlyTheSecondTime(t *testing.T) {
	s := newOrderedSite(t, nil)
	s.setGroup("kraftgo.share.retry.delay.ms=3600000")
	m := s.join("m")
	s.writeKeys("a", "b", "c")
	m.wantAll("0:a:1 1:b:1 2:c:1")
	m.close(0, release, accept)
	s.node.Restart()
	m.wantAll("0:a:1 2:c:1")
	m.close(0, release)
	s.await("InFlight:0 Delayed:2", s.status)
}

// Only the first return of a record is free.
func TestTheLocksOfAnEarlierLeaderEnd(t *testing.T) {
	wait.Long(t)
	s := newOrderedSite(t, map[string]string{"group.share.min.record.lock.duration.ms": "1000"})
	m := s.join("m")
	s.writeKeys("a", "a")
	m.wantAll("0:a:1")
	s.setGroup("share.record.lock.duration.ms=1000")
	s.setGroup("kraftgo.share.retry.delay.ms=3600000")
	s.node.Restart()
	m.want("[0:a:1]")
	s.node.Restart()
	s.await("InFlight:0 Delayed:1", func() string { m.wantAll(""); return s.status() })
}

// The key of a record that is gone is not known, and its member may still work on it.
func TestAHeldRecordThatWasDeletedBlocksAllLaterOnes(t *testing.T) {
	s := newShareSite(t, nil)
	s.create("t")
	m, other := s.join("m"), s.join("other")
	s.writeKeys("a")
	m.want("[0:a:1]")
	s.writeKeys("a")
	_, err := s.admin.DeleteRecords(s.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
	s.check(err)
	s.setGroup(orderedGroup...)
	other.wantAll("")
	m.answer(0, accept)
	other.wantAll("1:a:1")
}

// A key that is read from a damaged batch could be another one.
func TestAnOrderedQueueStopsAtADamagedBatch(t *testing.T) {
	s := newOrderedSite(t, nil)
	m := s.join("m")
	for _, key := range []string{"key", "key", "other"} {
		s.writeKeys(key)
	}
	name := filepath.Join(s.node.Dir(), "logs", "t-0", "00000000000000000000.log")
	raw, err := os.ReadFile(name)
	s.check(err)
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	s.check(err)
	defer f.Close()
	second := 12 + int(raw[11])
	at := int64(second + bytes.Index(raw[second:], []byte("key")))
	_, err = f.WriteAt([]byte("j"), at)
	s.check(err)
	m.want("[0:key:1]")
	s.await("KAFKA_STORAGE_ERROR", m.fetch)
	s.await("the key at offset 1 cannot be read", func() string { m.fetch(); return s.status() })
	_, err = f.WriteAt([]byte("k"), at)
	s.check(err)
	m.wantAll("2:other:1")
}

func TestAStalledQueueNamesTheOffsetAndNotTheKey(t *testing.T) {
	wait.Long(t)
	s := newOrderedSite(t, map[string]string{"cluster.memory.queues.bytes": "1"})
	m := s.join("m")
	s.writeKeys("first")
	s.writeKeys(append(strings.Fields(strings.Repeat("secret ", 200)), "last")...)
	m.wantAll("0:first:1 1:secret:1")
	s.await("the record at offset 1 is not finished", func() string {
		m.wantAll("")
		h, err := health.Get(s.ctx, operate.NewClient(s.client))
		if text := fmt.Sprint(h.Problems, s.status()); strings.Contains(text, "secret") {
			t.Fatalf("a report has the key: %s", text)
		}
		return fmt.Sprint(h.Problems, err)
	})
	s.set(kmsg.ConfigResourceTypeBroker, "", "cluster.memory.queues.bytes=0")
	m.wantAll("201:last:1")
	s.await("199 blocked", s.blocked)
}

func TestOneFetchOfManyPartitionsKeepsToTheMemoryBound(t *testing.T) {
	const partitions, records = 20, 20_000
	s := newShareSite(t, map[string]string{"cluster.memory.queues.bytes": fmt.Sprint(5 << 20)})
	created, err := s.admin.CreateTopic(s.ctx, widePartitions, 1, nil, "t")
	s.check(err)
	s.setGroup(orderedGroup...)
	other, m := s.join("other"), s.join("m")
	s.await("[]", other.fetch)
	m.topicID, m.leader = created.ID, other.leader
	m.fetchWide(0)
	writer := s.newClient(kgo.ManualFlushing(), kgo.MaxBufferedRecords(partitions*records))
	for i := range partitions * records {
		writer.Produce(s.ctx, &kgo.Record{Topic: "t", Partition: int32(i % partitions), Key: []byte("k")}, nil)
	}
	s.check(writer.Flush(s.ctx))
	m.fetchWide(0)
	var blocked int
	if _, err := fmt.Sscan(s.blocked(), &blocked); err != nil || blocked == 0 || blocked > 4*records {
		t.Errorf("%d records are in the look-ahead (%v), want those of a few partitions", blocked, err)
	}
}

// The client fetches ahead, and would wait an hour for more bytes, or with its acknowledgements.
func TestAnOrderedQueueDoesNotWaitForMoreBytes(t *testing.T) {
	s := newOrderedSite(t, nil)
	s.setGroup("share.auto.offset.reset=earliest")
	s.writeKeys("a", "a", "a")
	c := s.newClient(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(time.Hour))
	for got := 0; got < 3; {
		fetches := c.PollFetches(s.ctx)
		s.check(fetches.Err())
		got += fetches.NumRecords()
	}
}
