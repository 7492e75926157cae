package logdirs

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// newCopier returns a copier between two empty logs.
func newCopier(t *testing.T) *copier {
	s, _ := newBroker(t).open()
	if err := s.Add(replica(0), replica(1)); err != nil {
		t.Fatal(err)
	}
	return &copier{source: s.Log(replica(0).Key()), to: s.Log(replica(1).Key())}
}

func noPause(context.Context, int, time.Duration) {}

// writeBatch appends one batch, in which each of the values is also the key of its record.
func writeBatch(t *testing.T, l *storage.Log, epoch wire.LeaderEpoch, values ...string) {
	t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{})
	for _, v := range values {
		if err := b.Append(1, []byte(v), []byte(v), nil); err != nil {
			t.Fatal(err)
		}
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if _, code, err := l.AppendAsLeader(storage.Append{Batches: h, LeaderEpoch: epoch}); err != nil || code != wire.ErrNone {
		t.Fatal(err, code)
	}
}

func TestALogThatStartsWithinABatchIsCopied(t *testing.T) {
	c := newCopier(t)
	writeBatch(t, c.source, 1, "a", "b", "c")
	if _, err := c.source.SetLogStart(1); err != nil {
		t.Fatal(err)
	}
	if err := c.catchUp(t.Context(), noPause); err != nil || c.to.Start() != 1 || c.to.End() != 3 {
		t.Errorf("the copy has the offsets from %d to %d, and the error is %v; want from 1 to 3", c.to.Start(), c.to.End(), err)
	}
}

// Epoch 2 starts at offset 2, with a record that compaction removes.
func TestACopyInheritsTheEpochsAndTheCompactionOfItsSource(t *testing.T) {
	c := newCopier(t)
	for i, value := range []string{"a", "b", "b", "b"} {
		writeBatch(t, c.source, wire.LeaderEpoch(1+i/2), value)
	}
	err := errors.Join(c.source.SetOptions(storage.Options{Compaction: &storage.Compaction{}}), c.source.Roll())
	_, checkpointErr := c.source.Checkpoint()
	_, cleanErr := c.source.Clean(storage.Cleaning{Limit: 4, Keys: clean.NewOffsetMap(4096, clean.Seed{})})
	if err := errors.Join(err, checkpointErr, cleanErr, c.catchUp(t.Context(), noPause)); err != nil {
		t.Fatal(err)
	}
	if _, end := c.to.EpochEndOffset(1); end != 2 || c.to.CleanedTo() != 4 || read(t, c.to) != "a b" {
		t.Errorf("the copy has %q, is cleaned up to %d, and its first epoch ends at %d; want \"a b\", 4 and 2", read(t, c.to), c.to.CleanedTo(), end)
	}
}

func TestDamageIsNotCopied(t *testing.T) {
	for name, position := range map[string]int64{"base offset": 6, "leader epoch": 15, "record": batch.HeaderSize + 2} {
		c := newCopier(t)
		writeBatch(t, c.source, 1, "a")
		f, err := os.OpenFile(storage.SegmentFile(c.source.Dir(), 0), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte{9}, position); errors.Join(err, f.Close()) != nil {
			t.Fatal(err)
		}
		if err := c.catchUp(t.Context(), noPause); !errors.Is(err, storage.ErrCorrupt) || c.to.End() != 0 {
			t.Errorf("corrupt %s: the copy ends at %d, and the error is %v; want an empty copy and ErrCorrupt", name, c.to.End(), err)
		}
	}
}
