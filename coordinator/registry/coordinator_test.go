package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
)

// reservedIDs is the metadata of a test.
type reservedIDs struct {
	sync.Mutex
	highest int32
}

func (r *reservedIDs) Reserve(_ context.Context, above int32) (first, last int32, _ error) {
	r.Lock()
	defer r.Unlock()
	first = max(r.highest, above) + 1
	r.highest = first + 2
	return first, r.highest, nil
}

func (r *reservedIDs) Reserved() (highest, skipped int32) {
	r.Lock()
	defer r.Unlock()
	return r.highest, 0
}

func openStore(t *testing.T) *kv.Store {
	store, err := kv.OpenFS("store", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// Writers add versions while appends fail or end without a result, callers give up, leaders change, and in half of
// the runs the log loses its end. No id is acknowledged twice, and without such a loss every acknowledged version stays.
func TestIDsAndVersionsUnderFaults(t *testing.T) {
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			random, losesRecords := rand.New(rand.NewPCG(seed, 1)), seed%2 == 1
			log := &shardtest.Log{FailsRandomly: true, Rand: rand.New(rand.NewPCG(seed, 2)), CommitDelay: 20 * time.Millisecond}
			c := New(Options{Topic: "t", Journal: log, Store: openStore(t), Log: slog.New(slog.DiscardHandler), IDs: &reservedIDs{}})
			defer c.Close()
			var partition wire.TopicIDPartition
			var mu sync.Mutex
			acked := map[int32]Version{}
			for epoch := range wire.LeaderEpoch(6) {
				c.StartLeading(partition, epoch)
				var writers sync.WaitGroup
				for range 8 {
					patience := time.Duration(10+random.IntN(300)) * time.Millisecond
					writers.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), patience)
						defer cancel()
						var v Version
						err := c.Update(ctx, func(tx *Tx) (err error) {
							v = Version{Subject: "s", Number: int32(len(tx.Versions("s")) + 1)}
							if v.ID, err = tx.NewID(ctx); err == nil {
								tx.PutSchema(&Schema{ID: v.ID})
								tx.PutVersion(v)
							}
							return err
						})
						mu.Lock()
						defer mu.Unlock()
						if _, isUsed := acked[v.ID]; err == nil && isUsed {
							t.Errorf("seed %d: the id %d is given twice", seed, v.ID)
						} else if err == nil {
							acked[v.ID] = v
						}
					})
				}
				<-time.After(time.Duration(random.IntN(200)) * time.Millisecond) // of simulated time
				c.StopLeading(partition)
				writers.Wait()
				if synctest.Wait(); losesRecords {
					log.Cut(len(log.Batches) / 2)
				}
			}
			c.StartLeading(partition, 6)
			err := c.View(t.Context(), func(tx *Tx) (bool, error) {
				for _, want := range acked {
					if got, _ := tx.Version("s", want.Number); got != want && !losesRecords {
						return false, fmt.Errorf("%+v was acknowledged, and the registry has %+v", want, got)
					}
				}
				return true, nil
			})
			if err != nil || len(acked) == 0 {
				t.Errorf("seed %d, with %d acknowledged versions: %v", seed, len(acked), err)
			}
		})
	}
}

func TestAResultWithoutChangesNeedsAConfirmedLeader(t *testing.T) {
	c := New(Options{Topic: "t", Journal: &shardtest.Log{}, Store: openStore(t), Log: slog.New(slog.DiscardHandler), IDs: &reservedIDs{},
		Confirm: func(_ wire.TopicIDPartition, _ wire.LeaderEpoch, _ time.Duration, done func(bool)) { done(false) }})
	defer c.Close()
	c.StartLeading(wire.TopicIDPartition{}, 0)
	wait.Until(t, "the registry is loaded", func() bool { return c.View(t.Context(), func(*Tx) (bool, error) { return false, nil }) == nil })
	missing := errors.New("no such subject")
	for name, err := range map[string]error{
		"the newest state":     c.View(t.Context(), func(*Tx) (bool, error) { return true, nil }),
		"a failed read":        c.View(t.Context(), func(*Tx) (bool, error) { return false, missing }),
		"an update of nothing": c.Update(t.Context(), func(*Tx) error { return nil }),
		"a refused update":     c.Update(t.Context(), func(*Tx) error { return missing }),
	} {
		if err != ErrNotLeader {
			t.Errorf("%s: %v, want %v", name, err, ErrNotLeader)
		}
	}
}

func TestAScanSeesTheChangesOfItsTransaction(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	key := func() string { return fmt.Sprintf("%02b%02b", random.IntN(4), random.IntN(4))[:1+random.IntN(4)] }
	for round := range 200 {
		partition, model := openStore(t).Partition(kv.Schemas, 0), map[string]string{}
		stored := partition.NewBatch()
		for range random.IntN(20) {
			k := key()
			stored.Set([]byte(k), []byte("stored"))
			model[k] = "stored"
		}
		if err := stored.Commit(kv.Applied{}); err != nil {
			t.Fatal(err)
		}
		e := entries{store: partition.Snapshot()}
		for range random.IntN(10) {
			if k := key(); random.IntN(2) == 0 {
				e.set(k, nil)
				delete(model, k)
			} else {
				e.set(k, []byte("changed"))
				model[k] = "changed"
			}
		}
		prefix, from, most := key()[:1], key(), 1+random.IntN(12)
		var got, want []string
		for k, v := range e.scan(prefix, from) {
			if got = append(got, k+string(v)); len(got) == most {
				break
			}
		}
		for _, k := range slices.Sorted(maps.Keys(model)) {
			if strings.HasPrefix(k, prefix) && k >= from && len(want) < most {
				want = append(want, k+model[k])
			}
		}
		if err := errors.Join(e.err, e.store.Close()); err != nil || !slices.Equal(got, want) {
			t.Fatalf("round %d: got %q (%v), want %q", round, got, err, want)
		}
	}
}
