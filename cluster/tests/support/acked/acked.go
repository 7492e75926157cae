// Package acked writes records to a topic at a steady rate, and remembers which were acknowledged
// and when. Later it reads the topic, and reports which of the acknowledged records are missing,
// are there twice, or have another offset. It is for tests and benchmarks that stop or break
// brokers.
//
// Every value is unique, since it has the partition and a sequence number. A record that was sent
// and not acknowledged may be in the topic or not.
package acked

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Options say what a [Writer] writes, and to which topic.
type Options struct {
	Seeds      []string // nil: ClientOptions have them
	Topic      string   // it must exist
	Partitions int
	Rate       int // records a second to each partition
	ValueSize  int // bytes of a value, at least 32
	// ClientOptions are further options of both clients: the one that writes, and the one with
	// which Check reads the topic.
	ClientOptions []kgo.Opt
}

// Writer writes to all partitions of a topic until Stop is called, and remembers the
// acknowledgements.
type Writer struct {
	opts    Options
	client  *kgo.Client
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu         sync.Mutex
	partitions []history
	failed     int
	lastErr    error
	sent       int
}

// history has the acknowledged records of one partition. The four slices have an element for each
// record, in the order of the acknowledgements.
type history struct {
	sequences    []int64
	offsets      []int64
	ackedAt      []time.Time
	latencies    []time.Duration // from the call of Produce to the acknowledgement
	deletedBelow int64           // records below this offset may have been deleted on purpose
}

// The timeouts and pauses of the client that writes. They are short, so that tests measure the
// brokers and not the client's own pauses.
const (
	// RetryPause is the time that the client waits before a retry. It is also the minimum age of
	// the client's metadata before the client requests new metadata.
	RetryPause = 50 * time.Millisecond
	// AnswerTimeout is how long the client waits for the response of a broker, which the test may
	// have suspended.
	AnswerTimeout = 250 * time.Millisecond
	// ProduceTimeout is how long a broker may take to carry out a produce request. The client waits
	// for the response for ProduceTimeout and AnswerTimeout together, which is 1.25 s.
	ProduceTimeout = time.Second
)

// Start returns a Writer that has begun to write.
func Start(o Options) (*Writer, error) {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.AlwaysRetryEOF(),
		kgo.SeedBrokers(o.Seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.MetadataMinAge(RetryPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return RetryPause }), kgo.MaxBufferedRecords(1_000_000), kgo.RequestTimeoutOverhead(AnswerTimeout),
		kgo.ProduceRequestTimeout(ProduceTimeout), kgo.DialTimeout(AnswerTimeout),
	}, o.ClientOptions...)...)
	if err != nil {
		return nil, err
	}
	w := &Writer{opts: o, client: c, partitions: make([]history, o.Partitions)}
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.running.Go(func() { w.run(ctx) })
	return w, nil
}

// NewPassive returns a Writer that does not write. Instead, another program writes values of the
// same form. The caller must call [Writer.NoteAcked] for each acknowledgement that the other
// program gets.
func NewPassive(o Options) *Writer {
	return &Writer{opts: o, partitions: make([]history, o.Partitions)}
}

// NoteAcked notes an acknowledgement that another program got: see [NewPassive].
func (w *Writer) NoteAcked(p int32, sequence, offset int64) {
	w.noteResult(p, sequence, time.Now(), &kgo.Record{Offset: offset}, nil)
}

// NoteDeleted notes that the records below an offset may have been deleted on purpose. Check then
// accepts that they are missing.
func (w *Writer) NoteDeleted(p int32, below int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.partitions[p].deletedBelow = max(w.partitions[p].deletedBelow, below)
}

// EachAcked calls f for all acknowledged records. It passes the time when the Writer gave the
// record to its client as sentAt. This is also the record's timestamp.
func (w *Writer) EachAcked(f func(p int32, sequence, offset int64, sentAt time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.partitions {
		h := &w.partitions[p]
		for i := range h.sequences {
			f(int32(p), h.sequences[i], h.offsets[i], h.ackedAt[i].Add(-h.latencies[i]))
		}
	}
}

func (w *Writer) run(ctx context.Context) {
	tick := time.NewTicker(time.Second / time.Duration(w.opts.Rate))
	defer tick.Stop()
	for sequence := int64(0); ; sequence++ {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		for p := range w.opts.Partitions {
			value := fmt.Appendf(make([]byte, 0, w.opts.ValueSize), "%d/%d/", p, sequence)
			for len(value) < w.opts.ValueSize {
				value = append(value, '.')
			}
			w.mu.Lock()
			w.sent++
			w.mu.Unlock()
			begun := time.Now()
			w.client.Produce(context.Background(), &kgo.Record{Topic: w.opts.Topic, Partition: int32(p), Value: value}, func(r *kgo.Record, err error) {
				w.noteResult(int32(p), sequence, begun, r, err)
			})
		}
	}
}

// noteResult notes that a record was acknowledged, or that sending it has failed.
func (w *Writer) noteResult(p int32, sequence int64, begun time.Time, r *kgo.Record, err error) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed++
		w.lastErr = err
		return
	}
	h := &w.partitions[p]
	h.sequences, h.offsets, h.ackedAt = append(h.sequences, sequence), append(h.offsets, r.Offset), append(h.ackedAt, now)
	h.latencies = append(h.latencies, now.Sub(begun))
}

// Acked returns the number of records that were acknowledged up to now.
func (w *Writer) Acked() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for i := range w.partitions {
		n += len(w.partitions[i].sequences)
	}
	return n
}

// Latencies returns the median and the 99th percentile of the latencies of all acknowledgements
// that came between two times, and the number of these acknowledgements.
func (w *Writer) Latencies(from, to time.Time) (p50, p99 time.Duration, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []time.Duration
	for i := range w.partitions {
		h := &w.partitions[i]
		for k, t := range h.ackedAt {
			if t.After(from) && t.Before(to) {
				all = append(all, h.latencies[k])
			}
		}
	}
	if len(all) == 0 {
		return 0, 0, 0
	}
	slices.Sort(all)
	return all[len(all)/2], all[len(all)*99/100], len(all)
}

// LatenciesOfSent returns the latencies of a partition's acknowledged records that were sent in the
// time [from, to). Unlike Latencies, it counts a stall for the time in which the records waited.
func (w *Writer) LatenciesOfSent(partition int, from, to time.Time) (latencies []time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &w.partitions[partition]
	for i, latency := range h.latencies {
		if sentAt := h.ackedAt[i].Add(-latency); !sentAt.Before(from) && sentAt.Before(to) {
			latencies = append(latencies, latency)
		}
	}
	return latencies
}

// CountSilent returns the number of partitions without an acknowledgement since the given time.
func (w *Writer) CountSilent(since time.Time) int { return len(w.SilentPartitions(since)) }

// SilentPartitions returns the partitions that [Writer.CountSilent] counts.
func (w *Writer) SilentPartitions(since time.Time) (partitions []int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.partitions {
		t := w.partitions[i].ackedAt
		if len(t) == 0 || t[len(t)-1].Before(since) {
			partitions = append(partitions, i)
		}
	}
	return partitions
}

// Stop ends the writing. It waits until all records were acknowledged or have failed, or until ctx
// ends.
func (w *Writer) Stop(ctx context.Context) error {
	w.cancel()
	w.running.Wait()
	err := w.client.Flush(ctx)
	w.client.Close()
	return err
}

// LongestPause returns the longest time for which a partition got no acknowledgement, and this
// partition. Only pauses that overlap the given time span count. The result median is the median of
// the longest pauses of all partitions.
func (w *Writer) LongestPause(from, to time.Time) (longest, median time.Duration, partition int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []time.Duration
	for p := range w.partitions {
		times := w.partitions[p].ackedAt
		worst := time.Duration(0)
		for i := 1; i < len(times); i++ {
			if times[i].After(from) && times[i-1].Before(to) {
				worst = max(worst, times[i].Sub(times[i-1]))
			}
		}
		if n := len(times); n == 0 || times[n-1].Before(to) { // the last acknowledgement came before the end of the span
			last := from
			if n > 0 {
				last = times[n-1]
			}
			worst = max(worst, to.Sub(last))
		}
		if worst > longest {
			longest, partition = worst, p
		}
		all = append(all, worst)
	}
	slices.Sort(all)
	return longest, all[len(all)/2], partition
}

// Verdict is the result of [Writer.Check], in numbers of records.
type Verdict struct {
	Sent, Acked, Failed int
	Read                int // records in the topic
	Lost                int // acknowledged, but missing in the topic
	Deleted             int // acknowledged and missing, but below the offset of [Writer.NoteDeleted]
	Moved               int // acknowledged with one offset, but read at another
	Doubled             int // read again, with a value that was read before
	Reordered           int // read after a record that was sent later
	Malformed           int // read, with a value that does not have the form of the sent values
	Example             string
	LastError           error // of a record that was not acknowledged
}

// OK reports whether no record was lost, moved, doubled, reordered or malformed.
func (v Verdict) OK() bool { return v.Lost+v.Moved+v.Doubled+v.Reordered+v.Malformed == 0 }

// String returns the numbers, and an example of a wrong record if there is one.
func (v Verdict) String() string {
	return fmt.Sprintf("sent %d, acknowledged %d, failed %d, read %d; lost %d, moved %d, doubled %d, reordered %d, malformed %d %s", v.Sent, v.Acked, v.Failed, v.Read, v.Lost, v.Moved, v.Doubled, v.Reordered, v.Malformed, v.Example)
}

// Check reads the whole topic, and compares its records with the acknowledged ones. Call it after
// Stop.
func (w *Writer) Check(ctx context.Context) (v Verdict, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	v = Verdict{Sent: w.sent, Failed: w.failed, LastError: w.lastErr}
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.AlwaysRetryEOF(),
		kgo.SeedBrokers(w.opts.Seeds...), kgo.ConsumeTopics(w.opts.Topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.MetadataMinAge(RetryPause),
	}, w.opts.ClientOptions...)...)
	if err != nil {
		return v, err
	}
	defer c.Close()
	unfinished, err := w.endsToRead(ctx, kadm.NewClient(c)) // the end offset of each partition that was not yet read to its end
	if err != nil {
		return v, err
	}
	readOffsets := make([]map[int64]int64, w.opts.Partitions) // for each partition: the offset of each sequence number
	last := make([]int64, w.opts.Partitions)
	for p := range readOffsets {
		readOffsets[p], last[p] = map[int64]int64{}, -1
	}
	for len(unfinished) > 0 {
		fetches := c.PollFetches(ctx)
		if err := errors.Join(fetches.Err0(), ctx.Err()); err != nil {
			return v, fmt.Errorf("read the topic; partitions not read to the end, with their end offsets: %v: %w", unfinished, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			v.Read++
			w.noteRead(&v, r, readOffsets, last)
			if r.Offset+1 >= unfinished[r.Partition] {
				delete(unfinished, r.Partition)
			}
		})
	}
	w.compare(&v, readOffsets)
	return v, nil
}

// retryList calls list until the result has no retriable error. Such errors occur while leaders
// still change, for example back to the preferred replicas.
func retryList(ctx context.Context, list func() (kadm.ListedOffsets, error)) (kadm.ListedOffsets, error) {
	for {
		o, err := list()
		if err != nil {
			return nil, err
		}
		if err = o.Error(); !kerr.IsRetriable(err) {
			return o, err
		}
		select {
		case <-time.After(RetryPause):
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

// endsToRead returns the end offsets of all partitions that have records, by partition. Check reads
// up to these offsets.
func (w *Writer) endsToRead(ctx context.Context, c *kadm.Client) (map[int32]int64, error) {
	starts, err := retryList(ctx, func() (kadm.ListedOffsets, error) { return c.ListStartOffsets(ctx, w.opts.Topic) })
	if err != nil {
		return nil, fmt.Errorf("list start offsets: %w", err)
	}
	ends, err := retryList(ctx, func() (kadm.ListedOffsets, error) { return c.ListEndOffsets(ctx, w.opts.Topic) })
	if err != nil {
		return nil, fmt.Errorf("list end offsets: %w", err)
	}
	out := map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if start, ok := starts.Lookup(o.Topic, o.Partition); ok && o.Offset > start.Offset {
			out[o.Partition] = o.Offset
		}
	})
	return out, nil
}

// noteRead checks a record of the topic, and counts it in the verdict v if it is malformed, doubled
// or reordered. The other parameters have what was read so far, by partition: readOffsets has the
// offset of each sequence number, and last has the highest sequence number. If the record has a new
// value, noteRead updates both.
func (w *Writer) noteRead(v *Verdict, r *kgo.Record, readOffsets []map[int64]int64, last []int64) {
	parts := strings.SplitN(string(r.Value), "/", 3)
	if len(parts) != 3 || parts[0] != strconv.Itoa(int(r.Partition)) {
		v.Malformed++
		v.Example = fmt.Sprintf("malformed value %q in partition %d at %d", r.Value, r.Partition, r.Offset)
		return
	}
	sequence, err := strconv.ParseInt(parts[1], 10, 64)
	if err != nil {
		v.Malformed++
		return
	}
	if at, twice := readOffsets[r.Partition][sequence]; twice {
		v.Doubled++
		v.Example = fmt.Sprintf("value %s of partition %d is at %d and at %d", parts[1], r.Partition, at, r.Offset)
		return
	}
	readOffsets[r.Partition][sequence] = r.Offset
	if sequence < last[r.Partition] {
		v.Reordered++
		v.Example = fmt.Sprintf("value %d of partition %d came after %d", sequence, r.Partition, last[r.Partition])
	}
	last[r.Partition] = max(last[r.Partition], sequence)
}

// compare compares the acknowledged records with those that were read.
func (w *Writer) compare(v *Verdict, readOffsets []map[int64]int64) {
	for p := range w.partitions {
		h := &w.partitions[p]
		v.Acked += len(h.sequences)
		for i, sequence := range h.sequences {
			at, ok := readOffsets[p][sequence]
			switch {
			case !ok && h.offsets[i] < h.deletedBelow:
				v.Deleted++
			case !ok:
				v.Lost++
				v.Example = fmt.Sprintf("lost: value %d of partition %d, which was acknowledged at offset %d (the partition has %d acknowledged records)", sequence, p, h.offsets[i], len(h.sequences))
			case at != h.offsets[i]:
				v.Moved++
				v.Example = fmt.Sprintf("value %d of partition %d was acknowledged at %d and is at %d", sequence, p, h.offsets[i], at)
			}
		}
	}
}
