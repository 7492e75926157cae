package groups

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/fetch"
)

// logBounds has the log start, the last stable offset and the high watermark of a partition.
type logBounds struct{ start, stable, end int64 }

func (b logBounds) refuseOffset(at operate.TopicPartition, offset int64) error {
	return operate.Refuse("%s has no offset %d: its offsets are %d to %d", at, offset, b.start, b.end-1)
}

// findLogBounds fails only for its partition: others of the topic may lack a leader.
func findLogBounds(ctx context.Context, c *operate.Client, at operate.TopicPartition) (logBounds, error) {
	var failure error
	pick := func(offsets operate.PartitionOffsets, err error) int64 {
		offset, ok := offsets[at.Topic][at.Partition]
		if !ok {
			failure = cmp.Or(failure, err, operate.Refuse("look up offsets of %s: its leader did not answer", at.LogName()))
		}
		return offset
	}
	var b logBounds
	b.start = pick(c.FindOffsets(ctx, operate.Position{Kind: operate.AtStart}, at.Topic))
	b.stable = pick(c.EndOffsets(ctx, true, at.Topic))
	b.end = pick(c.EndOffsets(ctx, false, at.Topic))
	return b, failure
}

// skipReader reads the records of a [Skip]. The brokers do not know the isolation level of a group's
// consumers, so it reads at both.
type skipReader struct {
	at operate.TopicPartition
	logBounds
	committed, uncommitted fetch.RecordReader
}

// first returns the first record in a range, or nil.
func (r skipReader) first(ctx context.Context, read fetch.RecordReader, from, end int64) (first *kgo.Record, _ error) {
	err := read(ctx, r.at, from, end, func(record *kgo.Record) bool {
		first = record // stays valid: a ReplicaReader never reuses the memory of a response
		return false
	})
	if errors.As(err, new(*fetch.ReplicaError)) {
		return nil, operate.Refuse("%w. 'kraftgo group reset' with --to offset:N moves a group without reading", err)
	}
	return first, err
}

// nextRecord returns the record that a read_committed consumer gets at an offset. It passes
// transaction markers, aborted records, and the gaps of compaction.
func (r skipReader) nextRecord(ctx context.Context, from int64) (*kgo.Record, error) {
	const ifUncommitted = "If the consumers have isolation.level=read_uncommitted, name the offset of their record"
	record, err := r.first(ctx, r.committed, from, r.stable)
	switch {
	case err != nil || record != nil:
		return record, err
	case r.stable < r.end:
		return nil, operate.Refuse("no record to skip: read_committed consumers of %s wait for a transaction that is open at offset %d, which 'kraftgo txn list' or 'kraftgo txn hanging' shows. %s",
			r.at, r.stable, ifUncommitted)
	}
	return nil, operate.Refuse("no record to skip: from offset %d on, %s has only transaction markers, aborted records or gaps. %s", from, r.at, ifUncommitted)
}

// recordAt returns the record at exactly an offset. The next one is no substitute, since the user's
// consumer cannot have failed at an offset without a record.
func (r skipReader) recordAt(ctx context.Context, offset int64) (*kgo.Record, error) {
	record, err := r.first(ctx, r.uncommitted, offset, offset+1)
	if err == nil && record == nil {
		err = operate.Refuse("%s has no record at offset %d: it is a transaction marker, or compaction has removed it. Check the offset, or leave it out to see the group's next record", r.at, offset)
	}
	return record, err
}

// countPassed sets Before, Aborted and IsEstimate for the records from an offset up to that of s.
func (r skipReader) countPassed(ctx context.Context, from int64, s *Skip) error {
	// Behind the last stable offset no record is known to be aborted, so all count.
	stable := min(max(r.stable, from), s.Offset)
	committed, committedRest, err := r.count(ctx, r.committed, from, stable)
	if err != nil {
		return err
	}
	all, _, err := r.count(ctx, r.uncommitted, from, stable-committedRest)
	if err != nil {
		return err
	}
	open, openRest, err := r.count(ctx, r.uncommitted, stable, s.Offset)
	s.Before = committed + committedRest + open + openRest
	s.Aborted = max(0, all-committed)
	s.IsEstimate = committedRest+openRest > 0
	return err
}

// These bound one count, since the named offset may be far from the committed one.
const (
	maxCountedRecords = 100_000
	maxCountedBytes   = 32 << 20
)

// count returns the number of records in a range, and that of the offsets at its end that it has
// not looked at.
func (r skipReader) count(ctx context.Context, read fetch.RecordReader, from, end int64) (records, rest int64, _ error) {
	bytes := 0
	err := read(ctx, r.at, from, end, func(record *kgo.Record) bool {
		records++
		bytes += len(record.Key) + len(record.Value)
		if records < maxCountedRecords && bytes < maxCountedBytes {
			return true
		}
		rest = end - record.Offset - 1
		return false
	})
	return records, rest, err
}
