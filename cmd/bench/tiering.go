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
	"slices"
	"strconv"
	"strings"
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

// tieringCommand measures reads of tiered records from a slow bucket.
func tieringCommand(args []string) error {
	flags := flag.NewFlagSet("tiering", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	delay := flags.Duration("delay", 30*time.Millisecond, "of each request to the slow bucket")
	if err := flags.Parse(args); err != nil {
		return err
	}
	return withBucket("", func(dir, bucket, key string) error {
		return measureSlowBucket(*binary, dir, slowBucket{bucket, *delay}, key)
	})
}

func bucketFlags(bucket, key string) []string {
	return []string{"--bucket", bucket, "--bucket-key-file", key, "--set", "cluster.bucket.interval.ms=2000"}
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

// readOneCold reads the record at an offset with a new client.
func readOneCold(b *broker, offset int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{coldTopic: {0: kgo.NewOffset().At(int64(offset))}}))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		if client.PollFetches(context.Background()).NumRecords() > 0 {
			return nil
		}
	}
}

func measureSlowBucket(binary, dir string, bucket slowBucket, key string) (err error) {
	server := httptest.NewServer(bucket)
	defer server.Close()
	if err := errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", "bench"), os.Setenv("AWS_SECRET_ACCESS_KEY", "bench")); err != nil {
		return err
	}
	flags := append(bucketFlags("s3://bench?region=bench&endpoint="+server.URL, key), "--set", fmt.Sprint("cluster.tiering.cache.bytes=", 256<<20))
	b, err := startKraftgoCluster(binary, dir+"/node", 1, flags...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	records, err := writeCold(b, 3e9)
	if err != nil {
		return err
	}
	var seconds []float64
	for range 20 {
		begin := time.Now()
		if err := readOneCold(b, rand.IntN(records)); err != nil {
			return err
		}
		seconds = append(seconds, since(begin))
	}
	slices.Sort(seconds)
	fmt.Printf("the first record at a random offset comes after %.3f s in the median, and %.3f s at most\n", seconds[len(seconds)/2], slices.Max(seconds))
	return measureColdRate(b, records)
}
