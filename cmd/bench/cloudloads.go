//go:build linux

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cloudRow is a load of 'bench clouddisk'. Each producer has a connection to each leader.
type cloudRow struct {
	name, label                    string // the name is also that of its topic
	brokers, producers, partitions int
	batchKiB                       int
	isKeyed                        bool
	isSingle                       bool // a producer sends one batch at a time
	hasConsumer                    bool
	values                         valueKind
	// java replaces the prepared requests and the fields above that describe them; nil: the row has no Java clients.
	java *javaLoad
}

var cloudRows = []cloudRow{
	{name: "16k-4x6", label: "16 KiB batches, 4 producers, 6 partitions", brokers: 1, producers: 4, partitions: 6, batchKiB: 16},
	{name: "16k-1x1", label: "16 KiB batches, 1 producer, 1 partition", brokers: 1, producers: 1, partitions: 1, batchKiB: 16},
	{name: "16k-1x6", label: "16 KiB batches, 1 producer, 6 partitions", brokers: 1, producers: 1, partitions: 6, batchKiB: 16},
	{name: "64k-1x1", label: "64 KiB batches, 1 producer, 1 partition", brokers: 1, producers: 1, partitions: 1, batchKiB: 64},
	{name: "64k-1x48", label: "64 KiB batches, 1 producer, 48 partitions", brokers: 1, producers: 1, partitions: 48, batchKiB: 64},
	{name: "writers", label: "20 writers of single records, 6 partitions", brokers: 1, producers: 20, partitions: 6, batchKiB: 1, isSingle: true},
	// Keys spread a producer's records over all partitions, so its batches are small.
	{name: "keyed", label: "keyed records in 2 KiB batches, 4 producers, 200 partitions", brokers: 1, producers: 4, partitions: 200, batchKiB: 2, isKeyed: true},
	{name: "keyed-random", label: "keyed random bytes in 2 KiB batches, 4 producers, 200 partitions", brokers: 1, producers: 4, partitions: 200, batchKiB: 2, isKeyed: true,
		values: randomBytes},
	{name: "lagging", label: "16 KiB batches, 4 producers, 6 partitions, and a lagging consumer", brokers: 1, producers: 4, partitions: 6, batchKiB: 16, hasConsumer: true},
	{name: "three", label: "three brokers and replicas, 16 KiB batches, 4 producers, 6 partitions", brokers: 3, producers: 4, partitions: 6, batchKiB: 16},
	{name: "java-backlog", label: "Java: 30 MB/s on 6 partitions, and a consumer of a backlog on 24", brokers: 1, partitions: 6, hasConsumer: true,
		java: &javaLoad{producers: 1, recordsPerSecond: 29_297, acks: "all", consumedTopic: wideBacklogRow.name}},
	{name: "java-keyed", label: "Java: keys, 4 producers, 200 partitions", brokers: 1, partitions: 200, java: &javaLoad{producers: 4, acks: "all", isKeyed: true}},
	{name: "java-wide", label: "Java: keys, 4 producers, 1,000 partitions", brokers: 1, partitions: 1000, java: &javaLoad{producers: 4, acks: "all", isKeyed: true}},
	{name: "java-paced", label: "Java: 70 MB/s with keys, 4 producers, 200 partitions", brokers: 1, partitions: 200,
		java: &javaLoad{producers: 4, recordsPerSecond: 68_359, acks: "all", isKeyed: true}},
	{name: "java-acks1", label: "Java: acks=1, 4 producers, 6 partitions", brokers: 1, partitions: 6, java: &javaLoad{producers: 4, acks: "1"}},
}

// These rows write what the lagging consumers read.
var (
	backlogRow     = cloudRow{name: "backlog", producers: 1, partitions: 1, batchKiB: 64, values: zeroBytes}
	wideBacklogRow = cloudRow{name: "wide-backlog", producers: 1, partitions: 24, batchKiB: 16, values: zeroBytes}
)

// backlog returns the row that writes what this row's consumer reads.
func (r cloudRow) backlog() cloudRow {
	if r.java != nil {
		return wideBacklogRow
	}
	return backlogRow
}

// The Java producer's defaults of max.in.flight.requests.per.connection and max.request.size.
const javaRequestsInFlight, javaRequestKiB = 5, 1024

// batch returns a batch just below the row's size.
func (r cloudRow) batch(values *valueSource) []byte {
	const batchHeaderBytes, maxRecordOverhead = 61, 13
	records := make([]kmsg.Record, r.batchKiB)
	for i := range records {
		if r.isKeyed {
			records[i].Key = fmt.Appendf(nil, "%08x", values.random.Uint32())
		}
		records[i].Value = values.next((r.batchKiB<<10-batchHeaderBytes)/len(records) - maxRecordOverhead - len(records[i].Key))
	}
	return batchOf(records, -1, -1, -1)
}

// requests returns what a producer sends to one leader, in turn. As with Java, a request has one
// batch for each partition, as far as they fit.
func (r cloudRow) requests(partitions []int32, values *valueSource) (requests [][]byte) {
	perRequest := min(len(partitions), javaRequestKiB/r.batchKiB)
	if r.isSingle {
		perRequest = 1
	}
	// In each round, every partition gets one batch.
	for range max(1, distinctBytes/r.producers/len(partitions)/(r.batchKiB<<10)) {
		for some := range slices.Chunk(partitions, perRequest) {
			topic := kmsg.ProduceRequestTopic{Topic: r.name}
			for _, p := range some {
				topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: r.batch(values)})
			}
			requests = append(requests, prepare(&kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{topic}}))
		}
	}
	return requests
}

// cloudTally is what the clients of a load have done so far.
type cloudTally struct {
	producedBytes, consumedBytes int64
	refusedBatches               int
	latencies                    []time.Duration // of each request, or with Java of a sample of the records
}

// runningLoad is the running clients of a row.
type runningLoad interface {
	snapshot() cloudTally
	hasEnded() bool // before stop, which then returns why
	stop() error
}

// cloudLoad is a [runningLoad] of prepared requests.
type cloudLoad struct {
	row        cloudRow
	batchBytes int
	clients    sync.WaitGroup
	isStopping atomic.Bool

	mu    sync.Mutex
	tally cloudTally
	conns []*preparedConn
	err   error
}

func startCloudLoad(row cloudRow, leaders map[string][]int32) *cloudLoad {
	values := newValueSource(row.values)
	l := &cloudLoad{row: row, batchBytes: len(row.batch(values))}
	for address, partitions := range leaders {
		for i := range row.producers {
			requests := row.requests(partitions, values)
			l.startClient(address, func(c *preparedConn) error { return l.produce(c, requests, i) })
		}
		if row.hasConsumer {
			l.startClient(address, l.consume)
		}
	}
	return l
}

func (l *cloudLoad) startClient(address string, work func(*preparedConn) error) {
	l.clients.Go(func() {
		err := withConnection(address, "", func(c *preparedConn) error {
			l.mu.Lock()
			l.conns = append(l.conns, c)
			l.mu.Unlock()
			return work(c)
		})
		l.isStopping.Store(true)
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.err == nil {
			l.err = err
		}
	})
}

// produce sends the requests in turn, beginning with the one at next.
func (l *cloudLoad) produce(c *preparedConn, requests [][]byte, next int) error {
	window := javaRequestsInFlight
	if l.row.isSingle {
		window = 1
	}
	var sentAt []time.Time
	for {
		for ; len(sentAt) < window && !l.isStopping.Load(); next++ {
			sentAt = append(sentAt, time.Now())
			if _, err := c.conn.Write(requests[next%len(requests)]); err != nil {
				return err
			}
		}
		if len(sentAt) == 0 {
			return nil
		}
		body, err := c.receive()
		if err != nil {
			return err
		}
		if err := l.countResponse(body, time.Since(sentAt[0])); err != nil {
			return err
		}
		sentAt = sentAt[1:]
	}
}

// countResponse counts a Produce response of version 7. A retriable error is a result of the run,
// since a demotion causes it.
func (l *cloudLoad) countResponse(body []byte, latency time.Duration) error {
	const partitionBytes = 30
	list := body[4+2+len(l.row.name):] // behind the number of topics, and the name
	partitions := list[4:]
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tally.latencies = append(l.tally.latencies, latency)
	for i := range binary.BigEndian.Uint32(list) {
		switch err := errorAt(partitions[i*partitionBytes+4:]); {
		case err == nil:
			l.tally.producedBytes += int64(l.batchBytes)
		case kerr.IsRetriable(err):
			l.tally.refusedBatches++
		default:
			return err
		}
	}
	return nil
}

// consume reads the backlog from its start. At the end, which only a warm-up reaches, it waits.
func (l *cloudLoad) consume(c *preparedConn) error {
	request := prepareFetch(backlogRow.name, 0)
	for !l.isStopping.Load() {
		records, _, err := c.fetch(request)
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.tally.consumedBytes += int64(len(records))
		l.mu.Unlock()
	}
	return nil
}

func (l *cloudLoad) snapshot() cloudTally {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tally
}

func (l *cloudLoad) hasEnded() bool { return l.isStopping.Load() }

// stop waits for the responses to the requests in flight.
func (l *cloudLoad) stop() error {
	l.isStopping.Store(true)
	giveUp := time.AfterFunc(time.Minute, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, c := range l.conns {
			_ = c.conn.Close() // its client may have closed it
		}
	})
	l.clients.Wait()
	if !giveUp.Stop() {
		return errors.New("the broker has not answered within a minute")
	}
	return l.err
}
