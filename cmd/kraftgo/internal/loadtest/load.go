package loadtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// Load says what a measurement does.
type Load struct {
	Topic      string
	Partitions int32 // of the topic
	// Options are the options of the clients: the servers, the login and, for clients that write
	// records, settings such as acks and compression.
	Options  []kgo.Opt
	Clients  int           // each has connections of its own
	Size     int           // bytes of a value
	Rate     float64       // records a second, of all clients together; 0: as many as the cluster takes
	Records  int64         // ends after so many; 0: no limit
	Duration time.Duration // ends after this time; 0: no limit
	Progress func(Result)  // called each second, if it is not nil
	// These say how long a client waits for its first and for its last acknowledgements; 0: defaultAckTimeout.
	WarmUpTimeout, FlushTimeout time.Duration
}

// run runs a function for each client, and returns the result when all have ended. An error of one
// client ends all of them.
func (l *Load) run(ctx context.Context, r *recorder, client func(ctx context.Context, number int) error) (Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, l.Clients)
	var running sync.WaitGroup
	for i := range l.Clients {
		running.Go(func() {
			if errs[i] = client(ctx, i); errs[i] != nil {
				cancel()
			}
		})
	}
	ended := make(chan struct{})
	go func() { running.Wait(); close(ended) }()
	second := time.NewTicker(time.Second)
	defer second.Stop()
	for {
		select {
		case <-second.C:
			if l.Progress != nil {
				l.Progress(r.result())
			}
		case <-ended:
			return r.result(), errors.Join(errs...)
		}
	}
}

// begin begins the measurement of a client. It returns the context for the measurement, which ends
// after Duration. A client that writes has opened its connections before, in warmUp, so its
// measurement does not include the time for that. A client that reads opens its connections only
// after this call, so its measurement includes that time.
func (l *Load) begin(ctx context.Context, r *recorder) (context.Context, context.CancelFunc) {
	r.begin()
	if l.Duration > 0 {
		return context.WithTimeout(ctx, l.Duration)
	}
	return ctx, func() {}
}

// values returns random values, so that no codec and no file system can compress them much. The
// records get them in turn.
func (l *Load) values() [][]byte {
	random := rand.New(rand.NewPCG(1, 2))
	out := make([][]byte, 64)
	for i := range out {
		out[i] = make([]byte, l.Size)
		for j := range out[i] {
			out[i][j] = byte(' ' + random.IntN(95))
		}
	}
	return out
}

// partitionTurnBytes is about how many bytes a client without a rate sends to one partition before
// it goes on to the next one. This makes the batches large.
const partitionTurnBytes = 64 << 10

// Produce writes records to the topic, and measures how long each takes until it is acknowledged.
func Produce(ctx context.Context, l Load) (Result, error) {
	r := newRecorder()
	return l.write(ctx, r, func([]byte, time.Time) {}, func(partition int32, due time.Time) {
		r.add(partition, l.Size, time.Since(due))
	})
}

// write has the clients write records. The function fill is called before a record is sent, and may
// change the value, which belongs to this record alone. The function acknowledged is called for
// each record that was acknowledged. The parameter due of both is the time at which the record was
// due.
func (l *Load) write(ctx context.Context, r *recorder, fill func(value []byte, due time.Time), acknowledged func(partition int32, due time.Time)) (Result, error) {
	values := l.values()
	var recordsBegun atomic.Int64 // how many records all clients together have begun to send; only counted if l.Records is set
	return l.run(ctx, r, func(ctx context.Context, number int) error {
		c, err := kgo.NewClient(append(l.Options[:len(l.Options):len(l.Options)], kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := l.warmUp(ctx, c); err != nil {
			return err
		}
		ctx, cancel := l.begin(ctx, r)
		defer cancel()
		var failure atomic.Pointer[error]
		// While the client's buffer is full, c.Produce waits for a broker, however long that takes.
		// Only closing the client ends the wait. So when the measurement ends, the records in the
		// buffer have FlushTimeout to be acknowledged. If they are not, the client is closed.
		defer context.AfterFunc(ctx, func() {
			if err := l.flush(c); err != nil {
				failure.CompareAndSwap(nil, &err)
				c.Close()
			}
		})()
		schedule := sendSchedule{load: l, client: number}
		for i := int64(0); failure.Load() == nil && (l.Records == 0 || recordsBegun.Add(1) <= l.Records); i++ {
			partition, due, ok := schedule.next(ctx, i)
			if !ok {
				break
			}
			value := slices.Clone(values[i%int64(len(values))])
			fill(value, due)
			c.Produce(context.Background(), &kgo.Record{Topic: l.Topic, Partition: partition, Value: value}, func(_ *kgo.Record, err error) {
				if err != nil {
					failure.CompareAndSwap(nil, &err)
					return
				}
				acknowledged(partition, due)
			})
		}
		err = l.flush(c)
		if first := failure.Load(); first != nil {
			err = *first
		}
		if err != nil {
			return fmt.Errorf("write to %s: %w", l.Topic, err)
		}
		return nil
	})
}

// warmUp writes one record to each partition, but to no more than 1000 partitions, so that the
// client opens its connections before the measurement. These records do not count. Their values are
// one byte longer than Size, by which EndToEnd recognises them.
func (l *Load) warmUp(ctx context.Context, c *kgo.Client) error {
	var records []*kgo.Record
	for p := range min(l.Partitions, 1000) {
		records = append(records, &kgo.Record{Topic: l.Topic, Partition: p, Value: make([]byte, l.Size+1)})
	}
	// The client library repeats some errors without end, for example that too few replicas are in
	// sync.
	limited, cancel := context.WithTimeout(ctx, cmp.Or(l.WarmUpTimeout, defaultAckTimeout))
	defer cancel()
	if err := c.ProduceSync(limited, records...).FirstErr(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("write to %s: %w", l.Topic, err)
	}
	return nil
}

const defaultAckTimeout = 30 * time.Second

// flush waits until all records were acknowledged or have failed.
func (l *Load) flush(c *kgo.Client) error {
	timeout := cmp.Or(l.FlushTimeout, defaultAckTimeout)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := c.Flush(ctx); err != nil {
		return fmt.Errorf("the last records were not acknowledged within %s: %w", timeout, err)
	}
	return nil
}

// sendSchedule decides when a client sends its records, and to which partitions.
type sendSchedule struct {
	load   *Load
	client int
	begun  time.Time // when next was first called
}

// next waits until record i of the client is due, and returns its partition and that time. The
// result ok is false if ctx has ended.
func (s *sendSchedule) next(ctx context.Context, i int64) (partition int32, due time.Time, ok bool) {
	if s.begun.IsZero() {
		s.begun = time.Now()
	}
	if s.load.Rate <= 0 {
		recordsPerTurn := int64(max(partitionTurnBytes/max(s.load.Size, 1), 1))
		return int32((i/recordsPerTurn + int64(s.client)) % int64(s.load.Partitions)), time.Now(), ctx.Err() == nil
	}
	// Client k of n sends the records k, k+n, k+2n and so on.
	global := i*int64(s.load.Clients) + int64(s.client)
	due = s.begun.Add(time.Duration(float64(global) / s.load.Rate * float64(time.Second)))
	if wait := time.Until(due); wait > 0 {
		backoff.Sleep(ctx, wait)
	}
	return int32(global % int64(s.load.Partitions)), due, ctx.Err() == nil
}
