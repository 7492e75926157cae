//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// acksCommand writes records at an even rate to all partitions in turn. For each record, it
// measures the time from the moment at which the record was due to be sent until the broker has
// acknowledged it.
func acksCommand(args []string) error {
	l := newLoad("acks")
	rate := l.Int("rate", 20_000, "records a second")
	seconds := l.Int("seconds", 60, "how long, after ten seconds of warm-up")
	bySecond := l.Bool("by-second", false, "also print the slowest acknowledgement of each second that had one over 50 ms")
	if err := l.Parse(args); err != nil {
		return err
	}
	if *seconds < 1 {
		return fmt.Errorf("-seconds %d: want at least 1", *seconds)
	}
	if *rate < 1000 || *rate%1000 != 0 {
		return fmt.Errorf("-rate %d: want a multiple of 1000, since records are sent once a millisecond", *rate)
	}
	l.linger = 0
	c, err := l.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(int32(l.batch)))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx := context.Background()
	if err := l.createTopic(ctx, c); err != nil {
		return err
	}
	var mu sync.Mutex
	var failed error
	warmupRecords := 10 * *rate
	total := warmupRecords + *seconds**rate
	latencies := make([]time.Duration, 0, total-warmupRecords)
	values := randomValues(l.size)
	// For each second since the start, slowestOfSecond has the longest time to an acknowledgement
	// among the records that were due in that second. The first ten seconds are the warm-up. The
	// last element is not used.
	slowestOfSecond := make([]time.Duration, 11+*seconds)
	start, startCPU := time.Now(), ownCPU()
	for i := 0; i < total; {
		due := start.Add(time.Duration(i/(*rate/1000)) * time.Millisecond)
		pause(time.Until(due))
		for range *rate / 1000 {
			isMeasured := i >= warmupRecords
			r := kgo.SliceRecord(values[i%len(values)])
			r.Partition = int32(i % l.partitions)
			c.Produce(ctx, r, func(_ *kgo.Record, err error) {
				took := time.Since(due)
				mu.Lock()
				defer mu.Unlock()
				failed = cmp.Or(failed, err)
				second := due.Sub(start) / time.Second
				slowestOfSecond[second] = max(slowestOfSecond[second], took)
				if isMeasured {
					latencies = append(latencies, took)
				}
			})
			i++
		}
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	if failed != nil {
		return failed
	}
	for second, took := range slowestOfSecond {
		if *bySecond && took > 50*time.Millisecond {
			fmt.Printf("second %d, from %s on: %s\n", second, start.Add(time.Duration(second)*time.Second).Format(time.TimeOnly), took)
		}
	}
	r := result{Records: total, Bytes: int64(total * l.size), Seconds: time.Since(start).Seconds(), ClientCPU: ownCPU() - startCPU}
	r.setPercentiles(latencies)
	return printResult(r)
}
