package backup

import (
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// The log is that of a leader after an unclean election: it has 10 records of epoch 0, and then 90 of epoch 2.
func TestWhichChainsALogContinues(t *testing.T) {
	log, _, err := storage.Open(storage.Config{FS: vfs.NewMem(), Dir: "/t-0"}, storage.Options{Replicated: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Abandon()
	for o := range wire.Offset(100) {
		h, _ := batch.Empty(o, o+1, wire.LeaderEpoch(2*min(o/10, 1)))
		if _, code, err := log.AppendAsFollower(h); err != nil || code != wire.ErrNone {
			t.Fatal(code, err)
		}
	}
	at := func(o wire.Offset, epoch wire.LeaderEpoch) bucket.Mark {
		return bucket.Mark{Position: logcopy.Position{Offset: o, LastEpoch: epoch}}
	}
	for name, c := range map[string]struct {
		start wire.Offset
		mark  bucket.Mark
		want  bool
	}{
		"the common part":                    {0, at(10, 0), true},
		"an empty one at the log's start":    {0, bucket.EmptyAt(0), true},
		"records that the election has lost": {0, at(50, 0), false},
		"past the end":                       {0, at(101, 2), false},
		"the common part, trimmed since":     {40, at(10, 0), false},
		"an empty one, trimmed since":        {40, bucket.EmptyAt(0), false},
		"one that began empty in lost part":  {40, bucket.EmptyAt(40), false},
	} {
		if got := (source{log, 2, 100}).continues(&bucket.Chain{ID: 1, Start: c.start}, c.mark); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A chain that is chosen and then refused would leave all points loose. The log is a restored one, cleaned up to 80.
func TestAChainThatALogContinuesCanBeFilled(t *testing.T) {
	log, _, err := storage.Open(storage.Config{FS: vfs.NewMem(), Dir: "/t-0"}, storage.Options{Replicated: true})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Abandon()
	var batches []byte
	for o := range wire.Offset(100) {
		h, _ := batch.Empty(o, o+1, 0)
		batches = append(batches, h...)
	}
	begin := logcopy.Decision{Kind: logcopy.Begin, Compaction: logcopy.Compaction{CleanedTo: 80, RemovedBelow: 80}, MustStore: true}
	if err := (storage.Receiver{Log: log}).Apply(begin, batches, nil); err != nil {
		t.Fatal(err)
	}
	s, chain := source{log, 2, 100}, &bucket.Chain{ID: 1}
	for epoch, want := range []bool{true, false} {
		mark := bucket.Mark{Position: logcopy.Position{Offset: 10}, Compaction: logcopy.Compaction{CleanedTo: 80, CleanedEpoch: wire.LeaderEpoch(epoch)}}
		_, _, err := s.fill(chain, storage.Source{Log: log})(nil, 1<<20, mark)
		if got := s.continues(chain, mark); got != want || (err == nil) != want {
			t.Errorf("cleaned in epoch %d: the log continues the chain: %v, and fills it with the error %v; want %v", epoch, got, err, want)
		}
	}
}
