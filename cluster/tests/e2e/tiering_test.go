package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/host/space"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

const (
	tieredTopic      = "archive"
	tieredPartitions = 8
	tieredValueBytes = 10_000
)

// smallDisks is a cluster whose nodes have disks of 1 GB.
type smallDisks struct {
	t     *testing.T
	args  []string
	nodes []*process
}

func (c *smallDisks) addNode() *process {
	_, mount, err := newDisk(c.t, "1000M")
	if err != nil {
		c.t.Fatal(err)
	}
	return c.addNodeOn(mount)
}

func (c *smallDisks) addNodeOn(mount string) *process {
	p := &process{t: c.t, dir: filepath.Join(mount, "n"), args: c.args}
	if len(c.nodes) == 0 {
		p.startNew("init")
	} else {
		p.startNew("join", "--seed", c.nodes[0].gossipAddr)
	}
	c.nodes = append(c.nodes, p)
	return p
}

// whileKilling calls f, and kills one node after the other meanwhile. It returns their number.
func (c *smallDisks) whileKilling(f func()) (kills int) {
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	for ; ; kills++ {
		select {
		case <-done:
			return kills
		case <-time.After(6 * time.Second):
		}
		p := c.nodes[kills%len(c.nodes)]
		p.kill()
		pauseFor(c.t, time.Second)
		p.restart()
	}
}

func (c *smallDisks) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(clientAddrs(c.nodes)...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func (c *smallDisks) write(count int) {
	client := c.client(kgo.DefaultProduceTopic(tieredTopic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(2000), kgo.UnknownTopicRetries(-1))
	value := make([]byte, tieredValueBytes)
	rand.Read(value) // never fails
	for i := range count {
		client.Produce(c.t.Context(), &kgo.Record{Key: strconv.AppendInt(nil, int64(i), 10), Value: value}, func(_ *kgo.Record, err error) {
			if err != nil {
				c.t.Errorf("record %d: %v", i, err)
			}
		})
	}
	if err := client.Flush(c.t.Context()); err != nil {
		c.t.Error(err)
	}
}

func (c *smallDisks) readKeys(count int) (keys []string) {
	client := c.client(kgo.ConsumeTopics(tieredTopic))
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Minute)
	defer cancel()
	for len(keys) < count && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { keys = append(keys, string(r.Key)) })
	}
	return keys
}

// localBytes returns the size of each broker's replicas of the topic.
func localBytes(t *testing.T, admin *kadm.Client) map[int32]int64 {
	dirs, err := admin.DescribeAllLogDirs(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	bytes := map[int32]int64{}
	dirs.Each(func(d kadm.DescribedLogDir) {
		for _, p := range d.Topics[tieredTopic] {
			bytes[d.Broker] += p.Size
		}
	})
	return bytes
}

// TIERING_GB are written to three nodes with disks of 1 GB, and read back by three clients, while nodes are killed. A fourth
// node then gets its share, and copies little more than that has on disk. Without the bucket, no disk gets full. The test needs root.
func TestTieringOnSmallDisks(t *testing.T) {
	tier.Second(t)
	count := envInt("TIERING_GB", 0) * 1e9 / tieredValueBytes
	if count == 0 || os.Getuid() != 0 {
		t.Skip("it needs root, and TIERING_GB: see 'just scenario tiering'")
	}
	python, java := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"), kafkaTools(t)
	bucket := t.TempDir()
	c := &smallDisks{t: t, args: []string{
		"--bucket", bucket, "--bucket-key-file", writeFile(t, filepath.Join(t.TempDir(), "key"), rand.Text()+rand.Text()),
		"--set", "cluster.bucket.interval.ms=2000", "--set", fmt.Sprint("log.wal.bytes=", 64<<20), "--set", "min.insync.replicas=2",
	}}
	for range 3 {
		c.addNode()
	}
	admin := newAdminClient(t, c.nodes)
	if _, err := admin.CreateTopic(t.Context(), tieredPartitions, 3, map[string]*string{"remote.storage.enable": new("true"), "segment.bytes": new(fmt.Sprint(32 << 20))}, tieredTopic); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	kills := c.whileKilling(func() { c.write(count) })
	t.Logf("figures: %d records written in %s, with %d kills", count, time.Since(begin).Round(time.Second), kills)

	servers := strings.Join(clientAddrs(c.nodes), ",")
	printed := func(command string, args ...string) func() []string {
		return func() []string {
			stdout, stderr, err := runCommand(t, 10*time.Minute, "", command, args...)
			if err != nil {
				t.Errorf("%s: %v: %s", command, err, stderr)
			}
			return strings.Fields(string(stdout))
		}
	}
	for name, read := range map[string]func() []string{
		"franz-go": func() []string { return c.readKeys(count) }, "librdkafka": printed(python, clientSource(t, "librdkafka", "keys.py"), servers, tieredTopic, fmt.Sprint(count)),
		"Java": printed("env", "PEER_HOME="+filepath.Join(clientsHome(t), "peer"), java.peerScript, "tool", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", servers,
			"--topic", tieredTopic, "--from-beginning", "--max-messages", fmt.Sprint(count), "--formatter-property", "print.key=true", "--formatter-property", "print.value=false"),
	} {
		var keys []string
		begin, seen := time.Now(), map[int]bool{}
		kills := c.whileKilling(func() { keys = read() })
		for _, key := range keys {
			if n, err := strconv.Atoi(key); err == nil && n < count {
				seen[n] = true
			}
		}
		if t.Logf("figures: %s has read them in %s, with %d kills", name, time.Since(begin).Round(time.Second), kills); len(keys) != count || len(seen) != count {
			t.Errorf("%s has read %d records with %d different keys, want %d", name, len(keys), len(seen), count)
		}
	}
	c.checkFourthNode(admin)
	c.checkOutage(bucket)
}

// checkOutage writes more than the disks have room for, while the bucket is away.
func (c *smallDisks) checkOutage(bucket string) {
	t := c.t
	if err := os.Rename(bucket, bucket+".away"); err != nil {
		t.Fatal(err)
	}
	var writing sync.WaitGroup
	writing.Go(func() { c.write(1.5e9 / tieredValueBytes) })
	eventuallyWithin(t, 3*time.Minute, "a node refuses records", func() error {
		if !slices.ContainsFunc(c.nodes, func(p *process) bool { return strings.Contains(p.stderr.String(), "the disk is nearly full") }) {
			return errors.New("none has logged that")
		}
		return nil
	})
	pauseFor(t, 15*time.Second)
	for _, p := range c.nodes {
		if _, free, err := space.Of(p.dir); err != nil || free < 20<<20 {
			t.Errorf("broker %d has %d bytes free (error %v), want a reserve", p.brokerID, free, err)
		}
	}
	if _, err := newAdminClient(t, c.nodes).CreateTopic(t.Context(), 1, 3, nil, "other"); err != nil {
		t.Error(err)
	} else if err := c.client(kgo.RecordDeliveryTimeout(time.Minute)).ProduceSync(t.Context(), &kgo.Record{Topic: "other"}).FirstErr(); err != nil {
		t.Errorf("a topic that is not tiered: %v", err)
	}
	if err := os.Rename(bucket+".away", bucket); err != nil {
		t.Fatal(err)
	}
	writing.Wait()
}

func (c *smallDisks) checkFourthNode(admin *kadm.Client) {
	t := c.t
	waitUntilInSync(t, admin, tieredTopic)
	fourth := c.addNode()
	plan := filepath.Join(t.TempDir(), "plan.json")
	for _, args := range [][]string{{"plan", "--spread", "--topic", tieredTopic, "--out", plan}, {"apply", plan, "--watch"}} {
		if stdout, stderr, err := runCommand(t, 10*time.Minute, "", binary(t), append(append([]string{"reassign"}, args...), "-b", fourth.clientAddr)...); err != nil {
			t.Fatalf("reassign %v: %v: %s%s", args, err, stdout, stderr)
		}
	}
	eventuallyWithin(t, 5*time.Minute, "the fourth node has its share", func() error {
		replicas := 0
		for _, p := range waitUntilInSync(t, admin, tieredTopic) {
			for _, id := range p.ISR {
				if len(p.ISR) == 3 && id == fourth.brokerID {
					replicas++
				}
			}
		}
		if want := tieredPartitions*3/4 - 1; replicas < want {
			return fmt.Errorf("it has %d replicas, want %d", replicas, want)
		}
		return nil
	})
	metrics, _, err := runCommand(t, time.Minute, "", "curl", "-sf", "http://"+fourth.adminAddr+"/metrics")
	if err != nil {
		t.Fatal(err)
	}
	copied := 0.0
	for _, m := range regexp.MustCompile(`(?mi)^kafka_\w*replicationbytesin\w* (\S+)$`).FindAllSubmatch(metrics, 1) {
		copied, _ = strconv.ParseFloat(string(m[1]), 64)
	}
	local := localBytes(t, admin)[fourth.brokerID]
	if t.Logf("figures: the fourth node has copied %.0f MB, and has %d MB", copied/1e6, local/1e6); copied == 0 || copied > 1.2*float64(local) {
		t.Errorf("it has copied %.0f bytes, want some, and at most 1.2 times the %d that it has", copied, local)
	}
}

// tieringArgs make the topics of [TestBackupChaos] tiered, with two seconds on disk.
var tieringArgs = []string{"--set", "cluster.tiering.new.topics=true", "--set", "log.local.retention.ms=2000", "--set", "log.roll.ms=2000", "--set", "cluster.tiering.cache.bytes=0"}

// startColdReader reads the input from its start again and again, and fails the test if it skips an offset. The function
// that it returns ends that, and fails the test unless records have come from the bucket.
func (b *backupChaos) startColdReader() (end func()) {
	t := b.t
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	records := 0
	running.Go(func() {
		for ctx.Err() == nil {
			client := b.cluster.client(kgo.ConsumeTopics("lines"), kgo.KeepControlRecords(), kgo.ConsumeStartOffset(kgo.NewOffset().At(0)), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
			pass, endPass := context.WithTimeout(ctx, 15*time.Second)
			for next := map[int32]int64{}; pass.Err() == nil; {
				fetches := client.PollFetches(pass)
				if errors.Is(fetches.Err(), kerr.OffsetOutOfRange) {
					t.Errorf("a reader of the tiered input gets %v", fetches.Err())
				}
				fetches.EachRecord(func(r *kgo.Record) {
					if r.Offset != next[r.Partition] {
						t.Errorf("a reader of the tiered input gets offset %d of partition %d, want %d", r.Offset, r.Partition, next[r.Partition])
					}
					next[r.Partition], records = r.Offset+1, records+1
				})
			}
			endPass()
			client.Close()
		}
	})
	t.Cleanup(func() { cancel(); running.Wait() })
	return func() {
		admin := newAdminClient(t, b.nodes)
		eventually(t, "the input has records only in the bucket", func() error {
			starts, err := admin.ListLocalLogStartOffsets(ctx, "lines")
			if start, _ := starts.Lookup("lines", 0); err == nil && start.Offset <= 0 {
				err = fmt.Errorf("its files begin at %+v", start)
			}
			return err
		})
		cancel()
		running.Wait()
		t.Logf("figures: %d records of the tiered input were read from its start", records)
	}
}
