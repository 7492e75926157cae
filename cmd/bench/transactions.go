//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// transactCommand is the load of one producer that writes transactions.
func transactCommand(args []string) error {
	l := newLoad("transact")
	seconds := l.Float64("seconds", 10, "how long the load is measured")
	if err := l.Parse(args); err != nil {
		return err
	}
	if err := l.refuseFlags("a transaction has one small record in each of two partitions", "acks", "compression", "batch", "linger", "records", "size", "partitions", "tls"); err != nil {
		return err
	}
	r, err := measureTransactions(l, 1, time.Duration(*seconds*float64(time.Second)))
	if err != nil {
		return err
	}
	return printResult(r)
}

// measureTransactions lets producers write transactions, which the result counts as its records.
func measureTransactions(l *load, producers int, length time.Duration) (r result, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), length+time.Minute)
	defer cancel()
	seeds, topic := kgo.SeedBrokers(strings.Split(l.seed, ",")...), l.topic
	l.partitions = 2
	consumer, err := kgo.NewClient(seeds, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return r, err
	}
	defer consumer.Close()
	if err := l.createTopic(ctx, consumer); err != nil {
		return r, err
	}
	var mu sync.Mutex
	committedAt, latencies := map[string]time.Time{}, []time.Duration(nil)
	received := make(chan struct{})
	go func() {
		defer close(received)
		for ctx.Err() == nil {
			fetches := consumer.PollFetches(ctx)
			now := time.Now()
			mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) {
				if at, ok := committedAt[string(r.Value)]; ok && r.Partition == 0 {
					latencies = append(latencies, now.Sub(at))
				}
			})
			mu.Unlock()
		}
	}()
	var running sync.WaitGroup
	results := make(chan error, producers)
	begin, count := time.Now().Add(2*time.Second), 0 // the first transactions are not measured
	for i := range producers {
		running.Go(func() {
			results <- runTransactions(ctx, seeds, topic, i, begin.Add(length), func(value string, commitTime time.Time) {
				mu.Lock()
				defer mu.Unlock()
				if commitTime.After(begin) {
					count++
					committedAt[value] = commitTime
				}
			})
		})
	}
	running.Wait()
	pause(time.Second) // until the consumer has the last records
	cancel()
	<-received
	for range producers {
		err = errors.Join(err, <-results)
	}
	if err != nil {
		return r, err
	}
	if len(latencies) == 0 {
		return r, errors.New("the consumer has got no transaction")
	}
	r = result{Records: count, Seconds: length.Seconds()}
	r.setPercentiles(latencies)
	return r, nil
}

// runTransactions writes transactions one after the other, until the given end time. Before each
// commit, it calls note with the value of the records and the time.
func runTransactions(ctx context.Context, seeds kgo.Opt, topic string, number int, end time.Time, note func(value string, commitTime time.Time)) error {
	c, err := kgo.NewClient(seeds, kgo.TransactionalID(fmt.Sprintf("%s-%d", topic, number)), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer c.Close()
	for i := 0; time.Now().Before(end); i++ {
		if err := c.BeginTransaction(); err != nil {
			return err
		}
		value := fmt.Sprintf("%d-%d", number, i)
		if err := c.ProduceSync(ctx, &kgo.Record{Partition: 0, Value: []byte(value)}, &kgo.Record{Partition: 1, Value: []byte(value)}).FirstErr(); err != nil {
			return err
		}
		note(value, time.Now())
		if err := c.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
	}
	return nil
}
