package fetch

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// RecordReader calls visit for the committed records of a partition from one offset to before
// another, until visit returns false. The parameter end is at most the last stable offset. A record is
// valid until visit returns, and visit may call the RecordReader again.
type RecordReader func(ctx context.Context, at operate.TopicPartition, from, end int64, visit func(*kgo.Record) bool) error

const (
	// maxIdleReaders is for how many partitions a RecordReader keeps the records of its last fetch.
	maxIdleReaders = 16
	// maxLeaderLookups is how often one call of a RecordReader looks for the partition's leader.
	maxLeaderLookups = 4
)

// NewRecordReader returns a RecordReader for one goroutine. Calls with rising offsets share fetches.
func NewRecordReader(c *operate.Client) RecordReader { return NewRecordReaderAt(c, Committed) }

// NewRecordReaderAt is NewRecordReader for an isolation level. With Uncommitted, the reader also
// visits the records of aborted and open transactions, and end may be the high watermark.
func NewRecordReaderAt(c *operate.Client, isolation int8) RecordReader {
	type idleReader struct {
		*ReplicaReader
		from int64 // it has dropped the records below this offset
	}
	idle := map[operate.TopicPartition]idleReader{}
	return func(ctx context.Context, at operate.TopicPartition, from, end int64, visit func(*kgo.Record) bool) (err error) {
		r := idle[at].ReplicaReader
		if r != nil && from < idle[at].from {
			r.Rewind(from)
		}
		delete(idle, at)
		for lookups := 0; from < end; {
			if r == nil {
				if r, err = openLeader(ctx, c, at, isolation); err != nil {
					return err
				}
				lookups++
			}
			record, err := r.Peek(ctx, from, end)
			if failure := new(ReplicaError); errors.As(err, &failure) && lookups < maxLeaderLookups {
				r = nil
				continue
			}
			if err != nil {
				return operate.WrapError("read "+at.LogName(), err)
			}
			if record == nil {
				break
			}
			record.Topic, record.Partition, from = at.Topic, at.Partition, record.Offset+1
			if !visit(record) {
				break
			}
		}
		if len(idle) >= maxIdleReaders {
			clear(idle)
		}
		if r != nil {
			idle[at] = idleReader{r, max(from, end)}
		}
		return nil
	}
}

// NextRecordOffset returns the offset of the first record from one offset to before another, or end if
// there is none. With committed, end is at most the last stable offset, and aborted records are passed.
func NextRecordOffset(ctx context.Context, c *operate.Client, at operate.TopicPartition, from, end int64, committed bool) (int64, error) {
	read := NewRecordReaderAt(c, Uncommitted)
	if committed {
		read = NewRecordReader(c)
	}
	next := end
	err := read(ctx, at, from, end, func(r *kgo.Record) bool {
		next = r.Offset
		return false
	})
	return next, err
}

// openLeader returns a reader for the replica that leads a partition now.
func openLeader(ctx context.Context, c *operate.Client, at operate.TopicPartition, isolation int8) (*ReplicaReader, error) {
	ctx, cancel := context.WithTimeout(ctx, operate.RequestTimeout)
	defer cancel()
	topic, err := c.Topic(ctx, at.Topic)
	if err != nil {
		return nil, err
	}
	p, ok := topic.Partitions[at.Partition]
	if !ok || p.Leader < 0 {
		return nil, operate.WrapError("read "+at.LogName(), kerr.LeaderNotAvailable)
	}
	return &ReplicaReader{Broker: p.Leader, Source: BrokerReplica{c, p.Leader, at, topic.ID, isolation}, Patience: operate.ResponseTimeout}, nil
}
