package e2e

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/scan"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// The analysis of generated topics agrees with what a consumer of another library counts.
func TestAnalysisAgreesWithExactCounts(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("kraftgo", func(t *testing.T) {
		f := startTestCluster(t, 3, "--set", "log.cleaner.backoff.ms=200")
		checkAnalyses(t, clientAddrs(f.nodes), func(broker int32) {
			i := slices.IndexFunc(f.nodes, func(p *process) bool { return p.brokerID == broker })
			f.nodes[i].kill()
		})
	})
	t.Run("Kafka", func(t *testing.T) {
		authority, err := tlskeys.NewAuthority(time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := authority.IssueNode("broker", []string{"127.0.0.1"}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		k := startKafkaSource(t, string(certificate.PEM()))
		checkAnalyses(t, k.client.OptValue(kgo.SeedBrokers).([]string), func(broker int32) { k.brokers[broker-1].end(syscall.SIGKILL) })
	})
}

// analyzed is a topic that a test fills and analyzes.
type analyzed struct {
	*testing.T
	seeds []string
	topic string
	admin *kadm.Client
}

func checkAnalyses(t *testing.T, seeds []string, kill func(broker int32)) {
	run := func(topic string, partitions int32, settings map[string]*string, test func(*analyzed)) {
		t.Run(topic, func(t *testing.T) {
			a := &analyzed{T: t, seeds: seeds, topic: topic}
			a.admin = kadm.NewClient(a.client())
			_, err := a.admin.CreateTopic(t.Context(), partitions, 3, settings, topic)
			a.must(err)
			test(a)
		})
	}
	compacted := map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0")}
	run("many-keys", 6, nil, (*analyzed).testManyKeys)
	run("compacted", 2, compacted, (*analyzed).testCompacted)
	run("transactional", 3, nil, (*analyzed).testTransactional)
	run("grown", 4, nil, (*analyzed).testGrown)
	run("large", 1, nil, (*analyzed).testLarge)
	run("recent", 4, nil, func(a *analyzed) {
		a.testRecent()
		a.testFailover(kill)
	})
}

func (a *analyzed) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func (a *analyzed) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(a.seeds...), kgo.DefaultProduceTopic(a.topic), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	a.must(err)
	a.Cleanup(c.Close)
	return c
}

func (a *analyzed) write(c *kgo.Client, n int, record func(i int) *kgo.Record) {
	a.Helper()
	first := kgo.AbortingFirstErrPromise(c)
	for i := range n {
		c.Produce(a.Context(), record(i), first.Promise())
	}
	a.must(first.Err())
}

func (a *analyzed) analyze(from *operate.Position, progress func(done, total int64)) *analysis.Report {
	a.Helper()
	r, err := analysis.Analyze(a.Context(), a.client(kgo.RetryTimeout(3*time.Second)), analysis.Options{Topic: a.topic, From: from, Progress: progress})
	a.must(err)
	if problems := r.Problems(); problems != nil {
		a.Fatalf("the analysis has problems: %v", problems)
	}
	return r
}

func (a *analyzed) wantAdvice(r *analysis.Report, want ...string) {
	a.Helper()
	var kinds []string
	for _, advice := range r.Advice {
		kinds = append(kinds, advice.Kind)
	}
	if !slices.Equal(kinds, want) {
		a.Errorf("the advice is %+v, want the kinds %v", r.Advice, want)
	}
}

// consume calls visit for the committed records in the ranges of a report.
func (a *analyzed) consume(r *analysis.Report, visit func(*kgo.Record)) {
	starts := map[int32]kgo.Offset{}
	for _, p := range r.Partitions {
		if p.Start < p.End {
			starts[p.Partition] = kgo.NewOffset().At(p.Start)
		}
	}
	left := len(starts)
	c := a.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{a.topic: starts}), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	for left > 0 {
		fetches := c.PollFetches(a.Context())
		a.must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			end := r.Partitions[record.Partition].End
			if record.Offset < end && !record.Attrs.IsControl() {
				visit(record)
			}
			if record.Offset == end-1 {
				left--
			}
		})
	}
}

// compare checks a report against exact counts.
func (a *analyzed) compare(r *analysis.Report) {
	a.Helper()
	var tombstones, withoutKey, size int64
	var sizes []int64
	largest := map[analysis.Largest]bool{}
	byPartition := make([]int64, len(r.Partitions))
	counts, homes, split := map[string]int64{}, map[string]int32{}, map[string]bool{}
	type place struct {
		key       string
		partition int32
	}
	isLive := map[place]bool{}
	a.consume(r, func(record *kgo.Record) {
		n := int64(len(record.Key) + len(record.Value))
		for _, h := range record.Headers {
			n += int64(len(h.Key) + len(h.Value))
		}
		size += n
		sizes = append(sizes, n)
		byPartition[record.Partition]++
		if n >= r.Sizes.Largest.Bytes && record.Offset == r.Sizes.Largest.Offset {
			largest[analysis.Largest{Bytes: n, Partition: record.Partition, Offset: record.Offset}] = true
		}
		if record.Key == nil {
			withoutKey++
			return
		}
		if record.Value == nil {
			tombstones++
		}
		key := string(record.Key)
		if counts[key]++; counts[key] > 1 && homes[key] != record.Partition {
			split[key] = true
		}
		homes[key] = record.Partition
		isLive[place{key, record.Partition}] = record.Value != nil
	})
	slices.Sort(sizes)
	got, want := fmt.Sprint(r.Records, r.Tombstones, r.WithoutKey, r.Bytes, r.Sizes.Largest.Bytes), fmt.Sprint(len(sizes), tombstones, withoutKey, size, slices.Max(sizes))
	if got != want || !largest[*r.Sizes.Largest] {
		a.Errorf("records, tombstones, records without key, bytes and the largest are %s (at %+v), want %s", got, r.Sizes.Largest, want)
	}
	for i, p := range r.Partitions {
		if p.Records != byPartition[i] {
			a.Errorf("partition %d has %d records, want %d", i, p.Records, byPartition[i])
		}
	}
	wantWithin := func(what string, c analysis.Count, exact int64) {
		a.Helper()
		if exact < c.Low || exact > c.High || len(counts) < 49_000 && !c.IsExact() {
			a.Errorf("%s: got %+v, want %d within the bounds, and no estimate for few keys", what, c, exact)
		}
	}
	wantWithin("distinct keys", r.Keys.Distinct, int64(len(counts)))
	live := map[string]bool{}
	for at, is := range isLive {
		if is {
			live[at.key] = true
		}
	}
	wantWithin("live keys", r.Keys.Live, int64(len(live)))
	wantWithin("split keys", r.Keys.Split, int64(len(split)))
	for _, k := range r.Keys.Heaviest {
		wantWithin("records of "+string(k.Key.Bytes), k.Records, counts[string(k.Key.Bytes)])
	}
	for _, k := range r.Keys.SplitExamples {
		if !split[string(k.Bytes)] {
			a.Errorf("%s is given as a split key, and is in one partition", k.Bytes)
		}
	}
	for share, got := range map[float64]int64{0.5: r.Sizes.P50, 0.9: r.Sizes.P90, 0.99: r.Sizes.P99, 0.999: r.Sizes.P999} {
		rank := int(share * float64(len(sizes)))
		if low, high := sizes[max(rank-1, 0)], sizes[rank]; got < low || float64(got) > 1.001*float64(high) {
			a.Errorf("the quantile %v of the sizes is %d, want %d to %d", share, got, low, high)
		}
	}
	a.Logf("%d records; distinct keys %d, got %+v; split %d, got %+v", len(sizes), len(counts), r.Keys.Distinct, len(split), r.Keys.Split)
}

var fromStart = &operate.Position{Kind: operate.AtStart}

func keyed(format string, n int) *kgo.Record {
	return &kgo.Record{Key: fmt.Appendf(nil, format, n), Value: []byte("value")}
}

// A Java application with a hot key, and a second producer with Sarama's hash.
func (a *analyzed) testManyKeys() {
	random := rand.New(rand.NewPCG(1, 2))
	a.write(a.client(kgo.ProducerBatchCompression(kgo.NoCompression())), 300_000, func(i int) *kgo.Record {
		r := keyed("user-%d", random.IntN(400_000))
		r.Value = bytes.Repeat([]byte("x"), int(random.ExpFloat64()*100))
		switch {
		case i == 777:
			r.Value = make([]byte, 700_000)
		case i%4 == 0:
			r.Key = []byte("hot")
		case i%50 == 1:
			r.Key = nil
		case i%50 == 2, i%50 == 3:
			r.Value, r.Headers = nil, []kgo.RecordHeader{{Key: "why", Value: []byte("erased")}}
		}
		return r
	})
	r := a.analyze(nil, nil)
	a.compare(r)
	a.wantAdvice(r, "hot-key", "large-records", "uncompressed")
	if string(r.Keys.Heaviest[0].Key.Bytes) != "hot" || r.Keys.Distinct.IsExact() || r.Keys.Split != (analysis.Count{}) || r.Batches.CompressionRatio != 1 ||
		r.Placement.Kind != analysis.Consistent || fmt.Sprint(r.Placement.Partitioners) != "[murmur2]" {
		a.Errorf("the report is %+v, want the hot key, an estimate, no compression, and murmur2 without split keys", r)
	}
	sarama := kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(func(key []byte) uint32 {
		h := fnv.New32a()
		h.Write(key)
		return h.Sum32()
	}))
	a.write(a.client(kgo.RecordPartitioner(sarama), kgo.ProducerBatchCompression(kgo.ZstdCompression())), 20_000, func(i int) *kgo.Record { return keyed("user-%d", i) })
	r = a.analyze(nil, nil)
	a.compare(r)
	if r.Placement.Kind != analysis.Mixed || fmt.Sprint(r.Placement.Partitioners) != "[fnv1a murmur2]" || r.Advice[0].Kind != "split-keys" || r.Batches.Codecs["zstd"] == 0 {
		a.Errorf("the report is %+v, want two partitioners, advice on split keys, and batches with zstd", r)
	}
}

func (a *analyzed) testCompacted() {
	c := a.client()
	a.write(c, 1000, func(i int) *kgo.Record { return keyed("key-%d", i%6) })
	a.write(c, 1, func(int) *kgo.Record { return &kgo.Record{Key: []byte("key-0")} })
	eventually(a.T, "both partitions are compacted", func() error {
		a.write(c, 8, func(i int) *kgo.Record { return keyed("roll-%d", i) })
		pauseFor(a.T, 200*time.Millisecond)
		if r := a.analyze(nil, nil); r.Removed < 995 {
			return fmt.Errorf("%d offsets have no record", r.Removed)
		}
		return nil
	})
	// The consumer must not see a later compaction than the analysis.
	_, err := a.admin.AlterTopicConfigs(a.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, a.topic)
	a.must(err)
	var r *analysis.Report
	eventually(a.T, "the compaction has ended", func() error {
		before := a.analyze(nil, nil)
		pauseFor(a.T, 2*time.Second)
		if r = a.analyze(nil, nil); r.Records != before.Records {
			return fmt.Errorf("%d records, then %d", before.Records, r.Records)
		}
		return nil
	})
	a.compare(r)
	if r.Keys.Distinct.Value != 14 || r.Tombstones != 1 || r.Records+r.Removed != r.InTopic {
		a.Errorf("the report is %+v, want 14 keys, a tombstone, and all offsets explained", r)
	}
}

func (a *analyzed) testTransactional() {
	c := a.client(kgo.TransactionalID(a.topic), kgo.TransactionTimeout(10*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func(round int) {
		a.must(c.BeginTransaction())
		a.write(c, 30, func(i int) *kgo.Record {
			r := keyed("key-%d", 100*round+i)
			r.Partition = int32(i % 3)
			return r
		})
	}
	for round := range 9 {
		write(round)
		a.must(c.EndTransaction(a.Context(), round%3 != 1))
	}
	write(9)
	var r *analysis.Report
	eventually(a.T, "the report has all but the open transaction", func() error {
		r = a.analyze(nil, nil)
		if got := fmt.Sprint(r.Records, r.Aborted, r.Markers, r.Unstable, r.Removed, r.IsWhole()); got != "180 90 27 30 0 true" {
			return fmt.Errorf("records, aborted ones, markers, unstable and removed offsets are %s", got)
		}
		return nil
	})
	a.compare(r)
	// This range begins within the first aborted transaction.
	r = a.analyze(&operate.Position{Kind: operate.AtOffset, Value: 15}, nil)
	a.compare(r)
	if r.Aborted != 90-3*4 || r.Removed != 0 || r.Placement.Kind != analysis.Unknown {
		a.Errorf("from offset 15, the report is %+v; want 78 aborted records, and no partitioner", r)
	}
}

func (a *analyzed) testGrown() {
	c := a.client(kgo.ProducerLinger(0))
	for i := range 1100 {
		r := keyed("key-%d", i%500)
		r.Timestamp = time.Now().Truncate(time.Hour)
		a.write(c, 1, func(int) *kgo.Record { return r })
	}
	if r := a.analyze(nil, nil); r.Batches.Count != 1100 || r.Batches.RecordsPerBatch != 1 {
		a.Errorf("the batches are %+v, want 1100 with a record each", r.Batches)
	}
	_, err := a.admin.UpdatePartitions(a.Context(), 7, a.topic)
	a.must(err)
	var r *analysis.Report
	eventually(a.T, "a new producer uses the new partitions", func() error {
		a.write(a.client(), 500, func(i int) *kgo.Record {
			r := keyed("key-%d", i)
			r.Timestamp = time.Now().Truncate(time.Hour)
			return r
		})
		if r = a.analyze(nil, nil); len(r.Partitions) < 7 || r.Partitions[6].Records == 0 {
			return fmt.Errorf("the partitions are %+v", r.Partitions)
		}
		return nil
	})
	a.compare(r)
	if p := r.Placement; p.Kind != analysis.Grown || fmt.Sprint(p.FormerCounts) != "[4]" || !strings.Contains(r.Advice[0].Text, "had 4 partitions") {
		a.Errorf("the placement is %+v with the advice %+v, want murmur2 with formerly 4 partitions", p, r.Advice)
	}
	topic, err := operate.NewClient(c).Topic(a.Context(), a.topic)
	a.must(err)
	a.must((&scan.Scanner{Client: c, Topic: topic, Timeout: time.Minute}).CheckRead(a.Context(), 0, topic.Partitions[0].Leader))
}

// The default range shows the skew of the recent traffic, and not that of the whole topic.
func (a *analyzed) testRecent() {
	c := a.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000))
	begin := time.Now().Add(-time.Hour)
	const old, recent = 800_000, 1_200_000
	a.write(c, old+recent, func(i int) *kgo.Record {
		r := &kgo.Record{Value: []byte{}, Partition: int32(i % 4), Timestamp: begin.Add(time.Duration(i) * time.Millisecond)}
		if i < old {
			r.Partition = 3
		} else if i%2 == 0 {
			r.Partition = 0
		}
		return r
	})
	r := a.analyze(nil, nil)
	if r.IsWhole() || r.Records != r.Offsets || r.Records < 999_990 || r.Records > 1_000_010 || r.Fullest().Partition != 0 || r.Skew < 1.99 || r.Skew > 2.01 {
		a.Errorf("the report is %+v, want a million records, half of them in partition 0", r)
	}
	// With a record from the future, each partition gives the same share of its records.
	a.write(c, 1, func(int) *kgo.Record { return &kgo.Record{Partition: 1, Timestamp: time.Now().Add(30 * time.Minute)} })
	if r := a.analyze(nil, nil); r.Partitions[3].Records != (old+recent/4)/2 {
		a.Errorf("the partitions are %+v, want half of each", r.Partitions)
	}
}

// The default range is limited in bytes too, even if the last records are small.
func (a *analyzed) testLarge() {
	large := make([]byte, 900_000)
	c := a.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(50))
	// The large records make the offsets of the small ones foretell nine gigabytes.
	a.write(c, 80, func(int) *kgo.Record { return &kgo.Record{Value: large} })
	a.write(c, 10_000, func(int) *kgo.Record { return &kgo.Record{} })
	if r := a.analyze(nil, nil); r.IsWhole() || r.Records == 0 || r.Partitions[0].End != 10_080 {
		a.Errorf("the range is %+v, want the last records only", r.Partitions)
	}
}

// A leader dies during an analysis, which still counts each record once.
func (a *analyzed) testFailover(kill func(broker int32)) {
	topic, err := operate.NewClient(a.client()).Topic(a.Context(), a.topic)
	a.must(err)
	once := sync.OnceFunc(func() { kill(topic.Partitions[3].Leader) })
	if r := a.analyze(fromStart, func(int64, int64) { once() }); r.Records != 2_000_001 {
		a.Errorf("after a failover, the report has %d records, want 2000001", r.Records)
	}
}
