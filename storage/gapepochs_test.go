package storage

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

func TestCopyKeepsTheStartsOfEpochsInACrash(t *testing.T) {
	for name, c := range map[string]struct {
		starts   []wire.Offset // of the epochs from 0 on
		isHidden bool
	}{
		"one epoch":              {[]wire.Offset{0}, false},
		"between two batches":    {[]wire.Offset{0, 3}, false},
		"at the start of a gap":  {[]wire.Offset{0, 4}, false},
		"within a gap":           {[]wire.Offset{0, 6}, true},
		"at the end of a gap":    {[]wire.Offset{0, 9}, true},
		"several in one gap":     {[]wire.Offset{0, 4, 5, 7}, true},
		"before the first batch": {[]wire.Offset{0, 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var source logcopy.Description
			for i, start := range c.starts {
				source.Epochs = append(source.Epochs, wire.EpochStart{Epoch: wire.LeaderEpoch(i), Start: start})
			}
			var batches []byte
			for _, offset := range []wire.Offset{2, 3, 9} {
				h := batch.Header(testBatch{records: 1, valueBytes: 1}.encode())
				h.SetBaseOffset(offset)
				h.SetLeaderEpoch(source.EpochAt(offset))
				batches = append(batches, h...)
			}
			if got := hidesEpochStart(batches, 0, source.Epochs); got != c.isHidden {
				t.Errorf("hidesEpochStart returns %t, want %t", got, c.isHidden)
			}
			files := testFS(t)
			l, _ := testLog(t, files, &testCheckpointStore{}, Options{})
			if err := (Receiver{l}).Apply(logcopy.Decision{Kind: logcopy.Continue}, batches, &source); err != nil {
				t.Fatal(err)
			}
			for crash := range 2 { // the log is not closed, and gets no checkpoint
				l, _ = testLog(t, files, &testCheckpointStore{}, Options{})
				if got := l.EpochStarts(10); !slices.Equal(got, source.Epochs) {
					t.Fatalf("after crash %d the epochs are %v, want %v", crash+1, got, source.Epochs)
				}
			}
		})
	}
}
