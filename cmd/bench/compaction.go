package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/vfs"
)

// compactedSegmentBytes is the size of the segments of the log that is compacted.
const compactedSegmentBytes = 100 << 20

// compactionCommand measures how long a broker takes to compact a log. The broker uses one thread
// for this.
func compactionCommand(args []string) (err error) {
	flags := flag.NewFlagSet("compaction", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	megabytes := flags.Int("mb", 2000, "size of the log")
	keys := flags.Int("keys", 100_000, "number of different keys; each record has a random one")
	rate := flags.Int("rate", 2000, "records a second of the latency test beside the compaction")
	isCold := flags.Bool("cold", false, "remove the log from the page cache before the compaction")
	runs := flags.Int("runs", 1, "how often each broker is measured, in turn")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if min(*megabytes, *keys, *rate, *runs) < 1 || *megabytes < 2*compactedSegmentBytes/1_000_000 {
		return fmt.Errorf("-keys, -rate and -runs must be at least 1, and -mb at least %d: only full segments are compacted", 2*compactedSegmentBytes/1_000_000)
	}
	dir, err := os.MkdirTemp("", "compaction-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	home, err := kafkaHome()
	if err != nil {
		return err
	}
	type target struct {
		logs  string
		start func() (*broker, error)
	}
	targets := []target{{filepath.Join(dir, "data", "logs"), func() (*broker, error) {
		return startKraftgo(*binary, filepath.Join(dir, "data"), -1, "init", "--internal", "127.0.0.1:0", "--gossip", "127.0.0.1:0",
			"--set", "log.cleaner.backoff.ms=100", "--set", "log.flush.offset.checkpoint.interval.ms=1000")
	}}}
	if *script != "" {
		targets = append(targets, target{filepath.Join(home, "run", "0", "data"), func() (*broker, error) {
			return startKafka(*script, dir, 1, -1, "log.cleaner.backoff.ms=100")
		}})
	}
	fmt.Printf("A log of %d MB with %d keys is compacted. Before, during and after the compaction, %d records/s of 100 bytes are written to another topic. The last column is for these records: the 99th percentile of the time until they were acknowledged.\n\n| broker | seconds | broker CPU | additional memory | MB after compaction | p99 of acks before, during, after |\n|---|---|---|---|---|---|\n", *megabytes, *keys, *rate)
	for _, t := range slices.Repeat(targets, *runs) {
		b, err := t.start()
		if err != nil {
			return err
		}
		err = measureCompaction(b, filepath.Join(t.logs, "compacted-0"), *megabytes, *keys, *rate, *isCold)
		if err := errors.Join(err, b.stop(), os.RemoveAll(filepath.Join(dir, "data"))); err != nil {
			return err
		}
	}
	return nil
}

// measureCompaction fills a topic, lets the broker compact it, and prints a row of the table. The
// directory dir has the log.
func measureCompaction(b *broker, dir string, megabytes, keys, rate int, isCold bool) error {
	ctx := context.Background()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.DefaultProduceTopic("compacted"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(20_000))
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	// With a ratio of 1, nothing is compacted yet.
	settings := map[string]*string{"cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("1"), "segment.bytes": new(fmt.Sprint(compactedSegmentBytes))}
	if _, err := admin.CreateTopic(ctx, 1, 1, settings, "compacted"); err != nil {
		return err
	}
	values, random := randomValues(1000), rand.New(rand.NewPCG(1, 1))
	var failed error
	for i := range megabytes * 1000 {
		c.Produce(ctx, &kgo.Record{Key: fmt.Appendf(nil, "key%d", random.IntN(keys)), Value: values[i%len(values)]}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed = err
			}
		})
	}
	if err := errors.Join(c.Flush(ctx), failed); err != nil {
		return err
	}
	pause(5 * time.Second) // until the segments are synced
	if isCold {
		if err := dropFromCache(dir); err != nil {
			return err
		}
	}
	stopWriting, written := make(chan struct{}), make(chan error, 1)
	var acks []timedAck
	go func() {
		var err error
		acks, err = writeEvenly(b, rate, stopWriting)
		written <- err
	}()
	pause(2*time.Second + compareTime)
	w, err := watchCompaction(b, dir, func() error {
		_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "min.cleanable.dirty.ratio", Value: new("0.01")}}, "compacted")
		return err
	})
	close(stopWriting)
	if err := errors.Join(err, <-written); err != nil {
		return err
	}
	fmt.Printf("| %s | %.1f | %.1f s | %d MB | %d | %.1f, %.1f, %.1f ms |\n", b.name, w.ended.Sub(w.begun).Seconds(), w.cpu, w.memory/1e6, logBytes(dir)/1e6,
		p99Between(acks, w.begun.Add(-compareTime), w.begun), p99Between(acks, w.begun, w.ended), p99Between(acks, w.ended, w.ended.Add(compareTime)))
	return nil
}

// compareTime is for how long acknowledgements are measured before a compaction, and after it.
// Afterwards the broker may still free the space of the old segments.
const compareTime = 10 * time.Second

// watchedCompaction is what a compaction took.
type watchedCompaction struct {
	begun, ended time.Time
	cpu          float64 // seconds, of the whole broker
	memory       int64   // the most bytes that the broker had more than before
}

// watchCompaction calls begin, and watches the log in the directory dir. It returns when segments
// were replaced, and then none was written or replaced for compareTime.
func watchCompaction(b *broker, dir string, begin func() error) (w watchedCompaction, err error) {
	cpuBefore, cpuErr := b.cpu()
	memoryBefore, memoryErr := b.resident()
	segments := describeSegments(dir)
	w.begun = time.Now()
	if err := errors.Join(cpuErr, memoryErr, begin()); err != nil {
		return w, err
	}
	for lastChange, round := w.begun, 0; w.ended.IsZero() || time.Since(lastChange) < compareTime; round++ {
		pause(50 * time.Millisecond)
		// To tell the memory, the kernel goes through all pages of the broker, which delays it.
		if round%10 == 0 {
			memory, err := b.resident()
			if err != nil {
				return w, err
			}
			w.memory = max(w.memory, memory-memoryBefore)
		}
		if unfinished, err := filepath.Glob(dir + "/*.cleaned"); err == nil && len(unfinished) > 0 {
			lastChange = time.Now()
		}
		if now := describeSegments(dir); now != segments {
			cpu, err := b.cpu()
			if err != nil {
				return w, err
			}
			segments, lastChange = now, time.Now()
			w.ended, w.cpu = lastChange, cpu-cpuBefore
		}
	}
	return w, nil
}

// timedAck says when a record was due to be sent, and how much later it was acknowledged.
type timedAck struct {
	due  time.Time
	took time.Duration
}

// p99Between returns the 99th percentile of the time to the acknowledgement in milliseconds, for
// the records that were due in a range of time.
func p99Between(acks []timedAck, from, to time.Time) float64 {
	var times []time.Duration
	for _, a := range acks {
		if !a.due.Before(from) && a.due.Before(to) {
			times = append(times, a.took)
		}
	}
	var r result
	r.setPercentiles(times)
	return r.P99
}

// writeEvenly writes records at an even rate, until the channel is closed.
func writeEvenly(b *broker, rate int, stop <-chan struct{}) ([]timedAck, error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.DefaultProduceTopic("latency"), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx := context.Background()
	if err := c.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 100))).FirstErr(); err != nil {
		return nil, err
	}
	var mu sync.Mutex // guards the variables acks and failure
	var acks []timedAck
	var failure error
	for start, sent := time.Now(), 0; ; sent++ {
		due := start.Add(time.Duration(sent) * time.Second / time.Duration(rate))
		pause(time.Until(due))
		select {
		case <-stop:
			err = c.Flush(ctx)
			mu.Lock()
			defer mu.Unlock()
			return acks, cmp.Or(err, failure)
		default:
		}
		c.Produce(ctx, kgo.SliceRecord(make([]byte, 100)), func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			acks, failure = append(acks, timedAck{due, time.Since(due)}), cmp.Or(failure, err)
		})
	}
}

// dropFromCache removes a partition's segments from the page cache.
func dropFromCache(dir string) (err error) {
	eachSegment(dir, func(i fs.FileInfo) {
		f, openErr := vfs.OS.Open(filepath.Join(dir, i.Name()))
		if openErr != nil {
			err = errors.Join(err, openErr)
			return
		}
		syncErr := f.Sync() // the kernel keeps what it has not written yet
		vfs.DropCache(f)
		err = errors.Join(err, syncErr, f.Close())
	})
	return err
}

// logBytes returns the size of a partition's segments.
func logBytes(dir string) (n int64) {
	eachSegment(dir, func(i fs.FileInfo) { n += i.Size() })
	return n
}

// describeSegments returns the names and sizes of a partition's segments as one text. The caller
// compares two such texts: if they differ, segments were replaced in the meantime.
func describeSegments(dir string) (all string) {
	eachSegment(dir, func(i fs.FileInfo) { all += fmt.Sprintln(i.Name(), i.Size()) })
	return all
}

func eachSegment(dir string, f func(fs.FileInfo)) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return // the caller sees a size of 0
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".log") {
			f(info)
		}
	}
}
