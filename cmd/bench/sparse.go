//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const sparseMethod = `A Java producer writes 500 records/s of 1 KiB with keys to three partitions, and a Java consumer reads them. Both have their defaults.
Three brokers have three replicas of these partitions, and of the idle ones. Each run has a new cluster, and the programs take turns.
A cell has the median of its runs, and their range. Broker CPU is that of all brokers, in % of a core. The latency is that of the acknowledgement.
`

// sparseBench has the flags and the results of 'bench sparse'.
type sparseBench struct {
	idleCounts          []int
	length, kafkaWarmUp time.Duration
	settings            []string
	script              string
	java                *javaClients
	table               cloudTable
}

// sparseCommand measures what idle partitions add to the cost of a light load.
func sparseCommand(args []string) (err error) {
	var b sparseBench
	flags := flag.NewFlagSet("sparse", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	programs := flags.String("programs", "kraftgo", programsUsage)
	idle := flags.String("idle", "0,1500,10000", "rising numbers of idle partitions, with commas between them")
	runs := flags.Int("runs", 3, "how often each program runs")
	flags.DurationVar(&b.length, "for", 8*time.Second, "how long each number of partitions is measured")
	flags.DurationVar(&b.kafkaWarmUp, "kafka-warm-up", 90*time.Second, "how long Kafka runs the load before it is measured")
	flags.StringVar(&b.script, "peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka")
	flags.Func("set", "a setting `KEY=VALUE` of kraftgo; can be repeated", func(setting string) error {
		b.settings = append(b.settings, setting)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *runs < 1 || b.length <= 0 {
		return errors.New("-runs and -for must be above 0")
	}
	for text := range strings.SplitSeq(*idle, ",") {
		n, err := strconv.Atoi(text)
		if b.idleCounts = append(b.idleCounts, n); err != nil || n < 0 || !slices.IsSorted(b.idleCounts) {
			return fmt.Errorf("-idle is %q, want rising numbers such as 0,1500", *idle)
		}
	}
	if b.java, err = startJavaClients(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.java.close()) }()
	fmt.Print(sparseMethod)
	order := splitPrograms(*programs, *binary)
	for range *runs {
		for _, program := range order {
			if err := b.run(program); err != nil {
				return fmt.Errorf("%s: %w", program, err)
			}
		}
		slices.Reverse(order)
	}
	fmt.Print("\n", b.table.markdown())
	return nil
}

// run starts a cluster, and measures it with more and more idle partitions.
func (b *sparseBench) run(program string) (err error) {
	dir, err := os.MkdirTemp("", "sparse-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var cluster *broker
	warmUp := 3 * time.Second
	if program == "kafka" {
		cluster, err = startKafka(b.script, dir, 3, -1)
		warmUp = b.kafkaWarmUp
	} else {
		cluster, err = startKraftgoCluster(program, dir+"/data", 3, setFlags(b.settings...)...)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.stop()) }()
	if err := createReplicated(cluster, "busy", 3); err != nil {
		return err
	}
	created := 0
	for _, count := range b.idleCounts {
		for ; created < count; created += min(count-created, partitionsPerIdleTopic) {
			if err := createReplicated(cluster, fmt.Sprint("idle-", created), min(count-created, partitionsPerIdleTopic)); err != nil {
				return err
			}
		}
		figures, err := b.measure(cluster, warmUp)
		if err != nil {
			return err
		}
		warmUp = 3 * time.Second
		load := fmt.Sprint(count, " idle partitions")
		fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), load, program+":", figures)
		b.table.add(cloudKey{"that of TMPDIR", load, program}, figures)
	}
	return nil
}

const partitionsPerIdleTopic = 2500

func createReplicated(cluster *broker, topic string, partitions int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(cluster.addr, ",")...), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	l := load{topic: topic, partitions: partitions, replicas: 3, config: "min.insync.replicas=2"}
	return l.createTopic(context.Background(), client)
}

func (b *sparseBench) measure(cluster *broker, warmUp time.Duration) (cloudFigures, error) {
	l, err := b.java.start(cluster.addr, "busy", javaLoad{producers: 1, recordsPerSecond: 500, acks: "all", isKeyed: true, consumedTopic: "busy"})
	if err != nil {
		return nil, err
	}
	pause(warmUp)
	before, beforeErr := sampleLoad(cluster, l)
	pause(b.length)
	after, afterErr := sampleLoad(cluster, l)
	return loadFigures(before, after), errors.Join(beforeErr, afterErr, l.stop())
}
