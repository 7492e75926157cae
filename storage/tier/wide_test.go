package tier_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/storage/tier"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// slowStore delays and counts its reads.
type slowStore struct {
	store.Memory
	delay time.Duration
	reads atomic.Int64
}

func (s *slowStore) Get(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	s.reads.Add(1)
	if s.delay == 0 {
		// A timer that is due at once runs on the caller's thread. Go's race detector has one state
		// for all timers of a synctest bubble, and crashes if two threads use it together.
		return s.Memory.Get(ctx, name, limit, buffer)
	}
	select {
	case <-time.After(s.delay):
		return s.Memory.Get(ctx, name, limit, buffer)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

const batchesInPiece = 8

// position is that of a consumer in a partition.
type position struct {
	tier *storage.Tier
	next wire.Offset
}

func newColdPartitions(t *testing.T, partitions, pieces int, delay time.Duration) (*tier.Reader, *slowStore, []*position) {
	s := &slowStore{}
	b := &bucket.Bucket{Store: s, Keys: must(bucket.ParseKeys(bytes.Repeat([]byte("k"), 32)))}
	must(0, b.PutDescriptor(context.Background(), bucket.Descriptor{}))
	fill := func(b []byte, _ int, at bucket.Mark) ([]byte, bucket.Mark, error) {
		for range batchesInPiece {
			b = append(b, must(batch.Empty(at.Offset, at.Offset+1, 0))...)
			at.Offset++
		}
		return b, at, nil
	}
	var all []*position
	for range partitions {
		c := bucket.Chain{ID: bucket.NewID()}
		for range pieces {
			c = must(b.Extend(t.Context(), c, 1, bucket.Extension{Fill: fill}))
		}
		all = append(all, &position{tier: &storage.Tier{End: c.End.Offset, Place: bucket.Place{Chain: c.ID, Last: c.Head}.Encode()}})
	}
	s.delay = delay
	s.reads.Store(0)
	r := tier.NewReader(t.Context(), tier.Options{Bucket: func() (*bucket.Bucket, error) { return b, nil }, Log: slog.New(slog.DiscardHandler)})
	r.SetLimits(0)
	return r, s, all
}

// consume reads as fetch sessions do: a batch of each partition until the response is full, and
// those that were served come last in the next one.
func consume(t *testing.T, r *tier.Reader, all []*position, batchesInResponse int, pause time.Duration) {
	for fetches := 0; len(all) > 0; fetches++ {
		if fetches > 1000 {
			t.Fatalf("%d partitions are not read to their ends", len(all))
		}
		var waiting, served []*position
		for _, p := range all {
			part := must(r.Read(p.tier, storage.Request{From: p.next, UpTo: p.tier.End, MinOneBatch: len(served) < batchesInResponse}))
			if part.Size == 0 {
				waiting = append(waiting, p)
				continue
			}
			part.File.Release()
			p.next++
			if part.End != p.next {
				t.Fatalf("a read ends at offset %d, want %d", part.End, p.next)
			}
			if p.next < p.tier.End {
				served = append(served, p)
			}
		}
		all = append(waiting, served...)
		time.Sleep(pause)
	}
}

func TestAWideConsumerNeedsFewRequests(t *testing.T) {
	const partitions, pieces = 800, 2 // the cache has room for 512 pieces
	for name, pause := range map[string]time.Duration{"fast": 50 * time.Millisecond, "slow": 20 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, s, all := newColdPartitions(t, partitions, pieces, 30*time.Millisecond)
				consume(t, r, all, 50, pause)
				// A piece that was read ahead may lose its room once.
				if got, most := s.reads.Load(), int64(partitions*(1+2*pieces)); got > most {
					t.Errorf("%d requests for %d pieces, want at most %d", got, partitions*pieces, most)
				}
			})
		})
	}
}

func TestAbandonedPiecesGiveUpTheirRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, all := newColdPartitions(t, 601, 1, 0)
		for range 20 {
			for _, p := range all[1:] {
				must(r.Read(p.tier, storage.Request{UpTo: p.tier.End, MaxBytes: 1}))
			}
			synctest.Wait()
		}
		consume(t, r, all[:1], 1, 10*time.Millisecond)
	})
}

func TestASlowDownloadIsNotThrownAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, all := newColdPartitions(t, 1, 1, 5*time.Minute)
		consume(t, r, all, 1, time.Second)
	})
}

func TestAFailureLastsWhileItsObjectIsAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s, all := newColdPartitions(t, 2, 1, 0)
		lost := bucket.Piece{Ref: must(bucket.DecodePlace(all[0].tier.Place)).Last}
		must(0, s.Delete(t.Context(), lost.Name()))
		for second := range 20 {
			if err := r.LastingFailure(); err != nil && second < 10 {
				t.Fatalf("after %d s the failure %v counts as lasting", second, err)
			}
			_, _ = r.Read(all[0].tier, storage.Request{UpTo: 1, MinOneBatch: true})
			time.Sleep(time.Second)
		}
		consume(t, r, all[1:], 1, time.Second)
		if err := r.LastingFailure(); !bucket.IsLost(err) {
			t.Errorf("the lasting failure is %v, want the loss", err)
		}
		time.Sleep(time.Minute)
		if err := r.LastingFailure(); err != nil {
			t.Errorf("without a reader the lasting failure is %v, want none", err)
		}
	})
}

func TestAConsumerInOrderGetsPiecesAhead(t *testing.T) {
	const pieces, delay = 100, 30 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		r, _, all := newColdPartitions(t, 1, pieces, delay)
		begin := time.Now()
		deadline := wait.NewDeadline(t)
		for p := all[0]; p.next < p.tier.End; {
			deadline.Check("read up to %d, want %d", p.next, p.tier.End)
			part := must(r.Read(p.tier, storage.Request{From: p.next, UpTo: p.tier.End, MinOneBatch: true}))
			if part.Pending != nil {
				<-part.Pending.Done()
				continue
			}
			part.File.Release()
			p.next = part.End
		}
		if waits := int(time.Since(begin) / delay); waits > pieces/3 {
			t.Errorf("the consumer has waited for %d requests in a row, want at most %d", waits, pieces/3)
		}
	})
}
