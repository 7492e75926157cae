package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionsCommand measures how many transactions producers complete, and when a consumer of
// committed records gets them.
func transactionsCommand(args []string) (err error) {
	flags := flag.NewFlagSet("transactions", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	producers := flags.String("producers", "1,10", "numbers of producers, each measured by itself")
	measure := flags.Duration("measure", 10*time.Second, "how long to measure with each number of producers")
	runs := flags.Int("runs", 1, "how often each broker is measured, in turn")
	ids := flags.Int("ids", 0, "above 0: measure a takeover instead. Create this many transactional ids, kill the coordinator of one of them, and print how long it takes until another broker answers a request for this id (kraftgo alone)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "transactions-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if *ids > 0 {
		return measureTakeover(*binary, dir+"/data", *ids)
	}
	run := 0
	starts := []func() (*broker, error){func() (*broker, error) { return startKraftgoCluster(*binary, fmt.Sprintf("%s/run%d-", dir, run), 1) }}
	if *script != "" {
		starts = append(starts, func() (*broker, error) { return startKafka(*script, dir, 1, -1) })
	}
	fmt.Println("each transaction has one record in each of two partitions; the latency is from the call that commits to the arrival at a read_committed consumer\n\n| broker | producers | transactions/s | latency p50, p99 |\n|---|---|---|---|")
	for ; run < *runs; run++ {
		for _, start := range starts {
			b, err := start()
			if err != nil {
				return err
			}
			for _, field := range strings.Split(*producers, ",") {
				n, parseErr := strconv.Atoi(field)
				if parseErr != nil {
					return errors.Join(parseErr, b.stop())
				}
				if err = printTransactions(b, n, *measure); err != nil {
					break
				}
			}
			if err := errors.Join(err, b.stop()); err != nil {
				return fmt.Errorf("%s: %w", b.name, err)
			}
		}
	}
	return nil
}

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

// printTransactions measures a broker, and prints a row of the table.
func printTransactions(b *broker, producers int, length time.Duration) error {
	b.topics++
	r, err := measureTransactions(&load{seed: b.addr, topic: fmt.Sprint("transactions-", b.topics), replicas: 1}, producers, length)
	if err == nil {
		fmt.Printf("| %s | %d | %.0f | %.1f, %.1f ms |\n", b.name, producers, float64(r.Records)/r.Seconds, r.P50, r.P99)
	}
	return err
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

// measureTakeover creates transactional ids on a cluster of three kraftgo nodes, kills the
// coordinator of one of them, and prints how long that id's next request takes.
func measureTakeover(binary, dir string, ids int) (err error) {
	b, err := startKraftgoCluster(binary, dir, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer c.Close()
	const workers = 200
	results := make(chan error, workers)
	for w := range workers {
		go func() {
			var err error
			for i := w; i < ids && err == nil; i += workers {
				_, err = initProducer(ctx, c, transactionalID(i))
			}
			results <- err
		}()
	}
	for range workers {
		err = errors.Join(err, <-results)
	}
	if err != nil {
		return err
	}
	name := transactionalID(0)
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = 1, []string{name}
	found, err := find.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	coordinator := found.Coordinators[0].NodeID
	if err := syscall.Kill(b.pids[coordinator-1], syscall.SIGKILL); err != nil {
		return err
	}
	killed := time.Now()
	// Send the request to the two other brokers in turn, without a pause. Both respond with
	// NOT_COORDINATOR until one of them has taken over as the coordinator of the id.
	var takeoverTime time.Duration
	for {
		for id := int32(1); id <= 3; id++ {
			if id == coordinator {
				continue
			}
			code, err := initProducer(ctx, c.Broker(int(id)), name)
			if err != nil {
				return err
			}
			if code != kerr.NotCoordinator.Code && takeoverTime == 0 {
				takeoverTime = time.Since(killed)
			}
			if code == 0 {
				answered := time.Since(killed)
				fmt.Printf("%d transactional ids: %d ms after the coordinator was killed another broker has taken over, and %d ms later it has answered the first request\n", ids, takeoverTime.Milliseconds(), (answered - takeoverTime).Milliseconds())
				return nil
			}
		}
	}
}

func transactionalID(i int) string { return fmt.Sprintf("transactional-id-%d", i) }

// initProducer sends InitProducerId for a transactional id. It returns the error code.
func initProducer(ctx context.Context, c kmsg.Requestor, name string) (int16, error) {
	r := kmsg.NewPtrInitProducerIDRequest()
	r.TransactionalID, r.TransactionTimeoutMillis, r.ProducerID, r.ProducerEpoch = &name, 60_000, -1, -1
	a, err := r.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	return a.ErrorCode, nil
}
