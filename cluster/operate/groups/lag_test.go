package groups

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
)

// The time of a record comes from the header of its batch. Not every header has the time of the
// first record, and not every batch has a record for consumers.
func TestTimestampOfTheFirstUnreadRecord(t *testing.T) {
	type batches = []kmsg.RecordBatch
	records := func(attributes int16, first, last int64) kmsg.RecordBatch {
		return kmsg.RecordBatch{Attributes: attributes, FirstTimestamp: first, MaxTimestamp: last, NumRecords: 11, ProducerID: 7}
	}
	aborted := records(0x10, 500, 500)
	marker := records(0x30, 600, 600)
	ofOtherProducer := records(0x10, 700, 700)
	ofOtherProducer.ProducerID++
	for name, c := range map[string]struct {
		batches batches
		want    wire.Timestamp
	}{
		"times of the producer":       {batches{records(0, 1000, 2000)}, 1500},
		"time of the broker":          {batches{records(0x08, 1000, 2000)}, 2000},
		"delete horizon":              {batches{records(0x40, 90_000, 2000)}, 2000},
		"the first has no timestamp":  {batches{records(0, -1, 2000)}, 2000},
		"emptied by compaction":       {batches{{MaxTimestamp: 2000}}, backlog.CaughtUp},
		"aborted":                     {batches{aborted, aborted, marker}, backlog.CaughtUp},
		"committed after an abort":    {batches{aborted, marker, records(0x10, 800, 900)}, 800},
		"committed within an abort":   {batches{aborted, ofOtherProducer, marker}, 700},
		"too many batches to look at": {slices.Repeat(batches{aborted}, 1001), 500},
	} {
		answer := kmsg.FetchResponseTopicPartition{AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 7}}}
		for _, b := range c.batches {
			b.FirstOffset, b.Magic, b.Length, b.LastOffsetDelta = answer.LastStableOffset, 2, 49, 10
			answer.RecordBatches = b.AppendTo(answer.RecordBatches)
			answer.LastStableOffset += 11
		}
		s := fetchSearch{unreadSearch: &unreadSearch{}, Search: backlog.Search{Next: 5}}
		hasEnded := s.readAnswer(&answer, fetch.Committed)
		if got := s.Since(wire.Offset(answer.LastStableOffset)); !hasEnded || got != c.want {
			t.Errorf("%s: got %d, %v; want %d", name, got, hasEnded, c.want)
		}
	}
}
