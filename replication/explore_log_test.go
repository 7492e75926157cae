//go:build explore

package replication

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// toyRecord is a record: its leader epoch, and a unique number as its value.
type toyRecord struct {
	epoch wire.LeaderEpoch
	value int8
}

// toyEpoch is an entry of the epoch cache: the first offset of a leader epoch.
type toyEpoch struct {
	epoch wire.LeaderEpoch
	start wire.Offset
}

// toyLog is a model of [storage.Log] for a log that starts at 0. Its slices are never changed in
// place, so that copies may share them.
type toyLog struct {
	records []toyRecord
	durable wire.Offset // the records below this offset are synced
	epochs  []toyEpoch  // the epoch cache, in ascending order
}

func (l *toyLog) end() wire.Offset { return wire.Offset(len(l.records)) }

func (l *toyLog) marks() Marks { return Marks{l.end(), l.durable} }

// assignEpoch adds an entry to the epoch cache: an epoch and the offset at which it begins. If the
// latest entry is of this epoch already, assignEpoch changes nothing. Otherwise it first removes
// the entries of epochs that begin at this offset or later, since these have no records. If a
// remaining entry is of this epoch or a later one, assignEpoch adds none.
func (l *toyLog) assignEpoch(epoch wire.LeaderEpoch, start wire.Offset) {
	n := len(l.epochs)
	if n > 0 && l.epochs[n-1].epoch == epoch {
		return
	}
	for n > 0 && l.epochs[n-1].start >= start {
		n--
	}
	if n > 0 && l.epochs[n-1].epoch >= epoch {
		l.epochs = l.epochs[:n:n]
		return
	}
	l.epochs = append(slices.Clone(l.epochs[:n]), toyEpoch{epoch, start})
}

func (l *toyLog) latestEpoch() wire.LeaderEpoch {
	if n := len(l.epochs); n > 0 {
		return l.epochs[n-1].epoch
	}
	return wire.NoLeaderEpoch
}

// endOf looks up an epoch in the epoch cache. It is the [logcopy.EpochEnds] of the log.
func (l *toyLog) endOf(epoch wire.LeaderEpoch) (wire.LeaderEpoch, wire.Offset) {
	n := len(l.epochs)
	if epoch == wire.NoLeaderEpoch || n == 0 {
		return wire.NoLeaderEpoch, -1
	}
	if epoch == l.epochs[n-1].epoch {
		return epoch, l.end()
	}
	i := slices.IndexFunc(l.epochs, func(e toyEpoch) bool { return e.epoch > epoch })
	switch i {
	case -1:
		return wire.NoLeaderEpoch, -1
	case 0:
		return epoch, l.epochs[0].start
	}
	return l.epochs[i-1].epoch, l.epochs[i].start
}

func (l *toyLog) position() logcopy.Position {
	p := logcopy.Position{Offset: l.end(), LastEpoch: wire.NoLeaderEpoch}
	if len(l.records) > 0 {
		p.LastEpoch = l.records[len(l.records)-1].epoch
	}
	return p
}

// appendRecords appends records. It returns false if a record has a lower epoch than the record
// before it, since a real log refuses such a record.
func (l *toyLog) appendRecords(records ...toyRecord) (ok bool) {
	for _, r := range records {
		if n := len(l.records); n > 0 && l.records[n-1].epoch > r.epoch {
			return false
		}
		l.assignEpoch(r.epoch, l.end())
		l.records = append(l.records[:len(l.records):len(l.records)], r)
	}
	return true
}

func (l *toyLog) truncate(to wire.Offset) {
	if to >= l.end() {
		return
	}
	l.records = l.records[:to:to]
	l.durable = min(l.durable, to)
	l.cutEpochs(to)
}

func (l *toyLog) cutEpochs(end wire.Offset) {
	if i := slices.IndexFunc(l.epochs, func(e toyEpoch) bool { return e.start >= end }); i >= 0 {
		l.epochs = l.epochs[:i:i]
	}
}

// recover does the same as [storage.Open] after a crash that has left only the records below the
// given offset.
func (l *toyLog) recover(end wire.Offset) {
	l.truncate(end)
	l.durable = l.end()
	// If truncate had no record to remove, it has kept the epochs that begin at the end of the log.
	// These have no records, and storage.Open removes them.
	l.cutEpochs(l.end())
}

// After any steps, a toyLog has the same end, durable end and epochs as a storage.Log.
func TestToyLogIsLikeStorage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		fs := vfs.NewMem()
		if err := fs.Mkdir("/d"); err != nil {
			t.Fatal(err)
		}
		open := func() *storage.Log {
			log, _, err := storage.Open(storage.Config{FS: fs, Dir: "/d/t-0", Schedule: func(*storage.Log) {}, Now: func() time.Time { return time.UnixMilli(0) }}, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			return log
		}
		log, toy := open(), toyLog{}
		epoch := wire.LeaderEpoch(0)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "what") {
			case 0, 1:
				e := max(epoch, toy.latestEpoch())
				if _, code, err := log.AppendAsLeader(storage.Append{Batches: oneRecord(t, e), LeaderEpoch: e}); code != wire.ErrNone || err != nil {
					t.Fatal(code, err)
				}
				toy.appendRecords(toyRecord{epoch: e})
			case 2:
				to := wire.Offset(rapid.IntRange(0, int(toy.end())).Draw(t, "to"))
				if _, err := log.Truncate(to); err != nil {
					t.Fatal(err)
				}
				toy.truncate(to)
			case 3:
				if epoch++; epoch > toy.latestEpoch() {
					log.AssignEpoch(epoch)
					toy.assignEpoch(epoch, toy.end())
				}
			case 4:
				if err := log.Sync(); err != nil {
					t.Fatal(err)
				}
				toy.durable = toy.end()
			case 5:
				log = open()
				toy.recover(toy.end())
			}
			if log.End() != toy.end() || log.Durable() != toy.durable || log.LatestEpoch() != toy.latestEpoch() {
				t.Fatalf("storage.Log has end %d, durable end %d and latest epoch %d; the toyLog is %+v; want the same in both", log.End(), log.Durable(), log.LatestEpoch(), toy)
			}
			for e := wire.NoLeaderEpoch; e <= epoch+1; e++ {
				gotEpoch, gotEnd := log.EpochEndOffset(e)
				if wantEpoch, wantEnd := toy.endOf(e); gotEpoch != wantEpoch || gotEnd != wantEnd {
					t.Fatalf("end of epoch %d: storage.Log returns (%d, %d), the toyLog (%d, %d): %+v; want the same from both", e, gotEpoch, gotEnd, wantEpoch, wantEnd, toy)
				}
			}
			for o, r := range toy.records {
				if got := log.EpochAt(wire.Offset(o)); got != r.epoch {
					t.Fatalf("the record at offset %d has epoch %d in storage.Log, and %d in the toyLog; want the same in both", o, got, r.epoch)
				}
			}
		}
	})
}

func oneRecord(t *rapid.T, epoch wire.LeaderEpoch) []byte {
	var b batch.Builder
	b.Reset(batch.Template{LeaderEpoch: epoch})
	if err := b.Append(1, nil, []byte("v"), nil); err != nil {
		t.Fatal(err)
	}
	h, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return slices.Clone(h)
}
