package shard_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// damagedLog is a log in which the batch at offset 2 may have a flipped bit.
type damagedLog struct {
	*shardtest.Log
	bit       atomic.Int32 // -1: none
	hasNoCopy atomic.Bool
	resolves  atomic.Int32
}

func (l *damagedLog) Read(p wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error) {
	b, err := l.Log.Read(p, from, maxBytes)
	if bit := l.bit.Load(); bit >= 0 && from == 2 {
		b[bit/8] ^= 1 << (bit % 8)
		return nil, &segment.DamageError{From: 2, To: 3, Bytes: b, Err: errors.New("a bit has flipped")}
	}
	return b, err
}

func (l *damagedLog) ResolveDamage(wire.TopicIDPartition, wire.Offset, wire.Offset) bool {
	l.resolves.Add(1)
	return l.hasNoCopy.Load()
}

// newDamagedLog returns a log in which the second of two records of victim is at offset 2.
func newDamagedLog(t *testing.T) *damagedLog {
	l := &damagedLog{Log: &shardtest.Log{}}
	l.bit.Store(-1)
	b := newBroker(t, l)
	defer b.Close()
	b.StartLeading(id, 1)
	for i, account := range []string{"victim", "before", "victim", "behind"} {
		b.do(func(a *accounts, reply func(wire.ErrorCode)) {
			a.Write([]shard.Record{balanceRecord(account, int64(i))}, reply)
		})
	}
	return l
}

// describe returns the balances after some time, or the refusal.
func (b broker) describe() (text string) {
	<-time.After(5 * time.Second) // on the fake clock
	if code := b.do(func(a *accounts, reply func(wire.ErrorCode)) {
		for _, account := range []string{"before", "victim", "behind"} {
			if a.IsDamaged([]byte(account)) {
				text += "corrupt "
			} else {
				text += fmt.Sprint(a.balances[account], " ")
			}
		}
		reply(wire.ErrNone)
	}); code != wire.ErrNone {
		return code.String()
	}
	return text
}

func (b broker) want(t *testing.T, when, want string) {
	t.Helper()
	if got := b.describe(); got != want {
		t.Fatalf("%s: got %q, want %q", when, got, want)
	}
}

// Without a sound copy, a flipped bit costs no other key, and never gives an old or wrong value.
func TestAShardGoesOnBehindDamageWithoutACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDamagedLog(t)
		l.hasNoCopy.Store(true)
		b := newBroker(t, l)
		defer b.Close()
		for bit := range int32(8 * len(l.Batches[2])) {
			l.bit.Store(bit)
			b.StartLeading(id, 2+wire.LeaderEpoch(bit))
			want := "1 corrupt 3 "
			if bit < 8*17 { // the checksum is right
				want = "1 2 3 "
			}
			b.want(t, fmt.Sprint("bit ", bit), want)
		}
		b.do(func(a *accounts, reply func(wire.ErrorCode)) {
			a.balances["victim"] = 7
			a.Write([]shard.Record{balanceRecord("victim", 7)}, reply)
		})
		b.want(t, "after a new record", "1 7 3 ")
		b.StartLeading(id, 10_000)
		b.want(t, "after the next election", "1 7 3 ")
	})
}

func TestARepairRebuildsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newDamagedLog(t)
		l.bit.Store(8*batch.HeaderSize + 100)
		b := newBroker(t, l)
		defer b.Close()
		b.StartLeading(id, 2)
		b.want(t, "while a copy may exist", wire.ErrCoordinatorLoadInProgress.String())
		l.hasNoCopy.Store(true)
		b.want(t, "without a copy", "1 corrupt 3 ")
		before := l.resolves.Load()
		if b.describe(); l.resolves.Load() == before {
			t.Error("the shard has stopped to look for an intact copy")
		}
		l.bit.Store(-1)
		b.StartLeading(id, 3)
		b.want(t, "after the repair", "1 2 3 ")
	})
}

// Release 0.3 verified nothing, and its changes look like those of CommitUnverified.
func TestAStoreOfAnEarlierReleaseIsBuiltAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, isFollower := range []bool{false, true} {
			l := newDamagedLog(t)
			b := newBroker(t, l)
			b.StartLeading(id, 1)
			b.want(t, "at first", "1 2 3 ")
			b.StopLeading(id)
			synctest.Wait()
			l.Append(id, 1, shard.Batch{Bytes: slices.Clone(l.Batches[2])}, func(wire.Offset, wire.ErrorCode) {})
			store, wrong := b.store.Partition(99, 0), balanceRecord("victim", 5428871)
			changes := store.NewBatch()
			changes.Set(wrong.Key, wrong.Value)
			applied, err := store.Applied()
			if applied.Next++; errors.Join(err, changes.CommitUnverified(applied)) != nil {
				t.Fatal("the store cannot be changed")
			}
			if isFollower {
				b.StopLeading(id)
				synctest.Wait()
				if value, err := store.Get(wrong.Key); err != nil || slices.Equal(value, wrong.Value) {
					t.Errorf("a follower keeps the wrong value (%v)", err)
				}
			}
			b.StartLeading(id, 2)
			b.want(t, "after the upgrade", "1 2 3 ")
			b.Close()
		}
	})
}

// backwardLog is a log whose batch at offset 2 has the base offset 0, which no checksum covers.
type backwardLog struct {
	*shardtest.Log
	reads atomic.Int32
}

func (l *backwardLog) Read(p wire.TopicIDPartition, from wire.Offset, maxBytes int) ([]byte, error) {
	if l.reads.Add(1) > 1000 {
		return nil, errors.New("the reader is in a loop")
	}
	b, err := l.Log.Read(p, from, maxBytes)
	if from == 2 {
		clear(b[:8])
	}
	return b, err
}

func TestABatchWithTooLowAnOffsetIsNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &backwardLog{Log: newDamagedLog(t).Log}
		b := newBroker(t, l)
		defer b.Close()
		b.StartLeading(id, 2)
		synctest.Wait()
		if n := l.reads.Load(); n > 10 {
			t.Errorf("the log was read %d times in a row", n)
		}
	})
}
