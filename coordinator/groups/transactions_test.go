package groups

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// recordedStep is a recorded request that changed offsets, with the state of Kafka after it.
type recordedStep struct {
	what    string      // the request
	end     wire.Offset // the end of the log of __consumer_offsets after the request
	answers string      // what Kafka then answered to the OffsetFetch requests of the recording
}

// readRecording returns the log in testdata/transactions, with the steps in which it was written,
// and the id of the topic "t". README.md in that folder describes the files.
func readRecording(t *testing.T) (batches [][]byte, steps []recordedStep, topicID wire.TopicID) {
	t.Helper()
	raw, err := os.ReadFile("testdata/transactions/consumer_offsets.log")
	if err != nil {
		t.Fatal(err)
	}
	for len(raw) > 0 {
		h, rest, err := batch.Next(raw)
		if err != nil {
			t.Fatal(err)
		}
		batches, raw = append(batches, h), rest
	}
	var r batch.Record
	var first record.OffsetCommitValue
	h := batch.Header(batches[0])
	if it := h.Iterate(h.Records()); !it.Next(&r) {
		t.Fatal(it.Err())
	}
	if _, err := record.Decode(&first, r.Value); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("testdata/transactions/answers.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(string(text), "\n\n") {
		var s recordedStep
		lines := strings.SplitN(strings.TrimSpace(block)+"\n", "\n", 3)
		s.what, s.answers = strings.TrimPrefix(lines[0], "# "), lines[2]
		if _, err := fmt.Sscanf(lines[1], "end %d", &s.end); err != nil {
			t.Fatalf("%q: %v", block, err)
		}
		steps = append(steps, s)
	}
	return batches, steps, first.TopicID
}

// answers returns what the coordinator answers to the OffsetFetch requests of the recording, as
// text in the form of answers.txt.
func (r *testCoordinator) answers() string {
	var out strings.Builder
	for _, group := range []string{"g", "h", "i", "j"} {
		for _, stable := range []bool{false, true} {
			for _, all := range []bool{false, true} {
				q := message.OffsetFetchRequestGroup{GroupID: group}
				if !all {
					q.Topics = []message.OffsetFetchRequestGroupTopic{{Name: "t", PartitionIndexes: []wire.Partition{0, 1, 2}}}
				}
				answer := make(chan *message.OffsetFetchResponse, 1)
				r.c.FetchOffsets(Caller{Version: 9}, &message.OffsetFetchRequest{Groups: []message.OffsetFetchRequestGroup{q}, RequireStable: stable},
					func(a *message.OffsetFetchResponse) { answer <- a })
				a := (<-answer).Groups[0]
				if a.ErrorCode != wire.ErrNone {
					r.t.Fatalf("fetch of group %s: got %s, want no error", group, a.ErrorCode)
				}
				var found []string
				for _, t := range a.Topics {
					for _, p := range t.Partitions {
						if p.ErrorCode != wire.ErrNone {
							found = append(found, fmt.Sprintf("t-%d=%s", p.PartitionIndex, p.ErrorCode))
						} else if p.CommittedOffset >= 0 {
							found = append(found, fmt.Sprintf("t-%d=%d", p.PartitionIndex, p.CommittedOffset))
						}
					}
				}
				if slices.Sort(found); len(found) > 0 {
					fmt.Fprintf(&out, "%s stable=%t all=%t %s\n", group, stable, all, strings.Join(found, " "))
				}
			}
		}
	}
	return out.String()
}

// For offsets that are committed in transactions, the coordinator gives the same answers as Kafka
// after each step of a recording: while the transactions are open, and after their ends. It makes
// no difference whether the coordinator has read the whole log, or continues with a store that it
// or a follower has written before.
func TestTransactionalOffsetsAreTheSameAsInKafka(t *testing.T) {
	batches, steps, topicID := readRecording(t)
	if len(steps) < 20 || steps[len(steps)-1].end != batch.Header(batches[len(batches)-1]).NextOffset() {
		t.Fatalf("the recording has %d steps, want at least 20, and the last one at the end of the log", len(steps))
	}
	for name, nextStore := range map[string]func(r *testCoordinator, last *kv.Store) *kv.Store{
		"whole log":       func(r *testCoordinator, _ *kv.Store) *kv.Store { return openStore(r.t) },
		"rest of the log": func(_ *testCoordinator, last *kv.Store) *kv.Store { return last },
		"after a follower": func(r *testCoordinator, last *kv.Store) *kv.Store {
			r.start(last)
			r.c.FollowedLogGrew(wire.TopicIDPartition{Topic: offsetsTopicID}, shard.MaxUnappliedBytes)
			synctest.Wait()
			r.c.Close()
			return last
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &testCoordinator{t: t, log: &shardtest.Log{}}
				r.presentTopic.Store(&topicID)
				store, rest := openStore(t), batches
				for i, s := range steps {
					for r.log.End < s.end {
						r.log.Batches, r.log.End = append(r.log.Batches, rest[0]), batch.Header(rest[0]).NextOffset()
						rest = rest[1:]
					}
					store = nextStore(r, store)
					r.lead(store, offsetsTopicID, wire.LeaderEpoch(i+1))
					if got := r.answers(); got != s.answers {
						t.Errorf("after %q at offset %d, the answers are\n%swant\n%s", s.what, s.end, got, s.answers)
					}
					r.c.Close()
				}
			})
		})
	}
}

// The answers are also those of Kafka if the same coordinator runs all the time, and itself writes
// the records and markers of the recording.
func TestTransactionalOffsetsAreTheSameAsInKafkaWithoutARestart(t *testing.T) {
	batches, steps, topicID := readRecording(t)
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.presentTopic.Store(&topicID)
		r.leadInEpoch1(openStore(t))
		defer func() { r.c.Close() }()
		for _, s := range steps {
			for r.log.End < s.end {
				r.write(batches[0])
				batches = batches[1:]
			}
			if got := r.answers(); got != s.answers {
				t.Errorf("after %q at offset %d, the answers are\n%swant\n%s", s.what, s.end, got, s.answers)
			}
		}
	})
}

// write makes the coordinator write the records of a batch, and waits until they are committed. It
// gives all records to the owner "g". The owner only matters to requests that come during this
// wait, and there are none.
func (r *testCoordinator) write(raw []byte) {
	r.t.Helper()
	h := batch.Header(raw)
	r.onShard(func(s *groupShard, reply func(wire.ErrorCode)) {
		if h.Control() {
			marker, err := batch.ParseMarker(h)
			if err != nil {
				panic(err)
			}
			s.EndTransaction(marker, 2, reply)
			return
		}
		var records []shard.Record
		var b batch.Record
		for it := h.Iterate(h.Records()); it.Next(&b); {
			records = append(records, shard.Record{Key: b.Key, Value: b.Value})
		}
		s.WriteInTransaction(shard.Producer{ID: h.ProducerID(), Epoch: h.ProducerEpoch()}, "g", records, reply)
	})
}

// commitIn commits an offset of group g in the transaction of a producer.
func (r *testCoordinator) commitIn(producer wire.ProducerID, p wire.Partition, o wire.Offset) {
	r.t.Helper()
	value := record.OffsetCommitValue{TopicID: r.topicID("t"), Offset: o, CommitTimestamp: time.Now().UnixMilli(), ExpireTimestamp: -1}
	records := []shard.Record{{Key: offsetKey("g", "t", p), Value: record.Append(nil, &value, 4)}}
	r.onShard(func(s *groupShard, reply func(wire.ErrorCode)) {
		s.WriteInTransaction(shard.Producer{ID: producer}, "g", records, reply)
	})
}

func (r *testCoordinator) endTransaction(producer wire.ProducerID, commit bool) {
	r.t.Helper()
	r.onShard(func(s *groupShard, reply func(wire.ErrorCode)) {
		s.EndTransaction(batch.Marker{ProducerID: producer, Commit: commit}, 2, reply)
	})
}

// onShard calls f on the shard's goroutine, and waits until f replies.
func (r *testCoordinator) onShard(f func(s *groupShard, reply func(wire.ErrorCode))) {
	r.t.Helper()
	code := make(chan wire.ErrorCode, 1)
	reply := func(c wire.ErrorCode) { code <- c }
	r.c.driver.Submit(0, func(m shard.Machine) { f(m.(*groupShard), reply) }, reply)
	if c := <-code; c != wire.ErrNone {
		r.t.Fatalf("got %s, want no error", c)
	}
}

// An offset does not expire while an open transaction may replace it, and the group of this offset
// is not deleted. A group that has only pending offsets is not deleted either. After the
// transaction was aborted, the offsets and the group are deleted.
func TestPendingOffsetsKeepTheirGroup(t *testing.T) {
	for _, committed := range []bool{true, false} {
		t.Run(fmt.Sprintf("committed=%t", committed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &testCoordinator{t: t, log: &shardtest.Log{}}
				r.leadInEpoch1(openStore(t))
				if committed {
					r.mustCommit("g", 0, 1)
				}
				r.commitIn(7, 0, 2)
				r.c.Close()
				r.start(openStore(t)) // the group is made anew from its offsets
				r.c.opts.Config.OffsetsRetention, r.c.opts.Config.OffsetsRetentionCheck = time.Minute, time.Minute
				r.c.StartLeading(wire.TopicIDPartition{Topic: offsetsTopicID}, 2)
				defer r.c.Close()
				groups := func() (n int) {
					r.onShard(func(s *groupShard, reply func(wire.ErrorCode)) {
						n = len(s.groups)
						reply(wire.ErrNone)
					})
					return n
				}
				<-time.After(5 * time.Minute)
				want := "-1"
				if committed {
					want = "1"
				}
				if got := r.fetchAnswer("g", 0, false); got != want || groups() != 1 {
					t.Errorf("after five minutes of an open transaction there are %d groups, and the offset is %s; want one and %s", groups(), got, want)
				}
				r.endTransaction(7, false)
				<-time.After(2 * time.Minute)
				if got := r.fetchAnswer("g", 0, true); got != "-1" || groups() != 0 {
					t.Errorf("two minutes after the transaction was aborted there are %d groups, and the offset is %s; want none and -1", groups(), got)
				}
			})
		})
	}
}

// When a group is deleted, its pending offsets are deleted too. The end of the transaction does not
// bring them back.
func TestADeletedGroupHasNoPendingOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("g", 0, 1)
		r.commitIn(7, 0, 2)
		r.commitIn(7, 1, 2)
		deleted := make(chan wire.ErrorCode, 1)
		r.c.Delete(Caller{Version: 2}, &message.DeleteGroupsRequest{GroupsNames: []string{"g"}}, func(a *message.DeleteGroupsResponse) { deleted <- a.Results[0].ErrorCode })
		if code := <-deleted; code != wire.ErrNone {
			t.Fatalf("delete the group: got %s, want no error", code)
		}
		for _, when := range []string{"before", "after"} {
			for p := range wire.Partition(2) {
				if got := r.fetchAnswer("g", p, true); got != "-1" {
					t.Errorf("%s the end of the transaction, partition %d of the deleted group has the offset %s, want -1", when, p, got)
				}
			}
			if when == "before" {
				r.endTransaction(7, true)
			}
		}
	})
}

// The pending offsets of a deleted topic are deleted with the committed ones. But if a transaction
// has an offset for a new topic with the same name, that one is kept.
func TestPendingOffsetsOfADeletedTopicAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("g", 0, 1)
		r.commitIn(7, 0, 2)
		r.commitIn(7, 1, 2)
		r.mustCommit("g", 2, 1)
		r.presentTopic.Store(&wire.TopicID{4})
		r.commitIn(8, 2, 3)
		r.c.TopicsDeleted()
		<-time.After(time.Minute)
		for p, want := range []string{"-1", "-1", wire.ErrUnstableOffsetCommit.String()} {
			if got := r.fetchAnswer("g", wire.Partition(p), true); got != want {
				t.Errorf("a minute after the topic was deleted, partition %d has the offset %s, want %s", p, got, want)
			}
		}
		r.endTransaction(7, true)
		r.endTransaction(8, true)
		<-time.After(time.Minute)
		for p, want := range []string{"-1", "-1", "3"} {
			if got := r.fetchAnswer("g", wire.Partition(p), true); got != want {
				t.Errorf("after the ends of the transactions, partition %d has the offset %s, want %s", p, got, want)
			}
		}
	})
}
