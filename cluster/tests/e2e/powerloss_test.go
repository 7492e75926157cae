//go:build linux

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/clouddisk"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// lossesPerDisk limits the memory of a disk, and the time to read all its records after each loss.
const lossesPerDisk = 4

// A node's block device loses power while producers write, and at times again during the recovery.
// The device reorders writes, and keeps, loses or tears those that are not durable. Each time, the
// files are intact, the node starts healthy, and it has every acknowledged record at its offset.
//
// The test needs root. POWER_CUTS is the number of losses under load for each file system, with and
// without a write cache. The seed decides the disks and the loads, but not the kernel's timing.
func TestPowerLoss(t *testing.T) {
	forEachKindOfDisk(t, func(t *testing.T, config clouddisk.Config, losses int, random *rand.Rand) {
		for done := 0; done < losses; done += lossesPerDisk {
			config.Seed = random.Uint64()
			t.Run(fmt.Sprint("disk", done/lossesPerDisk), func(t *testing.T) {
				n := startPoweredNode(t, config, "fsync")
				for range min(lossesPerDisk, losses-done) {
					n.losePowerUnderLoad()
					n.checkCommand("storage", "check", n.dir)
					if n.random.IntN(4) == 0 {
						n.losePowerDuringStart()
						n.checkCommand("storage", "check", n.dir)
					}
					n.restart()
					n.checkNoSuspects()
					n.checkCommand("cluster", "health", "--wait", "1m", "-b", n.clientAddr)
					n.must(n.checkRecords())
				}
				counters, err := n.disk.Counters()
				n.must(err)
				t.Logf("figures: %+v", counters)
			})
		}
	})
}

// This is the control of TestPowerLoss. It fails if writes still reach the disk after the loss.
func TestPowerLossTakesUnsyncedRecords(t *testing.T) {
	forEachKindOfDisk(t, func(t *testing.T, config clouddisk.Config, _ int, random *rand.Rand) {
		config.Seed = random.Uint64()
		n := startPoweredNode(t, config, "replicated")
		for range lossesPerDisk {
			n.losePowerUnderLoad()
			n.restart()
			err := n.checkRecords()
			if errors.Is(err, errRecordsLost) {
				t.Log("as expected:", err)
				return
			}
			n.must(err)
		}
		t.Error("all acknowledged records have survived; want a loss with durability=replicated")
	})
}

func forEachKindOfDisk(t *testing.T, test func(t *testing.T, config clouddisk.Config, losses int, random *rand.Rand)) {
	tier.Second(t)
	losses, seed := chaosOptions(t, "POWER_CUTS")
	for i, config := range []clouddisk.Config{
		{FileSystem: "xfs"}, {FileSystem: "xfs", HasWriteCache: true},
		{FileSystem: "ext4"}, {FileSystem: "ext4", HasWriteCache: true},
	} {
		t.Run(fmt.Sprintf("%s,cache=%t", config.FileSystem, config.HasWriteCache), func(t *testing.T) {
			t.Parallel()
			test(t, config, losses, rand.New(rand.NewPCG(seed, uint64(i))))
		})
	}
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

type poweredTopic struct {
	name                     string
	partitions, segmentBytes int
}

var poweredTopics = []poweredTopic{{"one", 1, 1 << 30}, {"six", 6, 1 << 30}, {"many", 80, 1 << 30}, {"small-segments", 2, 1 << 20}}

type poweredPartition struct {
	topic string
	index int32
}

// poweredNode is a node on a disk that can lose power.
type poweredNode struct {
	*process
	test       *testing.T
	disk       *clouddisk.Disk
	random     *rand.Rand
	noise      []byte         // values are parts of it
	valueBytes map[uint64]int // by the number of the producer, from 1

	mu sync.Mutex
	// promised has the ids of the records that were acknowledged or consumed, by their offsets.
	promised map[poweredPartition]map[int64]poweredID
}

// poweredID is the key of a record: the number of its producer, and in the low half its sequence number.
type poweredID uint64

func (id poweredID) producer() uint64 { return uint64(id >> 32) }

func startPoweredNode(t *testing.T, config clouddisk.Config, durability string) *poweredNode {
	random := rand.New(rand.NewPCG(config.Seed, 1))
	// Even a busy machine saturates the slow disk.
	config.Speed = oneOf(random, clouddisk.GP3, clouddisk.Speed{MBPerSecond: 25, IOPS: 600, Latency: 5 * time.Millisecond})
	config.Jitter = config.Latency * oneOf[time.Duration](random, 1, 4) / 2
	// A small write-ahead log reuses its files, so a lost write leaves stale groups instead of zeros.
	walSetting := fmt.Sprint("log.wal.bytes=", oneOf(random, 8<<20, 1<<30))
	t.Logf("%+v, %s", config, walSetting)
	disk, err := clouddisk.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	})
	n := &poweredNode{test: t, disk: disk, random: random, noise: make([]byte, 1<<20), valueBytes: map[uint64]int{}}
	n.promised = map[poweredPartition]map[int64]poweredID{}
	for i := range n.noise {
		n.noise[i] = byte(random.Uint32())
	}
	n.process = &process{t: t, dir: filepath.Join(disk.Dir, "data"), args: []string{"--set", walSetting}}
	n.startNew("init")
	admin := newAdminClient(t, []*process{n.process})
	for _, topic := range poweredTopics {
		settings := map[string]*string{"durability": &durability, "segment.bytes": new(strconv.Itoa(topic.segmentBytes))}
		_, err := admin.CreateTopic(t.Context(), int32(topic.partitions), 1, settings, topic.name)
		n.must(err)
		waitUntilInSync(t, admin, topic.name)
		for i := range int32(topic.partitions) {
			n.promised[poweredPartition{topic.name, i}] = map[int64]poweredID{}
		}
	}
	return n
}

func (n *poweredNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// checkCommand lets the test go on after a failure, which then shows whether records are lost too.
func (n *poweredNode) checkCommand(args ...string) {
	n.t.Helper()
	if out, err := n.command(args...).CombinedOutput(); err != nil {
		n.t.Errorf("kraftgo %v: %v, want success:\n%s", args, err, out)
	}
}

var suspectLine = regexp.MustCompile(`.* suspect="[^"].*`)

// checkNoSuspects reads the log of the last start, which has the reason for each suspect replica.
func (n *poweredNode) checkNoSuspects() {
	n.t.Helper()
	if line := suspectLine.FindString(n.stderr.String()); line != "" {
		n.t.Errorf("a replica is suspect, want none: %s", line)
	}
}

func (n *poweredNode) command(args ...string) *exec.Cmd {
	cmd := exec.Command(n.program, args...)
	cmd.Env = n.cmd.Env
	return cmd
}

func (n *poweredNode) pauseUpTo(limit time.Duration) {
	pauseFor(n.test, time.Duration(n.random.Int64N(int64(limit))))
}

// losePower ends a process by a power loss, and mounts the disk again.
func (n *poweredNode) losePower(p *launch.Process) {
	n.must(n.disk.LosePower())
	// A node that does not wait for its writes gets the time to acknowledge them.
	pauseFor(n.test, 30*time.Millisecond)
	n.must(errors.Join(p.Cmd.Process.Kill(), n.disk.Reboot(), p.Kill()))
}

func (n *poweredNode) losePowerDuringStart() {
	n.t.Log("power loss during the start")
	n.must(n.disk.Throttle())
	cmd := n.command(append([]string{"start", "--data", n.dir, "--client", n.clientAddr, "--admin", n.adminAddr}, n.args...)...)
	cmd.Stderr = &tail{}
	p := launch.ForTest(n.t, "the interrupted start", cmd)
	n.pauseUpTo(600 * n.disk.Latency)
	n.losePower(p)
}

// losePowerUnderLoad runs a few phases, each of which adds a load, and may end the one before. So the
// loss can come just after the node has changed between its write-ahead log and its segments.
func (n *poweredNode) losePowerUnderLoad() {
	// After a start, the node creates the files of its write-ahead log only as it needs them. On the
	// throttled disk, most losses would come before it uses the first.
	if n.random.IntN(8) > 0 {
		stop := n.startLoad(poweredLoad{topic: poweredTopics[1], producers: 1, valueBytes: 15_000, batchBytes: 16 << 10, window: 1}, 400)
		stop()
	}
	n.must(n.disk.Throttle())
	stopLast := func() {}
	for range 1 + n.random.IntN(3) {
		if n.random.IntN(3) > 0 {
			stopLast()
		}
		stopLast = n.startLoad(n.randomLoad(), 20)
		defer stopLast()
		n.pauseUpTo(oneOf(n.random, 100*time.Millisecond, time.Second, time.Second))
	}
	n.losePower(n.child)
	n.t.Log("power loss")
}

// poweredLoad describes some producers with acks=all.
type poweredLoad struct {
	topic                  poweredTopic
	producers              int
	valueBytes, batchBytes int
	window                 int // unacknowledged records of each producer
	maxPauseMillis         int // between its records
}

func (n *poweredNode) randomLoad() poweredLoad {
	l := oneOf(n.random,
		// Light loads, whose batches have one record.
		poweredLoad{producers: 3, valueBytes: 100, batchBytes: 16 << 10, window: 1, maxPauseMillis: 5},
		poweredLoad{producers: 3, valueBytes: 15_000, batchBytes: 16 << 10, window: 2, maxPauseMillis: 5},
		poweredLoad{producers: 2, valueBytes: 70_000, batchBytes: 128 << 10, window: 1, maxPauseMillis: 20},
		// Loads that are limited by the disk's latency.
		poweredLoad{producers: 6, valueBytes: 100, batchBytes: 16 << 10, window: 1},
		poweredLoad{producers: 6, valueBytes: 15_000, batchBytes: 16 << 10, window: 1},
		poweredLoad{producers: 20, valueBytes: 1000, batchBytes: 16 << 10, window: 1},
		poweredLoad{producers: 12, valueBytes: 200, batchBytes: 1 << 10, window: 20},
		poweredLoad{producers: 1, valueBytes: 5000, batchBytes: 16 << 10, window: 100},
		// Loads that are limited by its throughput.
		poweredLoad{producers: 8, valueBytes: 5000, batchBytes: 16 << 10, window: 200},
		poweredLoad{producers: 4, valueBytes: 30_000, batchBytes: 64 << 10, window: 50},
		poweredLoad{producers: 2, valueBytes: 100_000, batchBytes: 900 << 10, window: 40})
	l.topic = oneOf(n.random, poweredTopics...)
	return l
}

// startLoad starts the producers, and waits for minAcked acknowledgements. stop may be called twice.
func (n *poweredNode) startLoad(l poweredLoad, minAcked int64) (stop func()) {
	n.t.Logf("load %+v", l)
	ctx, cancel := context.WithCancel(n.t.Context())
	var acked atomic.Int64
	var running sync.WaitGroup
	for range l.producers {
		producer := uint64(len(n.valueBytes) + 1)
		n.valueBytes[producer] = l.valueBytes
		first := poweredID(producer << 32)
		running.Go(func() { n.produce(ctx, l, first, &acked) })
	}
	stop = func() {
		cancel()
		running.Wait()
	}
	for deadline := time.Now().Add(time.Minute); acked.Load() < minAcked; pauseFor(n.test, time.Millisecond) {
		if time.Now().After(deadline) {
			stop()
			n.t.Fatalf("%d records were acknowledged in a minute, want %d", acked.Load(), minAcked)
		}
	}
	return stop
}

func (n *poweredNode) produce(ctx context.Context, l poweredLoad, first poweredID, acked *atomic.Int64) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.clientAddr), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(int32(l.batchBytes)), kgo.MaxBufferedRecords(l.window))
	if err != nil {
		n.t.Error(err)
		return
	}
	var pending sync.WaitGroup
	random := rand.New(rand.NewPCG(n.disk.Seed, uint64(first)))
	for id := first; ctx.Err() == nil; id++ {
		record := &kgo.Record{Topic: l.topic.name, Partition: int32(random.IntN(l.topic.partitions)), Key: fmt.Appendf(nil, "%x", id), Value: n.value(id, l.valueBytes)}
		pending.Add(1)
		client.Produce(ctx, record, func(r *kgo.Record, err error) {
			defer pending.Done()
			if err != nil { // the record may or may not be in the log
				return
			}
			acked.Add(1)
			if err := n.promise(r, id); err != nil {
				n.t.Error(err)
			}
		})
		if l.maxPauseMillis > 0 {
			backoff.Sleep(ctx, time.Duration(random.IntN(l.maxPauseMillis))*time.Millisecond)
		}
	}
	client.Close()
	pending.Wait()
}

func (n *poweredNode) value(id poweredID, size int) []byte {
	const prime = 524_287
	return n.noise[id%prime:][:size]
}

// promise records that an offset has a record from now on.
func (n *poweredNode) promise(r *kgo.Record, id poweredID) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids := n.promised[poweredPartition{r.Topic, r.Partition}]
	if earlier, isTaken := ids[r.Offset]; isTaken && earlier != id {
		return fmt.Errorf("%s-%d has record %x at offset %d, want record %x", r.Topic, r.Partition, id, r.Offset, earlier)
	}
	ids[r.Offset] = id
	return nil
}

var errRecordsLost = errors.New("acknowledged records are lost")

// checkRecords checks that every partition is served, and has all that was promised.
func (n *poweredNode) checkRecords() error {
	ctx, cancel := context.WithTimeout(n.t.Context(), 3*time.Minute)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(n.clientAddr), kgo.MetadataMinAge(20*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	var topics []string
	for _, topic := range poweredTopics {
		waitUntilInSync(n.test, admin, topic.name)
		topics = append(topics, topic.name)
	}
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	var total int64
	for p, ids := range n.promised {
		end := ends[p.topic][p.index].Offset
		total += end
		for offset := range ids {
			if offset >= end {
				return fmt.Errorf("%w: %s-%d ends at offset %d, want a record at %d", errRecordsLost, p.topic, p.index, end, offset)
			}
		}
	}
	client.AddConsumeTopics(topics...)
	return n.readRecords(ctx, client, total)
}

// readRecords checks that the logs have no gap, and each producer's records once, unchanged and in order.
func (n *poweredNode) readRecords(ctx context.Context, client *kgo.Client, unread int64) error {
	type stream struct {
		poweredPartition
		producer uint64
	}
	nextOffset := map[poweredPartition]int64{}
	lastID := map[stream]poweredID{}
	for unread > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d records are not read yet: %w", unread, err)
		}
		for r := range fetches.RecordsAll() {
			key, err := strconv.ParseUint(string(r.Key), 16, 64)
			id := poweredID(key)
			p := poweredPartition{r.Topic, r.Partition}
			s := stream{p, id.producer()}
			switch {
			case r.Offset != nextOffset[p]:
				return fmt.Errorf("%v goes on at offset %d, want %d", p, r.Offset, nextOffset[p])
			case err != nil || !bytes.Equal(r.Value, n.value(id, n.valueBytes[s.producer])):
				return fmt.Errorf("%v has a record at offset %d that was never sent; its key is %q", p, r.Offset, r.Key)
			case id <= lastID[s]:
				return fmt.Errorf("%v has record %x at offset %d, want one that was sent after %x", p, id, r.Offset, lastID[s])
			}
			if err := n.promise(r, id); err != nil {
				return err
			}
			nextOffset[p]++
			lastID[s] = id
			unread--
		}
	}
	return nil
}
