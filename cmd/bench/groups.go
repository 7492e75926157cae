package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// groupMeasurement is one figure of 'bench groups'. It gets new brokers, with a topic "t".
type groupMeasurement struct {
	name       string
	brokers    int
	partitions int32
	settings   []string
	run        func(b *broker, admin *kadm.Client) (result string, err error)
}

func groupMeasurements(rounds int, length time.Duration) []groupMeasurement {
	oneCoordinator := []string{"offsets.topic.num.partitions=1"}
	return []groupMeasurement{
		{"rebalance of 10", 1, 30, nil, func(b *broker, _ *kadm.Client) (string, error) { return measureRebalances(b, 10, rounds) }},
		{"rebalance of 100", 1, 300, nil, func(b *broker, _ *kadm.Client) (string, error) { return measureRebalances(b, 100, rounds) }},
		{"idle members", 1, 100, []string{"max.connections=11000", "max.connections.per.ip=11000"}, func(b *broker, _ *kadm.Client) (string, error) { return measureIdleMembers(b, 10_000, length) }},
		{"takeover of 100,000", 3, 100, oneCoordinator, func(b *broker, a *kadm.Client) (string, error) { return measureGroupTakeover(b, a, 1000) }},
		{"takeover of 1,000,000", 3, 100, oneCoordinator, func(b *broker, a *kadm.Client) (string, error) { return measureGroupTakeover(b, a, 10_000) }},
		{"commits", 1, 1, nil, func(b *broker, _ *kadm.Client) (string, error) { return measureCommits(b, length) }},
	}
}

// groupsCommand measures the coordinator of groups. The data is in the folder that TMPDIR names.
func groupsCommand(args []string) error {
	flags := flag.NewFlagSet("groups", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	only := flags.String("only", "", "measure only what begins with this text: rebalance, idle, takeover or commits")
	rounds := flags.Int("rounds", 7, "how many members join and leave")
	length := flags.Duration("measure", 15*time.Second, "how long to measure rates, after a warm-up of the same length")
	if err := flags.Parse(args); err != nil {
		return err
	}
	fmt.Print("| what | broker | result |\n|---|---|---|\n")
	for _, m := range groupMeasurements(*rounds, *length) {
		if !strings.HasPrefix(m.name, *only) {
			continue
		}
		err := m.measure(func(dir string) (*broker, error) {
			return startKraftgoCluster(*binary, dir+"/n", m.brokers, setFlags(m.settings...)...)
		})
		if err == nil && *script != "" {
			err = m.measure(func(dir string) (*broker, error) { return startKafka(*script, dir, m.brokers, -1, m.settings...) })
		}
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

// measure starts brokers, and prints a row of the table.
func (m groupMeasurement) measure(start func(dir string) (*broker, error)) (err error) {
	dir, err := os.MkdirTemp("", "groups-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b, err := start(dir)
	if err != nil {
		return err
	}
	defer func() {
		if stopErr := b.stop(); !errors.Is(stopErr, os.ErrProcessDone) {
			err = errors.Join(err, stopErr)
		}
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(context.Background(), m.partitions, 1, nil, "t"); err != nil {
		return err
	}
	// This creates __consumer_offsets.
	if err := retryFor(time.Minute, func() error { _, err := admin.FetchOffsets(context.Background(), "none"); return err }); err != nil {
		return err
	}
	result, err := m.run(b, admin)
	if err == nil {
		fmt.Printf("| %s | %s | %s |\n", m.name, b.name, result)
	}
	return err
}

// retryFor calls f every millisecond until it succeeds, and returns its last error after the limit.
func retryFor(limit time.Duration, f func() error) error {
	for end := time.Now().Add(limit); ; pause(time.Millisecond) {
		if err := f(); err == nil || time.Now().After(end) {
			return err
		}
	}
}

// inLoops calls loop on n goroutines, each with its number and a connection of its own.
func inLoops(addr string, n int, loop func(i int, c *rawConn) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		c, err := dialRaw(addr)
		if errs[i] = err; err == nil {
			running.Go(func() { errs[i] = errors.Join(loop(i, c), c.conn.Close()) })
		}
	}
	running.Wait()
	return cmp.Or(errs...)
}
