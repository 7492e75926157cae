package storage

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/logcopy"
)

func TestEachDeletionIsReportedWithItsOffsetsAndReason(t *testing.T) {
	retain := func(l *Log) error { _, err := l.Retain(3); return err }
	for name, c := range map[string]struct {
		options Options
		remove  func(*Log) error
		want    []Deletion
	}{
		"nothing is due": {Options{}, retain, nil},
		"size and age":   {Options{RetentionBytes: 4000, RetentionAge: time.Second}, retain, []Deletion{{0, 1, DeletedBySize}, {1, 3, DeletedByAge}}},
		"start":          {Options{}, func(l *Log) error { _, err := l.SetLogStart(2); return err }, []Deletion{{0, 2, DeletedOnRequest}}},
		"truncation":     {Options{}, func(l *Log) error { _, err := l.Truncate(1); return err }, []Deletion{{1, 4, DeletedAsDivergent}}},
		"new copy":       {Options{}, func(l *Log) error { return l.TruncateFullyAndStartAt(9) }, []Deletion{{0, 4, DeletedForNewCopy}}},
		"tier": {Options{}, func(l *Log) error {
			if err := l.Tiers().MoveToTier(0, logcopy.Position{Offset: 2, LastEpoch: l.EpochAt(1)}, []byte("place")); err != nil {
				return err
			}
			_, err := Deleter{l, DeletedAtLeader}.SetLogStart(1)
			return err
		}, []Deletion{{0, 2, DeletedFromLocalFiles}, {0, 1, DeletedAtLeader}}},
		"compaction": {compactedOptions, func(l *Log) error {
			_, err := l.Clean(Cleaning{Limit: 4, Keys: clean.NewOffsetMap(1<<20, clean.Seed{})})
			return err
		}, []Deletion{{0, 3, DeletedByCompaction}}},
	} {
		var got []Deletion
		c.options.SegmentBytes = 2048
		l, _ := testLog(t, testFS(t), &testCheckpointStore{}, c.options)
		l.config.OnDeletion = func(d Deletion) { got = append(got, d) }
		for range 4 { // a segment each
			mustAppend(t, l, testBatch{valueBytes: 1500})
		}
		if _, err := l.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		if err := c.remove(l); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, error %v; want %v", name, got, err, c.want)
		}
		l.Abandon()
	}
}
