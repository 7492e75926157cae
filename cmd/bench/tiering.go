//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	coldTopic       = "cold"
	coldRecordBytes = 1024
	coldSettings    = "remote.storage.enable=true,local.retention.ms=1,segment.bytes=134217728"
)

// tieringCommand measures reads of tiered records, and what their amount costs a cluster.
func tieringCommand(args []string) error {
	flags := flag.NewFlagSet("tiering", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	peer := flags.String("peer", "cluster/tests/e2e/peer", "the script that starts Apache Kafka")
	parts := flags.String("parts", "slow,kafka,size,wide", "slow: a bucket with a delay; kafka: a directory, beside Kafka; size: 0.5 and 5 GB on three nodes; wide: one consumer of many partitions")
	partitions := flags.Int("partitions", 5000, "of the part wide")
	delay := flags.Duration("delay", 30*time.Millisecond, "of each request to the slow bucket")
	if err := flags.Parse(args); err != nil {
		return err
	}
	measures := map[string][]func(dir, bucket, key string) error{
		"slow": {func(dir, bucket, key string) error {
			return measureSlowBucket(*binary, dir, slowBucket{bucket, *delay}, key)
		}},
		"wide": {func(dir, bucket, key string) error {
			return measureWideConsumer(*binary, dir, slowBucket{bucket, *delay}, key, *partitions)
		}},
		"kafka": {
			func(dir, bucket, key string) error {
				return withColdRecords(2e9, measureColdRate)(startKraftgoCluster(*binary, dir+"/node", 1, bucketFlags(bucket, key)...))
			},
			func(dir, bucket, _ string) error {
				return withColdRecords(2e9, measureColdRate)(startTieredKafka(*peer, dir, bucket))
			},
		},
		"size": {
			func(dir, bucket, key string) error { return measureTieredSize(*binary, dir, bucket, key, 0.5e9) },
			func(dir, bucket, key string) error { return measureTieredSize(*binary, dir, bucket, key, 5e9) },
		},
	}
	for part := range strings.SplitSeq(*parts, ",") {
		if measures[part] == nil {
			return fmt.Errorf("-parts %s: want slow, kafka, size or wide", part)
		}
		for _, measure := range measures[part] {
			if err := withBucket("", measure); err != nil {
				return err
			}
		}
	}
	return nil
}

func bucketFlags(bucket, key string) []string {
	return []string{"--bucket", bucket, "--bucket-key-file", key, "--set", "cluster.bucket.interval.ms=2000"}
}

// startTieredKafka starts Kafka with the plugin of its own tests, which keeps segments in a directory.
func startTieredKafka(peer, dir, bucket string) (*broker, error) {
	home, err := kafkaHome()
	if err != nil {
		return nil, err
	}
	get := exec.Command(peer, "get")
	get.Env = append(os.Environ(), "PEER_HOME="+home)
	for _, cmd := range []*exec.Cmd{get, exec.Command("mvn", "-q", "-B", "dependency:copy", "-Dartifact=org.apache.kafka:kafka-storage:4.4.0:jar:test-fixtures", "-DoutputDirectory="+home+"/server")} {
		if out, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("get Kafka and its plugin: %w: %s", err, out)
		}
	}
	return startKafka(peer, dir, 1, -1, "remote.log.storage.system.enable=true", "rsm.config.dir="+bucket,
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage", "remote.log.metadata.manager.listener.name=PLAINTEXT",
		"rlmm.config.remote.log.metadata.topic.replication.factor=1", "rlmm.config.remote.log.metadata.topic.min.isr=1",
		"remote.log.manager.task.interval.ms=1000", "log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=100")
}

// writeCold writes one partition, and returns the number of its records when only the bucket has them.
func writeCold(b *broker, bytes float64) (records int, _ error) {
	records = int(bytes / coldRecordBytes)
	if _, err := b.run(-1, "produce", "-topic", coldTopic, "-partitions", "1", "-replicas", strconv.Itoa(len(b.pids)), "-config", coldSettings,
		"-size", strconv.Itoa(coldRecordBytes), "-records", strconv.Itoa(records)); err != nil {
		return 0, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for end := time.Now().Add(10 * time.Minute); time.Now().Before(end); pause(200 * time.Millisecond) {
		starts, _ := kadm.NewClient(client).ListLocalLogStartOffsets(context.Background(), coldTopic)
		if start, _ := starts.Lookup(coldTopic, 0); start.Offset >= int64(records) {
			syscall.Sync()
			return records, nil
		}
	}
	return 0, errors.New("the records are still on disk after ten minutes")
}

// withColdRecords returns the function that fills a broker which has just been started, measures it, and stops it.
func withColdRecords(bytes float64, measure func(b *broker, records int) error) func(*broker, error) error {
	return func(b *broker, err error) error {
		if err != nil {
			return err
		}
		records, err := writeCold(b, bytes)
		if err == nil {
			err = measure(b, records)
		}
		return errors.Join(err, b.stop())
	}
}

// measureColdRate reads all records three times. They are more than the cache has room for.
func measureColdRate(b *broker, records int) error {
	for range 3 {
		m, err := b.run(-1, "consume", "-topic", coldTopic, "-records", strconv.Itoa(records))
		if err != nil {
			return err
		}
		fmt.Printf("%s: one consumer reads %.0f MB/s, for %.2f s of broker CPU a GB\n", b.name, float64(m.Bytes)/1e6/m.Seconds, m.BrokerCPU/float64(m.Bytes)*1e9)
	}
	return nil
}

// readCold reads from an offset on at a rate, until ctx ends or it has a number of bytes. It returns how many it has.
func readCold(ctx context.Context, b *broker, from int, bytesPerSecond, most float64) (bytes float64, _ error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{coldTopic: {0: kgo.NewOffset().At(int64(from))}}))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for begin := time.Now(); bytes < most && ctx.Err() == nil; {
		pause(time.Duration((bytes/bytesPerSecond - since(begin)) * float64(time.Second)))
		bytes += float64(client.PollFetches(ctx).NumRecords() * coldRecordBytes)
	}
	return bytes, nil
}

func measureSlowBucket(binary, dir string, bucket slowBucket, key string) error {
	server := httptest.NewServer(bucket)
	defer server.Close()
	if err := errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", "bench"), os.Setenv("AWS_SECRET_ACCESS_KEY", "bench")); err != nil {
		return err
	}
	flags := append(bucketFlags("s3://bench?region=bench&endpoint="+server.URL, key), "--set", fmt.Sprint("cluster.tiering.cache.bytes=", 256<<20))
	return withColdRecords(3e9, func(b *broker, records int) error {
		var seconds []float64
		for range 20 {
			begin := time.Now()
			if _, err := readCold(context.Background(), b, rand.IntN(records), 1, 1); err != nil {
				return err
			}
			seconds = append(seconds, since(begin))
		}
		slices.Sort(seconds)
		fmt.Printf("the first record at a random offset comes after %.3f s in the median, and %.3f s at most\n", seconds[len(seconds)/2], slices.Max(seconds))
		if err := measureColdRate(b, records); err != nil {
			return err
		}
		for _, readers := range []int{0, 4, 4, 0, 0, 4} {
			if err := measureBesideColdReaders(b, records, readers); err != nil {
				return err
			}
		}
		return nil
	})(startKraftgoCluster(binary, dir+"/node", 1, flags...))
}

func measureBesideColdReaders(b *broker, records, readers int) error {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	begin, bytes, errs := time.Now(), make([]float64, readers+1), make([]error, readers)
	for i := range readers {
		running.Go(func() {
			bytes[i], errs[i] = readCold(ctx, b, records/readers*i, 20e6, float64(records/readers*coldRecordBytes))
		})
	}
	m, err := b.run(-1, "acks", "-size", "1024", "-rate", "2000", "-seconds", "15")
	cancel()
	running.Wait()
	fmt.Printf("%d cold readers at %.0f MB/s each: producers have p50 %.1f ms, p99 %.1f ms\n", readers, bytes[0]/1e6/since(begin), m.P50, m.P99)
	return errors.Join(append(errs, err)...)
}

// measureTieredSize kills the leader of a tiered partition nine times. It prints the medians of the time until the next record
// is acknowledged, of the node's start, and of its memory after that.
func measureTieredSize(binary, dir, bucket, key string, bytes float64) (err error) {
	nodes, err := startNodes(binary, dir+"/node", numberedDirs(dir+"/node", 3), bucketFlags(bucket, key)...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopNodes(nodes)) }()
	b := &broker{addr: nodes[0].client + "," + nodes[1].client + "," + nodes[2].client}
	for _, n := range nodes {
		b.pids = append(b.pids, n.cmd.Process.Pid)
	}
	if _, err := writeCold(b, bytes); err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...), kgo.DefaultProduceTopic(coldTopic), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	var figures [3][]float64
	for len(figures[0]) < 9 && ctx.Err() == nil {
		pause(2 * time.Second)
		topics, _ := kadm.NewClient(client).ListTopics(ctx, coldTopic)
		p := topics[coldTopic].Partitions[0]
		if len(p.ISR) < len(nodes) {
			continue
		}
		n, begin := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n.id == p.Leader })], time.Now()
		if err := errors.Join(n.end(syscall.SIGKILL), client.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr()); err != nil {
			return err
		}
		failover := since(begin)
		if err := n.start(binary, append([]string{"start", "--client", n.client}, bucketFlags(bucket, key)...)...); err != nil {
			return err
		}
		start := since(begin) - failover
		pause(time.Second)
		memory, err := residentBytes(n.cmd.Process.Pid)
		if err != nil {
			return err
		}
		for i, value := range []float64{failover, start, float64(memory) / 1e6} {
			figures[i] = append(figures[i], value)
			slices.Sort(figures[i])
		}
	}
	if ctx.Err() == nil {
		fmt.Printf("%.1f GB tiered: failover %.3f s, start %.3f s, memory %.0f MB\n", bytes/1e9, figures[0][4], figures[1][4], figures[2][4])
	}
	return ctx.Err()
}
