//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	steadyTopic, lateTopic = "steady", "late"
	calmPartitions         = 3
	calmPatience           = time.Minute
)

// calmClients are a transactional producer and a group that reads its records. Each transaction
// writes its number to all partitions. Every error that the library does not retry counts as fatal.
type calmClients struct {
	cluster            *floodCluster
	topic              string // also the group and the transactional id
	producer, consumer *kgo.Client
	startTook          time.Duration
	stop               chan struct{}
	running            sync.WaitGroup

	// These belong to the goroutine of run until it has ended.
	rounds []time.Duration // for each transaction, from its beginning to the commit of its offsets
	seen   seenRecords
	fatal  error
}

// seenRecords counts how often each record was read.
type seenRecords map[calmRecord]int

type calmRecord struct {
	partition int32
	value     string
}

// faults returns how many records of the transactions from first up to end are missing or repeated.
func (s seenRecords) faults(first, end int) (lost, duplicates int) {
	for number := first; number < end; number++ {
		for p := range int32(calmPartitions) {
			count := s[calmRecord{p, strconv.Itoa(number)}]
			lost += max(1-count, 0)
			duplicates += max(count-1, 0)
		}
	}
	return lost, duplicates
}

// readThrough reads until it has seen all records of a transaction.
func (s seenRecords) readThrough(ctx context.Context, consumer *kgo.Client, number int) error {
	for {
		if missing, _ := s.faults(number, number+1); missing == 0 {
			return nil
		}
		fetches := consumer.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) { s[calmRecord{r.Partition, string(r.Value)}]++ })
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read: %w", err)
		}
	}
}

// startCalmClients returns when the first transaction was written and read. The clients then go on
// until finish is called.
func startCalmClients(ctx context.Context, cluster *floodCluster, topic string) (_ *calmClients, err error) {
	c := &calmClients{cluster: cluster, topic: topic, stop: make(chan struct{}), seen: seenRecords{}}
	if c.producer, err = cluster.calmClient(kgo.TransactionalID(topic), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		return nil, err
	}
	if c.consumer, err = c.newConsumer(topic); err != nil {
		return nil, err
	}
	if err := c.round(ctx); err != nil {
		return nil, fmt.Errorf("the %s clients could not start: %w", topic, err)
	}
	c.startTook = c.rounds[0]
	c.running.Go(c.run)
	return c, nil
}

func (c *calmClients) newConsumer(group string) (*kgo.Client, error) {
	return c.cluster.calmClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(c.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
}

func (c *calmClients) run() {
	for c.fatal == nil {
		c.fatal = c.round(context.Background())
		select {
		case <-c.stop:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// round writes one transaction, reads it, and commits the offsets.
func (c *calmClients) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, calmPatience)
	defer cancel()
	// A producer does not give up a batch that it has sent, unless it is closed.
	defer context.AfterFunc(ctx, c.producer.Close)()
	begun := time.Now()
	number := len(c.rounds)
	var records []*kgo.Record
	for p := range int32(calmPartitions) {
		records = append(records, &kgo.Record{Topic: c.topic, Partition: p, Value: []byte(strconv.Itoa(number))})
	}
	if err := c.producer.BeginTransaction(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	if err := c.producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if err := c.producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("commit a transaction: %w", err)
	}
	defer func() { c.rounds = append(c.rounds, time.Since(begun)) }()
	if err := c.seen.readThrough(ctx, c.consumer, number); err != nil {
		return err
	}
	return c.consumer.CommitUncommittedOffsets(ctx)
}

// finish stops the clients, and prints what they have seen.
func (c *calmClients) finish(ctx context.Context) error {
	close(c.stop)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	c.running.Wait()
	c.producer.Close()
	c.consumer.Close()
	if times := slices.Sorted(slices.Values(c.rounds[1:])); len(times) > 0 {
		fmt.Printf("%s clients: started in %.1f s; a transaction was written and read in %d ms (median), %d ms at most\n",
			c.topic, c.startTook.Seconds(), times[len(times)/2].Milliseconds(), slices.Max(times).Milliseconds())
	}
	return c.judge(c.topic+" clients", c.seen, c.fatal)
}

// readAgain reads all transactions once more, in a new group.
func (c *calmClients) readAgain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*calmPatience)
	defer cancel()
	consumer, err := c.newConsumer(c.topic + "-again")
	if err != nil {
		return err
	}
	defer consumer.Close()
	seen := seenRecords{}
	return c.judge("a new group after the restart", seen, seen.readThrough(ctx, consumer, len(c.rounds)-1))
}

func (c *calmClients) judge(who string, seen seenRecords, fatal error) error {
	lost, duplicates := seen.faults(0, len(c.rounds))
	fmt.Printf("%s: records: %d; lost: %d; duplicates: %d; fatal error: %t\n", who, len(c.rounds)*calmPartitions, lost, duplicates, fatal != nil)
	if lost+duplicates > 0 {
		fatal = errors.Join(fatal, errors.New("records are lost or repeated"))
	}
	if fatal != nil {
		return fmt.Errorf("%s: %w", who, fatal)
	}
	return nil
}
