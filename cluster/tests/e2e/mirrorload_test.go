package e2e

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/storage/base/platform"
)

// This file has the topics of TestMirrorFromKafka, and the applications that use them.

// mirrorCodecs is in the order of the codecs' numbers in a batch.
var mirrorCodecs = []struct {
	name  string
	codec kgo.CompressionCodec
}{{"none", kgo.NoCompression()}, {"gzip", kgo.GzipCompression()}, {"snappy", kgo.SnappyCompression()}, {"lz4", kgo.Lz4Compression()}, {"zstd", kgo.ZstdCompression()}}

// mirrorKinds has the kinds of topics. There is a topic KIND-CODEC for each kind and codec. The
// topics with isBulk share the megabytes of the test. The others have small, numbered values.
var mirrorKinds = map[string]struct {
	isBulk, isTransactional bool
	settings                string
}{
	"logs":     {isBulk: true},
	"stamped":  {isBulk: true, settings: "message.timestamp.type=LogAppendTime max.message.bytes=2000000"},
	"archive":  {isBulk: true, settings: "retention.ms=-1 segment.bytes=4000000"},
	"ledger":   {isBulk: true, isTransactional: true},
	"table":    {settings: "cleanup.policy=compact segment.ms=10000 min.cleanable.dirty.ratio=0.01"},
	"trimmed":  {settings: "retention.ms=864000000"},
	"events":   {},
	"payments": {isTransactional: true},
}

// mirrorPartitions is the number of partitions of each topic. The last one gets no records between
// the creation of the mirror and the cut-over.
const mirrorPartitions = 4

// mirrorWriter writes to the topics of one codec: to the transactional ones, or to the others.
type mirrorWriter struct {
	t               *testing.T
	codec           int
	isTransactional bool
	random          *rand.Rand
	options         []kgo.Opt
	client          *kgo.Client // nil after an error
	values          int         // made so far
	rounds          atomic.Int64
}

func (w *mirrorWriter) connect(to clientConfig) {
	w.close()
	w.options = append(kgoOptions(w.t, to), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(mirrorCodecs[w.codec].codec), kgo.ProducerBatchMaxBytes(128<<10))
	if w.isTransactional {
		w.options = append(w.options, kgo.TransactionalID("writer-"+mirrorCodecs[w.codec].name))
	}
}

func (w *mirrorWriter) close() {
	if w.client != nil {
		w.client.Close()
		w.client = nil
	}
}

// records returns count records for each of the writer's topics and each of their first partitions.
// Those of a bulk topic have randomSize bytes that no codec compresses.
func (w *mirrorWriter) records(partitions int32, count, randomSize int, onlyBulk bool) (out []*kgo.Record) {
	for name, kind := range mirrorKinds {
		if kind.isTransactional != w.isTransactional || onlyBulk && !kind.isBulk {
			continue
		}
		for i := range count * int(partitions) {
			w.values++
			// The client compresses a batch only if that makes it smaller.
			r := &kgo.Record{Topic: name + "-" + mirrorCodecs[w.codec].name, Partition: int32(i / count), Key: fmt.Append(nil, w.random.IntN(20)), Value: fmt.Appendf(nil, "%080d", w.values)}
			switch {
			case kind.isBulk:
				r.Value, r.Headers = append(r.Value, randomBytes(w.random, randomSize)...), []kgo.RecordHeader{{Key: "kind", Value: []byte(name)}}
			case name == "table" && w.random.IntN(5) == 0:
				r.Value = nil
			}
			out = append(out, r)
		}
	}
	return out
}

// write writes the records, and aborts one transaction in four. After an error it begins again with
// a new client, so that no transaction is open when it returns.
func (w *mirrorWriter) write(records func() []*kgo.Record) {
	for ctx := w.t.Context(); ctx.Err() == nil; w.close() {
		var err error
		if w.client == nil {
			w.client, err = kgo.NewClient(w.options...)
		}
		if err == nil && w.isTransactional {
			err = w.client.BeginTransaction()
		}
		if err == nil {
			err = w.client.ProduceSync(ctx, records()...).FirstErr()
		}
		if err == nil && w.isTransactional {
			err = w.client.EndTransaction(ctx, w.random.IntN(4) > 0)
		}
		if err == nil {
			w.rounds.Add(1)
			return
		}
		w.t.Logf("writer of %s: %v", mirrorCodecs[w.codec].name, err)
		<-time.After(time.Second)
	}
}

// mirrorLoad has all writers.
type mirrorLoad struct {
	t       *testing.T
	writers []*mirrorWriter
	words   map[string]int // how often each word is in the topic "lines"; changes while the writers run
}

// fillMirrorTopics creates the topics, and writes the records that they have before the mirror starts.
func fillMirrorTopics(t *testing.T, admin *kadm.Client, to clientConfig, megabytes int) *mirrorLoad {
	l := &mirrorLoad{t: t, words: map[string]int{}}
	for name, kind := range mirrorKinds {
		settings := map[string]*string{}
		for _, s := range strings.Fields(kind.settings) {
			key, value, _ := strings.Cut(s, "=")
			settings[key] = &value
		}
		topics := mirrorTopics(name)
		if name == "events" {
			topics = append(topics, "lines", "counts") // of Words.java
		}
		if r, err := admin.CreateTopics(t.Context(), mirrorPartitions, 3, settings, topics...); err != nil || r.Error() != nil {
			t.Fatal(err, r.Error())
		}
	}
	const count, size = 250, 1000 // a megabyte for each topic in each round
	var filling sync.WaitGroup
	for i := range 2 * len(mirrorCodecs) {
		w := &mirrorWriter{t: t, codec: i / 2, isTransactional: i%2 == 1, random: rand.New(rand.NewPCG(1, uint64(i)))}
		w.connect(to)
		t.Cleanup(w.close)
		l.writers = append(l.writers, w)
		filling.Go(func() {
			for range 8 {
				w.write(func() []*kgo.Record { return w.records(mirrorPartitions, 20, 10, false) })
			}
			for range (megabytes + 19) / 20 {
				w.write(func() []*kgo.Record { return w.records(mirrorPartitions, count, size, true) })
			}
		})
	}
	filling.Wait()
	return l
}

// mirrorTopics returns the topics of a kind.
func mirrorTopics(kind string) (topics []string) {
	for _, c := range mirrorCodecs {
		topics = append(topics, kind+"-"+c.name)
	}
	return topics
}

// start lets the writers write to the first partitions of each topic until stop is called.
func (l *mirrorLoad) start(to clientConfig, partitions int32) (stop func()) {
	ctx, cancel := context.WithCancel(l.t.Context())
	var writing sync.WaitGroup
	repeat := func(f func()) {
		writing.Go(func() {
			for ; ctx.Err() == nil; <-time.After(500 * time.Millisecond) {
				f()
			}
		})
	}
	for _, w := range l.writers {
		w.connect(to)
		repeat(func() { w.write(func() []*kgo.Record { return w.records(partitions, 5, 200, false) }) })
	}
	lines, random := newMirrorClient(l.t, to), rand.New(rand.NewPCG(1, 2))
	repeat(func() {
		var words []string
		for range 30 {
			word := fmt.Sprint("word", random.IntN(40))
			words = append(words, word)
			l.words[word]++
		}
		if err := lines.ProduceSync(l.t.Context(), &kgo.Record{Topic: "lines", Key: []byte(words[0]), Value: []byte(strings.Join(words, " "))}).FirstErr(); err != nil {
			l.t.Errorf("write a line: %v", err)
		}
	})
	stop = func() { cancel(); writing.Wait(); lines.Close() }
	l.t.Cleanup(stop)
	return stop
}

// waitForRounds waits until each writer has written n more times.
func (l *mirrorLoad) waitForRounds(n int64) {
	for _, w := range l.writers {
		w.rounds.Store(0)
	}
	eventually(l.t, "all writers write", func() error {
		if i := slices.IndexFunc(l.writers, func(w *mirrorWriter) bool { return w.rounds.Load() < n }); i >= 0 {
			return fmt.Errorf("writer %d has not written %d times", i, n)
		}
		return nil
	})
}

// mirrorGroup is a group with one member, which reads the committed records of a topic. The member
// fails if it has no valid offset, or finds that a log was truncated.
type mirrorGroup struct {
	client, protocol, topic string
	stop                    func()

	mu   sync.Mutex
	read map[string]int // how often, by value
	err  error
}

func (g *mirrorGroup) name() string { return g.client + "-" + g.topic }

func (g *mirrorGroup) note(value string, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err != nil {
		g.err = err
	} else {
		g.read[value]++
	}
}

// values returns how often the member has read each value since it was started.
func (g *mirrorGroup) values(t *testing.T) map[string]int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil {
		t.Fatalf("the member of %s has failed: %v", g.name(), g.err)
	}
	return maps.Clone(g.read)
}

// start starts the member. It commits its offsets and leaves when g.stop is called.
func (g *mirrorGroup) start(t *testing.T, to clientConfig, classPath string) {
	g.read = map[string]int{}
	switch g.client {
	case "java":
		file := writeFile(t, filepath.Join(t.TempDir(), "properties"), javaOptions(t, to)+"auto.offset.reset=none\nisolation.level=read_committed\n")
		g.startProgram(t, javaProgram(classPath, "Member", to.address, g.name(), g.topic, g.protocol, file))
	case "librdkafka":
		settings := librdkafkaOptions(to)
		settings["auto.offset.reset"] = "error"
		g.startProgram(t, exec.Command(pythonCommand(t, "librdkafka")[0], clientSource(t, "librdkafka", "member.py"), to.address, g.name(), g.topic, g.protocol, toJSON(t, settings)))
	default:
		g.startKgo(t, to)
	}
	t.Cleanup(g.stop)
}

func (g *mirrorGroup) startProgram(t *testing.T, cmd *exec.Cmd) {
	stderr, done := &tail{}, make(chan struct{})
	cmd.Stderr, cmd.SysProcAttr = stderr, platform.DieWithParent()
	in, _ := cmd.StdinPipe()   // Start fails if this has
	out, _ := cmd.StdoutPipe() // or this
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(done)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			g.note(lines.Text(), nil)
		}
		if err := cmd.Wait(); err != nil || reportsTruncation(stderr) {
			g.note("", fmt.Errorf("%v: %s", err, stderr))
		}
	}()
	g.stop = func() {
		in.Close()
		defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
		<-done
	}
}

func reportsTruncation(output *tail) bool {
	return strings.Contains(strings.ToLower(output.String()), "truncation")
}

func (g *mirrorGroup) startKgo(t *testing.T, to clientConfig) {
	options := append(kgoOptions(t, to), kgo.ConsumerGroup(g.name()), kgo.ConsumeTopics(g.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(time.Second))
	if g.protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	c, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var reading sync.WaitGroup
	reading.Go(func() {
		defer c.Close()
		for ctx.Err() == nil {
			fetches := c.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { g.note(string(r.Value), nil) })
			fetches.EachError(func(topic string, _ int32, err error) {
				if topic != "" { // the others are about the membership, which the client renews
					g.note("", err)
				}
			})
		}
		if err := c.CommitUncommittedOffsets(t.Context()); err != nil {
			g.note("", err)
		}
	})
	g.stop = func() { cancel(); reading.Wait() }
}

// startWords starts the application of Kafka Streams, and returns a function that shuts it down.
func startWords(t *testing.T, to clientConfig, classPath, dir string) (stop func()) {
	file := writeFile(t, filepath.Join(t.TempDir(), "properties"), javaOptions(t, to))
	p := supervise(t, "Streams", func() *exec.Cmd { // this class logs a truncation
		return javaProgram(classPath, "-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.consumer.internals.SubscriptionState=info", "Words", to.address, dir, file)
	})
	p.output.keepsAll.Store(true)
	return func() {
		p.mu.Lock()
		p.mu.stopping = true
		p.mu.Unlock()
		p.signal(syscall.SIGTERM)
		<-p.ended
		if reportsTruncation(p.output) {
			t.Errorf("Streams has reported a truncation; want none")
		}
	}
}

// countedWords returns how many words Streams has counted. The counts of each word must be 1, 2, 3
// and so on.
func countedWords(t *testing.T, c *kgo.Client) map[string]int {
	counted := map[string]int{}
	for p := range int32(mirrorPartitions) {
		for _, r := range readPartition(t, c, "counts", p, true) {
			if counted[r.key]++; r.text != strconv.Itoa(counted[r.key]) {
				t.Fatalf("count number %d of %s is %s, at offset %d", counted[r.key], r.key, r.text, r.offset)
			}
		}
	}
	return counted
}
