package operate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RecordReader calls visit for the committed records of a partition from one offset to before
// another, until visit returns false. The parameter end is at most the last stable offset. A record is
// valid until visit returns, and visit may call the RecordReader again.
type RecordReader func(ctx context.Context, at TopicPartition, from, end int64, visit func(*kgo.Record) bool) error

const (
	// maxIdleReaders is for how many partitions a RecordReader keeps the records of its last fetch.
	maxIdleReaders = 16
	// maxLeaderLookups is how often one call of a RecordReader looks for the partition's leader.
	maxLeaderLookups = 4
)

// newRecordReader returns a RecordReader for one goroutine. Calls with rising offsets share fetches.
func (c *Client) newRecordReader() RecordReader { return c.newRecordReaderAt(fetchCommitted) }

// newRecordReaderAt is newRecordReader for an isolation level. With fetchUncommitted, the reader also
// visits the records of aborted and open transactions, and end may be the high watermark.
func (c *Client) newRecordReaderAt(isolation int8) RecordReader {
	type idleReader struct {
		*replicaReader
		from int64 // it has dropped the records below this offset
	}
	idle := map[TopicPartition]idleReader{}
	return func(ctx context.Context, at TopicPartition, from, end int64, visit func(*kgo.Record) bool) (err error) {
		r := idle[at].replicaReader
		if r != nil && from < idle[at].from {
			r.rewind(from)
		}
		delete(idle, at)
		for lookups := 0; from < end; {
			if r == nil {
				if r, err = c.openLeader(ctx, at, isolation); err != nil {
					return err
				}
				lookups++
			}
			record, err := r.peek(ctx, from, end)
			if failure := new(replicaError); errors.As(err, &failure) && lookups < maxLeaderLookups {
				r = nil
				continue
			}
			if err != nil {
				return WrapError("read "+at.logName(), err)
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
func (c *Client) NextRecordOffset(ctx context.Context, at TopicPartition, from, end int64, committed bool) (int64, error) {
	read := c.newRecordReaderAt(fetchUncommitted)
	if committed {
		read = c.newRecordReader()
	}
	next := end
	err := read(ctx, at, from, end, func(r *kgo.Record) bool {
		next = r.Offset
		return false
	})
	return next, err
}

// openLeader returns a reader for the replica that leads a partition now.
func (c *Client) openLeader(ctx context.Context, at TopicPartition, isolation int8) (*replicaReader, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	topic, err := c.Topic(ctx, at.Topic)
	if err != nil {
		return nil, err
	}
	p, ok := topic.Partitions[at.Partition]
	if !ok || p.Leader < 0 {
		return nil, WrapError("read "+at.logName(), kerr.LeaderNotAvailable)
	}
	return &replicaReader{broker: p.Leader, source: brokerReplica{c, p.Leader, at, topic.ID, isolation}, patience: responseTimeout}, nil
}
