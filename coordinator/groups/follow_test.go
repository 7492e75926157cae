package groups

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// A follower applies the log to its store as the log grows. So it has little left to read when it
// becomes leader. If it becomes leader while it applies the log, it continues at the same place.
func TestAFollowerAppliesTheLogAsItGrows(t *testing.T) {
	const batches = 50
	id := wire.TopicIDPartition{Topic: offsetsTopicID}
	for name, c := range map[string]struct {
		after time.Duration // the time from the growth of the log until the broker becomes leader; each batch takes a second to read
		// reads is the maximum number of reads after that: one for each batch that is left, and one
		// at the log's end.
		reads int64
	}{
		"long after":       {10 * time.Minute, 1},
		"while it applies": {20*time.Second + time.Millisecond, batches - 20 + 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &testCoordinator{t: t, log: &shardtest.Log{}}
				r.leadInEpoch1(openStore(t))
				for i := range wire.Offset(batches) {
					r.mustCommit("g", 0, i)
				}
				r.c.Close()

				var reads atomic.Int64
				r.log.OnRead = func() { reads.Add(1); <-time.After(time.Second) }
				r.start(openStore(t))
				defer r.c.Close()
				r.c.FollowedLogGrew(id, shard.MaxUnappliedBytes-1)
				<-time.After(time.Minute)
				if n := reads.Load(); n != 0 {
					t.Fatalf("%d reads after the log has grown by less than shard.MaxUnappliedBytes, want none", n)
				}
				r.c.FollowedLogGrew(id, 1)
				<-time.After(c.after)
				before := reads.Load()
				r.c.StartLeading(id, 2)
				<-time.After(time.Minute)
				if got := r.fetch("g", 0); got != batches-1 {
					t.Errorf("offset %d, want %d, which was committed last", got, batches-1)
				}
				if n := reads.Load() - before; n > c.reads {
					t.Errorf("%d reads after the broker became leader, want at most %d", n, c.reads)
				}
			})
		})
	}
}

// A follower whose log has grown only a little applies it when the log is due for a cleaning. The
// next cleaning may then go up to the log's end.
func TestAFollowerAppliesALogThatIsDueForACleaning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id := wire.TopicIDPartition{Topic: offsetsTopicID}
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.leadInEpoch1(openStore(t))
		r.mustCommit("g", 0, 7)
		r.c.Close()
		_, end, _ := r.log.Bounds(id)

		r.start(openStore(t))
		defer r.c.Close()
		r.c.FollowedLogGrew(id, 100)
		if _, err := r.c.BeforeClean(id); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute)
		if limit, err := r.c.BeforeClean(id); limit != end || err != nil {
			t.Errorf("the second call of BeforeClean returned %d, %v; want %d, the end of the log", limit, err, end)
		}
	})
}

// The log of a follower is replaced by one with another history. For example, the store has applied
// 4 batches of the old log, and the new log has 2 batches. Then the store does not change until the
// new log has more than 4 batches. From then on, the store has only the offsets of the new log.
func TestAFollowerAppliesALogOfAnotherHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, id := openStore(t), wire.TopicIDPartition{Topic: offsetsTopicID}
		r := &testCoordinator{t: t, log: &shardtest.Log{}}
		r.lead(store, offsetsTopicID, 5)
		for i := range wire.Partition(4) {
			r.mustCommit("first", i, 10)
		}
		r.c.Close()
		applied, err := store.Partition(kv.ConsumerOffsets, 0).Applied()
		if err != nil {
			t.Fatal(err)
		}

		r.log.Cut(2)
		r.start(store)
		r.c.FollowedLogGrew(id, shard.MaxUnappliedBytes)
		synctest.Wait()
		if a, err := store.Partition(kv.ConsumerOffsets, 0).Applied(); err != nil || a != applied {
			t.Errorf("while the new log is shorter: the store is at %+v, error %v; want %+v as before", a, err, applied)
		}
		r.c.Close()

		r.lead(openStore(t), offsetsTopicID, 6)
		for i := range wire.Partition(6) {
			r.mustCommit("second", i, 20)
		}
		r.c.Close()
		r.start(store)
		defer r.c.Close()
		r.c.FollowedLogGrew(id, shard.MaxUnappliedBytes)
		synctest.Wait()
		for group, want := range map[string]int{"first": 2, "second": 6} {
			n := 0
			if err := store.Partition(kv.ConsumerOffsets, 0).Scan(offsetsPrefix(group), func(_, _ []byte) error { n++; return nil }); err != nil || n != want {
				t.Errorf("the store has %d offsets of group %s (%v), want %d", n, group, err, want)
			}
		}
	})
}
