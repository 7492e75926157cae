//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// result is what a load measures at the client. It is printed as one JSON line.
type result struct {
	Records   int     `json:"records"`
	Bytes     int64   `json:"bytes"`
	Seconds   float64 `json:"seconds"`
	ClientCPU float64 `json:"client_cpu_seconds"`
	P50       float64 `json:"p50_ms,omitempty"`
	P99       float64 `json:"p99_ms,omitempty"`
	P999      float64 `json:"p999_ms,omitempty"`
	Max       float64 `json:"max_ms,omitempty"`

	// A crowd measures these itself, without the time in which its clients connect.
	LoadCPU     float64 `json:"broker_cpu_seconds_under_load,omitempty"`
	BrokerBytes int64   `json:"broker_bytes,omitempty"`
}

func printResult(r result) error { return json.NewEncoder(os.Stdout).Encode(r) }

// ownCPU returns the CPU seconds that this process has used.
func ownCPU() float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return float64(u.Utime.Sec+u.Stime.Sec) + float64(u.Utime.Usec+u.Stime.Usec)/1e6
}

// load has the flags that all loads share. newLoad says what each means.
type load struct {
	*flag.FlagSet
	seed, topic       string
	size, records     int
	partitions        int
	replicas          int
	acks, compression string
	batch             int
	linger            time.Duration
	config            string
	authority         string // file with the authority to trust; empty: no TLS
}

func newLoad(name string) *load {
	l := &load{FlagSet: flag.NewFlagSet(name, flag.ContinueOnError)}
	l.StringVar(&l.seed, "b", "127.0.0.1:9092", "bootstrap server")
	l.StringVar(&l.topic, "topic", "bench", "topic; created if missing")
	l.IntVar(&l.size, "size", 100, "bytes of a record's value")
	l.IntVar(&l.records, "records", 1_000_000, "how many records")
	l.IntVar(&l.partitions, "partitions", 6, "how many partitions the topic gets if it is created")
	l.IntVar(&l.replicas, "replicas", 1, "how many replicas each partition gets if the topic is created")
	l.StringVar(&l.acks, "acks", "all", "all, 1 or 0")
	l.StringVar(&l.compression, "compression", "none", "none, lz4 or zstd")
	l.IntVar(&l.batch, "batch", 64<<10, "largest batch in bytes")
	l.DurationVar(&l.linger, "linger", 5*time.Millisecond, "how long a batch waits for more")
	l.StringVar(&l.config, "config", "", "settings k=v,k=v for a topic that is created")
	l.StringVar(&l.authority, "tls", "", "connect with TLS, and trust the CA whose certificate is in this PEM file")
	return l
}

// refuseFlags returns an error with the reason if one of some flags was given a value.
func (l *load) refuseFlags(reason string, names ...string) error {
	var given []string
	l.Visit(func(f *flag.Flag) {
		if slices.Contains(names, f.Name) && f.Value.String() != "" {
			given = append(given, "-"+f.Name)
		}
	})
	if len(given) > 0 {
		return fmt.Errorf("remove %v: %s", given, reason)
	}
	return nil
}

// client returns a client with the settings that the flags say.
func (l *load) client(opts ...kgo.Opt) (*kgo.Client, error) {
	codec, ok := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[l.compression]
	if !ok {
		return nil, fmt.Errorf("-compression %s: want none, lz4 or zstd", l.compression)
	}
	all := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(l.seed, ",")...), kgo.DefaultProduceTopic(l.topic), kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(l.batch)),
		kgo.ProducerLinger(l.linger), kgo.MaxBufferedRecords(200_000), kgo.RecordPartitioner(kgo.UniformBytesPartitioner(l.batch, false, false, nil)),
		kgo.UnknownTopicRetries(100), // a broker of Apache Kafka may take a while to know a topic that another broker has just created
	}
	switch l.acks {
	case "all":
		all = append(all, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		all = append(all, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))
	case "0":
		all = append(all, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(5))
	default:
		return nil, fmt.Errorf("-acks %s: want all, 1 or 0", l.acks)
	}
	encryption, err := tlsOptions(l.authority)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(append(all, encryption...), opts...)...)
}

// createTopic creates the topic, unless it exists, and waits until its partitions are served.
func (l *load) createTopic(ctx context.Context, c *kgo.Client) error {
	configs := map[string]*string{}
	for _, pair := range strings.Split(l.config, ",") {
		if k, v, ok := strings.Cut(pair, "="); ok {
			configs[k] = &v
		}
	}
	_, err := kadm.NewClient(c).CreateTopic(ctx, int32(l.partitions), int16(l.replicas), configs, l.topic)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", l.topic, err)
	}
	// Kafka answers before its leaders are ready. A producer that begins then backs off for seconds.
	return retryFor(time.Minute, func() error {
		ends, err := kadm.NewClient(c).ListEndOffsets(ctx, l.topic)
		return errors.Join(err, ends.Error())
	})
}

// randomValues returns 64 random values for records, so that no codec and no file system can
// compress them much. The records have these values in turn.
func randomValues(size int) [][]byte { return manyRandomValues(size, 64) }

// manyRandomValues returns count random values. A codec finds no repetition in a batch of fewer records.
func manyRandomValues(size, count int) [][]byte {
	r := rand.New(rand.NewPCG(1, 2))
	out := make([][]byte, count)
	for i := range out {
		out[i] = make([]byte, size)
		for j := range out[i] {
			out[i][j] = byte(' ' + r.IntN(95))
		}
	}
	return out
}

// produceCommand writes records as fast as the broker takes them.
func produceCommand(args []string) error {
	l := newLoad("produce")
	values := l.Int("values", 64, "how many different values the records have")
	if err := l.Parse(args); err != nil {
		return err
	}
	ctx := context.Background()
	c, err := l.client()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := l.createTopic(ctx, c); err != nil {
		return err
	}
	data := manyRandomValues(l.size, max(*values, 1))
	var mu sync.Mutex
	var failed error
	start, startCPU := time.Now(), ownCPU()
	for i := range l.records {
		c.Produce(ctx, kgo.SliceRecord(data[i%len(data)]), func(_ *kgo.Record, err error) {
			if err != nil {
				mu.Lock()
				failed = cmp.Or(failed, err)
				mu.Unlock()
			}
		})
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	if failed != nil {
		return failed
	}
	return printResult(result{Records: l.records, Bytes: int64(l.records) * int64(l.size), Seconds: time.Since(start).Seconds(), ClientCPU: ownCPU() - startCPU})
}

// consumeCommand reads records from the start of a topic.
func consumeCommand(args []string) error {
	l := newLoad("consume")
	if err := l.Parse(args); err != nil {
		return err
	}
	c, err := l.client(kgo.ConsumeTopics(l.topic), kgo.FetchMaxBytes(50<<20), kgo.FetchMaxPartitionBytes(1<<20))
	if err != nil {
		return err
	}
	defer c.Close()
	start, startCPU := time.Now(), ownCPU()
	n, bytes := 0, int64(0)
	for n < l.records {
		f := c.PollFetches(context.Background())
		if err := f.Err(); err != nil {
			return err
		}
		f.EachRecord(func(r *kgo.Record) {
			n++
			bytes += int64(len(r.Value))
		})
	}
	return printResult(result{Records: n, Bytes: bytes, Seconds: time.Since(start).Seconds(), ClientCPU: ownCPU() - startCPU})
}

// endToEndCommand writes records at an even rate. For each record, it measures the time from the
// moment at which the record was due to be sent until a consumer has received it.
func endToEndCommand(args []string) error {
	l := newLoad("e2e")
	rate := l.Int("rate", 1000, "records a second")
	seconds := l.Int("seconds", 20, "how long, after two seconds of warm-up")
	copiedTo := l.String("copied-to", "", "bootstrap server of a cluster to which the topic is copied, and from which it is read")
	if err := l.Parse(args); err != nil {
		return err
	}
	if *seconds < 1 {
		return fmt.Errorf("-seconds %d: want at least 1", *seconds)
	}
	if *rate < 1 {
		return fmt.Errorf("-rate %d: want at least 1", *rate)
	}
	if l.size < 8 {
		return fmt.Errorf("-size %d: want at least 8, since a record contains the time at which it was due", l.size)
	}
	l.linger = 0
	minTimestamp := time.Now().Truncate(time.Millisecond) // the timestamps of records are in milliseconds
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	producer, err := l.client()
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := l.createTopic(ctx, producer); err != nil {
		return err
	}
	consumer, err := l.client(kgo.ConsumeTopics(l.topic), kgo.SeedBrokers(strings.Split(cmp.Or(*copiedTo, l.seed), ",")...)) // from the start: nothing is missed
	if err != nil {
		return err
	}
	defer consumer.Close()
	warmupRecords := 2 * *rate
	total := warmupRecords + *rate**seconds
	latencies := make([]time.Duration, 0, total)
	arrived := make(chan struct{})
	consumerReady := make(chan struct{}) // closed when the consumer has received a record of waitForConsumer
	setConsumerReady := sync.OnceFunc(func() { close(consumerReady) })
	clockStart := time.Now()
	go func() {
		defer close(arrived)
		for len(latencies) < total {
			f := consumer.PollFetches(ctx)
			if ctx.Err() != nil {
				return
			}
			now := time.Since(clockStart)
			f.EachRecord(func(r *kgo.Record) {
				if r.Timestamp.Before(minTimestamp) {
					return // a record of an earlier run on this topic
				}
				// A record begins with the time at which it was due. Records of waitForConsumer
				// have 0 there, and are not measured.
				if due := binary.BigEndian.Uint64(r.Value); due > 0 {
					latencies = append(latencies, now-time.Duration(due))
				} else {
					setConsumerReady()
				}
			})
		}
	}()
	if err := waitForConsumer(ctx, producer, l.size, consumerReady); err != nil {
		return err
	}
	loadStart, startCPU := time.Since(clockStart), ownCPU()
	value := randomValues(l.size)[0]
	for i := range total {
		due := loadStart + time.Duration(i)*time.Second/time.Duration(*rate)
		pause(due - time.Since(clockStart))
		v := slices.Clone(value)
		binary.BigEndian.PutUint64(v, uint64(due))
		producer.Produce(ctx, kgo.SliceRecord(v), nil)
	}
	select {
	case <-arrived:
	case <-time.After(30 * time.Second):
		return fmt.Errorf("%d of %d records arrived", len(latencies), total)
	}
	used := ownCPU() - startCPU
	r := result{Records: total, Bytes: int64(total * l.size), Seconds: (time.Since(clockStart) - loadStart).Seconds(), ClientCPU: used}
	r.setPercentiles(latencies[warmupRecords:])
	return printResult(r)
}

// waitForConsumer sends records until the consumer has received one of them, and has closed
// consumerReady. These records are not measured.
func waitForConsumer(ctx context.Context, producer *kgo.Client, size int, consumerReady chan struct{}) error {
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
		if err := producer.ProduceSync(ctx, kgo.SliceRecord(make([]byte, size))).FirstErr(); err != nil {
			return err
		}
		select {
		case <-consumerReady:
			return nil
		case <-time.After(20 * time.Millisecond):
		}
	}
	return errors.New("the consumer has received no record for 20 s")
}
