//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// idleCommand measures the CPU time and memory of clusters of three brokers that hold partitions to
// which nothing is written.
func idleCommand(args []string) (err error) {
	flags := flag.NewFlagSet("idle", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	partitions := flags.Int("partitions", 1000, "how many partitions the topic has, with three replicas each")
	settle := flags.Duration("settle", time.Minute, "how long to wait between the creation of the partitions and the measurement")
	measure := flags.Duration("measure", time.Minute, "how long CPU time is measured")
	if err := flags.Parse(args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "idle-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	starts := []func() (*broker, error){func() (*broker, error) { return startKraftgoCluster(*binary, dir+"/data", 3) }}
	if *script != "" {
		starts = append(starts, func() (*broker, error) { return startKafka(*script, dir, 3, -1) })
	}
	fmt.Printf("Three brokers have %d partitions with three replicas, to which nothing is written. The measurement begins %s after the partitions were created, and takes %s. The figures are of all three brokers together.\n\n| brokers | CPU, of one core | memory (Pss) |\n|---|---|---|\n", *partitions, *settle, *measure)
	for _, start := range starts {
		b, err := start()
		if err != nil {
			return err
		}
		share, pss, err := measureIdle(b, *partitions, 3, *settle, *measure)
		if err := errors.Join(err, b.stop()); err != nil {
			return err
		}
		fmt.Printf("| %s | %.1f %% | %d MB |\n", b.name, 100*share, pss/1e6)
	}
	return nil
}

// measureIdle creates a topic, and then measures the cluster. The parameter settle is the time
// between the two, and the parameter measure is how long the measurement takes. measureIdle returns
// which share of one core the cluster uses, and the cluster's memory in bytes.
func measureIdle(b *broker, partitions int, replicas int16, settle, measure time.Duration) (share float64, pss int64, err error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = kadm.NewClient(c).CreateTopic(ctx, int32(partitions), replicas, nil, "idle")
	c.Close()
	if err != nil {
		return 0, 0, err
	}
	pause(settle)
	before, err := b.cpu()
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	pause(measure)
	after, err := b.cpu()
	if err != nil {
		return 0, 0, err
	}
	share = (after - before) / since(begin)
	pss, err = b.resident()
	return share, pss, err
}
