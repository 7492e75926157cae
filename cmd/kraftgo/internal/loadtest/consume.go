package loadtest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// Consume reads the topic from its start to the end that it has when Consume is called, and
// measures how many records a second arrive. Each client reads some of the partitions.
func Consume(ctx context.Context, l Load) (Result, error) {
	starts, ends, err := l.offsets(ctx)
	if err != nil {
		return Result{}, err
	}
	r := newRecorder()
	return l.run(ctx, r, func(ctx context.Context, number int) error {
		from, unreadEnds := map[int32]kgo.Offset{}, map[int32]int64{} // unreadEnds has the ends of partitions that are not read yet
		for p := range l.Partitions {
			if int(p)%l.Clients == number && starts[p] < ends[p] {
				from[p], unreadEnds[p] = kgo.NewOffset().At(starts[p]), ends[p]
			}
		}
		if len(from) == 0 {
			return nil
		}
		// The last record of a partition may be a control record, which ends a transaction. By
		// default, a client does not return control records. Then Consume would wait for the last
		// record in vain.
		options := []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.Topic: from}), kgo.KeepControlRecords()}
		c, err := kgo.NewClient(append(l.Options[:len(l.Options):len(l.Options)], options...)...)
		if err != nil {
			return err
		}
		defer c.Close()
		ctx, cancel := l.begin(ctx, r)
		defer cancel()
		for isSilent := false; len(unreadEnds) > 0 && ctx.Err() == nil && !isSilent; {
			// Compaction may have removed the last records of a partition. Then nothing more comes.
			waiting, cancel := context.WithTimeout(ctx, silence)
			isSilent = true
			err := poll(waiting, c, l.Topic, func(record *kgo.Record) {
				isSilent = false
				if record.Offset >= unreadEnds[record.Partition]-1 {
					delete(unreadEnds, record.Partition)
				}
				if !record.Attrs.IsControl() && (l.Records == 0 || r.count() < l.Records) {
					r.add(record.Partition, len(record.Value), 0)
				}
			})
			cancel()
			if err != nil {
				return err
			}
			if l.Records > 0 && r.count() >= l.Records {
				return nil
			}
		}
		return nil
	})
}

// silence is how long a reader waits for records before it assumes that it has read the whole
// topic.
const silence = 5 * time.Second

func (r *recorder) count() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.records
}

// poll passes the next records to a function. It returns nil if ctx ends.
func poll(ctx context.Context, c *kgo.Client, topic string, f func(*kgo.Record)) error {
	fetches := c.PollFetches(ctx)
	for _, e := range fetches.Errors() {
		if ctx.Err() == nil && !errors.Is(e.Err, context.Canceled) {
			return fmt.Errorf("read partition %d of %s: %w", e.Partition, topic, e.Err)
		}
	}
	fetches.EachRecord(f)
	return nil
}

// creationTimeout is how long a new topic may take until all brokers know it. Until then, some
// brokers of Apache Kafka refuse requests about the topic.
const creationTimeout = 10 * time.Second

// offsets returns the starts and the ends of the partitions.
func (l *Load) offsets(ctx context.Context) (starts, ends map[int32]int64, err error) {
	c, err := kgo.NewClient(l.Options...)
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()
	for begun := time.Now(); ; {
		starts, ends, err = l.listOffsets(ctx, kadm.NewClient(c))
		isNew := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.LeaderNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
		if !isNew || time.Since(begun) > creationTimeout {
			return starts, ends, err
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return nil, nil, ctx.Err()
		}
	}
}

func (l *Load) listOffsets(ctx context.Context, admin *kadm.Client) (starts, ends map[int32]int64, err error) {
	list := func(request func(context.Context, ...string) (kadm.ListedOffsets, error)) map[int32]int64 {
		listed, listErr := request(ctx, l.Topic)
		err = errors.Join(err, listErr, listed.Error())
		out := map[int32]int64{}
		listed.Each(func(o kadm.ListedOffset) { out[o.Partition] = o.Offset })
		return out
	}
	starts, ends = list(admin.ListStartOffsets), list(admin.ListEndOffsets)
	if err != nil {
		return nil, nil, fmt.Errorf("look up the ends of %s: %w", l.Topic, err)
	}
	return starts, ends, nil
}

// arrivalTimeout is how long EndToEnd waits for records that were acknowledged and have not
// arrived.
const arrivalTimeout = 10 * time.Second

// EndToEnd writes records to the topic at a rate, reads them at the same time, and measures how
// long each takes from the writer to the reader. The load must have a rate, and values of at least
// 8 bytes.
func EndToEnd(ctx context.Context, l Load) (Result, error) {
	_, ends, err := l.offsets(ctx)
	if err != nil {
		return Result{}, err
	}
	from := map[int32]kgo.Offset{}
	for p, end := range ends {
		from[p] = kgo.NewOffset().At(end)
	}
	reader, err := kgo.NewClient(append(l.Options[:len(l.Options):len(l.Options)], kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.Topic: from}))...)
	if err != nil {
		return Result{}, err
	}
	defer reader.Close()
	r, begun := newRecorder(), time.Now()
	var acknowledged atomic.Int64
	reading, stopReading := context.WithCancel(context.Background())
	defer stopReading()
	var readError error
	var running sync.WaitGroup
	running.Go(func() {
		for reading.Err() == nil && readError == nil {
			readError = poll(reading, reader, l.Topic, func(record *kgo.Record) {
				// Values of another size come from warmUp or from other programs, and do not count.
				if len(record.Value) == l.Size {
					due := time.Duration(binary.BigEndian.Uint64(record.Value))
					r.add(record.Partition, len(record.Value), time.Since(begun)-due)
				}
			})
		}
	})
	// Each value begins with its due time, counted from the beginning of the measurement.
	stamp := func(value []byte, due time.Time) { binary.BigEndian.PutUint64(value, uint64(due.Sub(begun))) }
	_, err = l.write(ctx, r, stamp, func(int32, time.Time) { acknowledged.Add(1) })
	for waited := time.Duration(0); err == nil && r.count() < acknowledged.Load() && waited < arrivalTimeout; waited += 10 * time.Millisecond {
		time.Sleep(10 * time.Millisecond)
	}
	stopReading()
	running.Wait()
	if missing := acknowledged.Load() - r.count(); err == nil && readError == nil && missing > 0 {
		err = fmt.Errorf("%s %s acknowledged, and did not arrive within %s", plural.Count(missing, "record"), plural.Pick(missing, "was", "were"), arrivalTimeout)
	}
	return r.result(), errors.Join(err, readError)
}
