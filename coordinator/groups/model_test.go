package groups

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
	"github.com/kraftgo/kraftgo/wire/record"
)

// modelOffset is a committed or pending offset, with the place of its record in the log.
type modelOffset struct{ at, offset wire.Offset }

// offsetsOf returns what the whole log says: the committed offsets, and for each producer the
// pending ones. The keys are GROUP/PARTITION.
func offsetsOf(t *testing.T, log *shardtest.Log) (committed map[string]modelOffset, pending map[wire.ProducerID]map[string]modelOffset) {
	committed, pending = map[string]modelOffset{}, map[wire.ProducerID]map[string]modelOffset{}
	for _, raw := range log.Batches {
		h := batch.Header(raw)
		if h.Control() {
			m, err := batch.ParseMarker(h)
			if err != nil {
				t.Fatal(err)
			}
			for key, o := range pending[m.ProducerID] {
				if last, ok := committed[key]; m.Commit && (!ok || last.at < o.at) {
					committed[key] = o
				}
			}
			delete(pending, m.ProducerID)
			continue
		}
		var r batch.Record
		for it := h.Iterate(h.Records()); it.Next(&r); {
			k, _, err := record.DecodeGroupKey(r.Key)
			if err != nil {
				t.Fatal(err)
			}
			commit, ok := k.(*record.OffsetCommitKey)
			if !ok {
				continue
			}
			key := fmt.Sprintf("%s/%d", commit.Group, commit.Partition)
			var v record.OffsetCommitValue
			switch {
			case r.Value == nil:
				delete(committed, key)
				for _, offsets := range pending {
					delete(offsets, key)
				}
				continue
			default:
				if _, err := record.Decode(&v, r.Value); err != nil {
					t.Fatal(err)
				}
			}
			into := committed
			if p := h.ProducerID(); p != wire.NoProducerID {
				if pending[p] == nil {
					pending[p] = map[string]modelOffset{}
				}
				into = pending[p]
			}
			into[key] = modelOffset{r.Offset, v.Offset}
		}
	}
	return committed, pending
}

// fetchAnswer returns the answer for one partition: an offset, or an error code.
func (r *testCoordinator) fetchAnswer(group string, p wire.Partition, stable bool) string {
	answer := make(chan string, 1)
	r.c.FetchOffsets(Caller{Version: 9}, &message.OffsetFetchRequest{RequireStable: stable, Groups: []message.OffsetFetchRequestGroup{
		{GroupID: group, Topics: []message.OffsetFetchRequestGroupTopic{{Name: "t", PartitionIndexes: []wire.Partition{p}}}},
	}}, func(a *message.OffsetFetchResponse) {
		if a.Groups[0].ErrorCode != wire.ErrNone {
			answer <- "group: " + a.Groups[0].ErrorCode.String()
			return
		}
		p := a.Groups[0].Topics[0].Partitions[0]
		if p.ErrorCode != wire.ErrNone {
			answer <- p.ErrorCode.String()
			return
		}
		answer <- fmt.Sprint(p.CommittedOffset)
	})
	return <-answer
}

// After random commits, transactions and deletions, an OffsetFetch request returns what follows
// from the whole log. Meanwhile, some appends fail or have an unknown result. The coordinator is
// also restarted: with its store, with a store that has lost its last writes, or with an empty one.
func TestOffsetsAreWhatTheLogSays(t *testing.T) { synctest.Test(t, offsetsAreWhatTheLogSays) }

func offsetsAreWhatTheLogSays(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 11))
		fs := vfs.NewCrashableMem()
		open := func() *kv.Store {
			store, err := kv.OpenFS("offsets", fs)
			if err != nil {
				t.Fatal(err)
			}
			return store
		}
		store := open()
		r := &testCoordinator{t: t, log: &shardtest.Log{Rand: rng, BatchesPerRead: 1 + int(seed%5)*10}}
		r.lead(store, offsetsTopicID, 1)
		for i := range 150 {
			r.log.Lock()
			r.log.FailsRandomly = rng.IntN(4) == 0
			r.log.Unlock()
			key := offsetKey(fmt.Sprintf("g%d", rng.IntN(2)), "t", wire.Partition(rng.IntN(2)))
			value := record.Append(nil, &record.OffsetCommitValue{TopicID: r.topicID("t"), Offset: wire.Offset(i), ExpireTimestamp: -1}, 4)
			producer := shard.Producer{ID: wire.ProducerID(rng.IntN(3))}
			ended := make(chan wire.ErrorCode, 1)
			reply := func(code wire.ErrorCode) { ended <- code }
			action := rng.IntN(10)
			r.c.driver.Submit(0, func(m shard.Machine) {
				s := m.(*groupShard)
				switch action {
				case 0:
					s.Write([]shard.Record{{Key: key}}, reply)
				case 1, 2:
					s.EndTransaction(batch.Marker{ProducerID: producer.ID, Commit: rng.IntN(3) > 0}, 2, reply)
				case 3, 4, 5:
					s.Write([]shard.Record{{Key: key, Value: value}}, reply)
				default:
					s.WriteInTransaction(producer, "", []shard.Record{{Key: key, Value: value}}, reply)
				}
			}, reply)
			<-ended
			if rng.IntN(10) == 0 {
				r.c.Close()
				if rng.IntN(3) == 0 { // the store may lose its last writes
					fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
				}
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				if rng.IntN(4) == 0 { // the store is lost
					fs = vfs.NewCrashableMem()
				}
				store = open()
				r.lead(store, offsetsTopicID, wire.LeaderEpoch(i+2))
			}
			committed, pending := offsetsOf(t, r.log)
			for _, group := range []string{"g0", "g1"} {
				for p := range wire.Partition(2) {
					key, want := fmt.Sprintf("%s/%d", group, p), "-1"
					if o, ok := committed[key]; ok {
						want = fmt.Sprint(o.offset)
					}
					if got := r.fetchAnswer(group, p, false); got != want {
						t.Fatalf("seed %d step %d: offset of %s is %s, want %s", seed, i, key, got, want)
					}
					for _, offsets := range pending {
						if _, ok := offsets[key]; ok {
							want = wire.ErrUnstableOffsetCommit.String()
						}
					}
					if got := r.fetchAnswer(group, p, true); got != want {
						t.Fatalf("seed %d step %d: stable offset of %s is %s, want %s", seed, i, key, got, want)
					}
				}
			}
		}
		r.c.Close()
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
