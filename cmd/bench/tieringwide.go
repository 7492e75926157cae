//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Each partition of the wide topic gets widePieces pieces of wideRecords records.
const widePieces, wideRecords = 2, 10

// measureWideConsumer counts the requests that one consumer of many cold partitions causes. The
// node has just started, so the count includes what it reads for the retention of each partition.
func measureWideConsumer(binary, dir string, bucket slowBucket, key string, partitions int) (err error) {
	nodes, err := startNodes(binary, dir+"/node", numberedDirs(dir+"/node", 1), bucketFlags(bucket.dir, key)...)
	if err != nil {
		return err
	}
	n := nodes[0]
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	if err := errors.Join(writeWide(ctx, n.client, partitions), n.end(syscall.SIGTERM)); err != nil {
		return err
	}
	pieces, err := os.ReadDir(bucket.dir + "/logs")
	if err != nil {
		return err
	}
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/logs/") {
			requests.Add(1)
		}
		bucket.ServeHTTP(w, r)
	}))
	defer server.Close()
	if err := errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", "bench"), os.Setenv("AWS_SECRET_ACCESS_KEY", "bench")); err != nil {
		return err
	}
	if err := n.start(binary, "start", "--client", n.client, "--bucket", "s3://bench?region=bench&endpoint="+server.URL, "--bucket-key-file", key); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopNodes(nodes)) }()
	pause(2 * time.Second)
	begin := time.Now()
	before, most, err := readWide(ctx, n, partitions*widePieces*wideRecords)
	if err == nil {
		fmt.Printf("%d cold partitions with %d pieces: %d requests in %.0f s; the node has %d MB before, and at most %d MB\n",
			partitions, len(pieces), requests.Load(), since(begin), before/1e6, most/1e6)
	}
	return err
}

// writeWide creates the topic, and returns when only the bucket has its records.
func writeWide(ctx context.Context, address string, partitions int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	settings := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}
	if _, err := admin.CreateTopic(ctx, int32(partitions), 1, settings, coldTopic); err != nil {
		return err
	}
	value := make([]byte, coldRecordBytes)
	for round := range int64(widePieces) {
		records := make([]*kgo.Record, partitions*wideRecords)
		for i := range records {
			records[i] = &kgo.Record{Topic: coldTopic, Partition: int32(i / wideRecords), Value: value}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		for cold := 0; cold < partitions; pause(time.Second) {
			starts, err := admin.ListLocalLogStartOffsets(ctx, coldTopic)
			if err != nil {
				return fmt.Errorf("wait until the records have left the disk: %w", err)
			}
			cold = 0
			for _, start := range starts[coldTopic] {
				if start.Offset == (round+1)*wideRecords {
					cold++
				}
			}
		}
	}
	return nil
}

// readWide reads a number of records. It returns the node's memory before that, and the most meanwhile.
func readWide(ctx context.Context, n *node, records int) (before, most int64, err error) {
	before, err = residentBytes(n.cmd.Process.Pid)
	if err != nil {
		return 0, 0, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(n.client), kgo.ConsumeTopics(coldTopic))
	if err != nil {
		return 0, 0, err
	}
	defer client.Close()
	var measuredAt time.Time
	for records > 0 && ctx.Err() == nil {
		records -= client.PollFetches(ctx).NumRecords()
		if time.Since(measuredAt) < 250*time.Millisecond { // the kernel walks all pages for it
			continue
		}
		measuredAt = time.Now()
		memory, err := residentBytes(n.cmd.Process.Pid)
		if err != nil {
			return 0, 0, err
		}
		most = max(most, memory)
	}
	return before, most, ctx.Err()
}
