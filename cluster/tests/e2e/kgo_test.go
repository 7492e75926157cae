package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// kgoChecks runs the checks of franz-go against a node. Unlike the other clients, franz-go runs in
// the test's process. The checks are the methods topics, produce, group, regex, seek, pause and
// commit.
type kgoChecks struct {
	*testing.T
	seed    string
	options []kgo.Opt // with which every client connects
	admin   *kadm.Client
}

// This is twmb/franz-go.
func TestClientKgo(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	skipUnlessSelected(t, "kgo")
	p := startNodeForClient(t)
	c, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	m := &kgoChecks{seed: p.clientAddr, admin: kadm.NewClient(c)}
	for _, test := range []struct {
		name string
		run  func(*kgoChecks)
	}{
		{"Topics", (*kgoChecks).topics},
		{"Produce", (*kgoChecks).produce},
		{"Group", (*kgoChecks).group},
		{"Regex", (*kgoChecks).regex},
		{"Seek", (*kgoChecks).seek},
		{"Pause", (*kgoChecks).pause},
		{"Commit", func(m *kgoChecks) { m.commit("commits") }},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := *m
			m.T = t
			test.run(&m)
		})
	}
}

// must fails the test if err is not nil.
func (m *kgoChecks) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

// require fails the test with the given message if ok is false.
func (m *kgoChecks) require(ok bool, format string, args ...any) {
	m.Helper()
	if !ok {
		m.Fatalf(format, args...)
	}
}

// stepContext returns a context for one step of a check. It ends after 40 s.
func (m *kgoChecks) stepContext() context.Context {
	ctx, cancel := context.WithTimeout(m.Context(), 40*time.Second)
	m.Cleanup(cancel)
	return ctx
}

// client returns a new client, with options that make it fast, and closes it after the test.
func (m *kgoChecks) client(opts ...kgo.Opt) *kgo.Client {
	m.Helper()
	opts = append([]kgo.Opt{kgo.SeedBrokers(m.seed), kgo.FetchMaxWait(50 * time.Millisecond), kgo.MetadataMaxAge(500 * time.Millisecond), kgo.MetadataMinAge(50 * time.Millisecond), kgo.HeartbeatInterval(100 * time.Millisecond), kgo.AllowAutoTopicCreation()}, append(slices.Clone(m.options), opts...)...)
	c, err := kgo.NewClient(opts...)
	m.must(err)
	m.Cleanup(c.Close)
	return c
}

// kgoRecord returns the record with number i of a topic. Its content depends only on the topic and
// i.
func kgoRecord(topic string, i int) *kgo.Record {
	return &kgo.Record{
		Topic: topic, Key: fmt.Appendf(nil, "k%d", i),
		Value:   append(fmt.Appendf(nil, "%s-%d-", topic, i), bytes.Repeat([]byte("x"), i%97)...),
		Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Appendf(nil, "k%d", i)}, {Key: "null"}},
	}
}

// sendRange produces the records with the numbers in [from, to), and waits for all responses.
func (m *kgoChecks) sendRange(c *kgo.Client, topic string, from, to int) {
	m.Helper()
	var mu sync.Mutex
	var failed []error
	for i := from; i < to; i++ {
		c.Produce(m.Context(), kgoRecord(topic, i), func(_ *kgo.Record, err error) {
			if err != nil {
				mu.Lock()
				failed = append(failed, err)
				mu.Unlock()
			}
		})
	}
	m.must(c.Flush(m.stepContext()))
	m.must(errors.Join(failed...))
}

// receivedRecords checks that the records of a topic are consumed once and unchanged, and in order
// within each partition. Several consumers may call add.
type receivedRecords struct {
	topic  string
	mu     sync.Mutex
	counts map[int]int   // by record number: how often the record was received
	last   map[int32]int // by partition: number of the last record
	err    error
	count  int           // number of received records
	grown  chan struct{} // gets a value after count has grown
}

func newReceivedRecords(topic string) *receivedRecords {
	return &receivedRecords{topic: topic, counts: map[int]int{}, last: map[int32]int{}, grown: make(chan struct{}, 1)}
}

// add checks a record. The next call of state or wait reports what is wrong.
func (r *receivedRecords) add(rec *kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := -1
	_, err := fmt.Sscanf(string(rec.Key), "k%d", &i)
	want := kgoRecord(r.topic, i)
	fail := func(format string, args ...any) { r.err = errors.Join(r.err, fmt.Errorf(format, args...)) }
	if err != nil || !bytes.Equal(rec.Key, want.Key) || !bytes.Equal(rec.Value, want.Value) {
		fail("the record at %d/%d has key %q and value %q, want %q and %q", rec.Partition, rec.Offset, rec.Key, rec.Value, want.Key, want.Value)
	}
	if len(rec.Headers) != 2 || rec.Headers[0].Key != "n" || !bytes.Equal(rec.Headers[0].Value, want.Key) || rec.Headers[1].Key != "null" || rec.Headers[1].Value != nil {
		fail("record %d has the headers %v, want %v", i, rec.Headers, want.Headers)
	}
	if r.counts[i]++; r.counts[i] > 1 {
		fail("record %d was received again, at %d/%d", i, rec.Partition, rec.Offset)
	}
	if last, ok := r.last[rec.Partition]; ok && last >= i {
		fail("record %d of partition %d was received after %d", i, rec.Partition, last)
	}
	r.last[rec.Partition] = i
	r.count++
	select {
	case r.grown <- struct{}{}:
	default:
	}
}

// state returns the number of records, and the errors that add has found.
func (r *receivedRecords) state() (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count, r.err
}

// wait waits until n records were received, and fails if there are more.
func (r *receivedRecords) wait(m *kgoChecks, n int) {
	m.Helper()
	ctx := m.stepContext()
	for {
		count, err := r.state()
		m.must(err)
		if count >= n {
			m.require(count == n, "%d records, want %d", count, n)
			return
		}
		select {
		case <-r.grown:
		case <-ctx.Done():
			m.Fatalf("%d of %d records within 40 s", count, n)
		}
	}
}

// readAll consumes n records of a topic, and checks that there are no more.
func (m *kgoChecks) readAll(c *kgo.Client, topic string, n int) {
	m.Helper()
	r := newReceivedRecords(topic)
	ctx := m.stepContext()
	for {
		count, err := r.state()
		m.must(err)
		if count >= n {
			m.require(count == n, "%d records, want %d", count, n)
			break
		}
		f := c.PollFetches(ctx)
		m.must(f.Err())
		f.EachRecord(r.add)
	}
	brief, cancel := context.WithTimeout(ctx, 60*time.Millisecond)
	defer cancel()
	c.PollFetches(brief).EachRecord(func(rec *kgo.Record) { m.Fatalf("one more record, at %d/%d", rec.Partition, rec.Offset) })
}

// pollOne returns the next record of a client.
func (m *kgoChecks) pollOne(c *kgo.Client) *kgo.Record {
	m.Helper()
	f := c.PollRecords(m.stepContext(), 1)
	m.must(f.Err())
	return f.Records()[0]
}

// topics creates, describes, alters and deletes topics.
func (m *kgoChecks) topics() {
	ctx := m.stepContext()
	week := "604800000"
	made, err := m.admin.CreateTopic(ctx, 5, 1, map[string]*string{"retention.ms": &week}, "made")
	m.must(err)
	m.require(made.NumPartitions == 5 && made.ID != kadm.TopicID{}, "create a topic: got %+v, want 5 partitions and an id", made)
	_, err = m.admin.CreateTopic(ctx, 5, 1, nil, "made")
	m.require(errors.Is(err, kerr.TopicAlreadyExists), "create an existing topic: got error %v, want TOPIC_ALREADY_EXISTS", err)
	bad := "soon"
	_, err = m.admin.CreateTopic(ctx, 5, 1, map[string]*string{"retention.ms": &bad}, "bad")
	m.require(errors.Is(err, kerr.InvalidConfig), "create a topic with retention.ms=soon: got error %v, want INVALID_CONFIG", err)
	details, err := m.admin.ListTopics(ctx, "made")
	m.must(err)
	m.require(len(details["made"].Partitions) == 5 && details["made"].ID == made.ID, "list the topic: got %+v, want 5 partitions and id %s", details, made.ID)
	size := "5000"
	altered, err := m.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "max.message.bytes", Value: &size}}, "made")
	m.must(err)
	m.must(altered[0].Err)
	configs, err := m.admin.DescribeTopicConfigs(ctx, "made")
	m.must(err)
	found := map[string]string{}
	for _, c := range configs[0].Configs {
		found[c.Key] = c.MaybeValue()
	}
	m.require(found["retention.ms"] == week && found["max.message.bytes"] == size, "got settings %v, want retention.ms=%s and max.message.bytes=%s", found, week, size)
	grown, err := m.admin.UpdatePartitions(ctx, 8, "made")
	m.must(err)
	m.must(grown["made"].Err)
	cluster, err := m.admin.BrokerMetadata(ctx)
	m.must(err)
	m.require(len(cluster.Brokers) == 1 && cluster.Controller == cluster.Brokers[0].NodeID, "got cluster %+v, want one broker, which is the controller", cluster)
	deleted, err := m.admin.DeleteTopics(ctx, "made", "never")
	m.must(err)
	m.must(deleted["made"].Err)
	m.require(errors.Is(deleted["never"].Err, kerr.UnknownTopicOrPartition), "delete a topic that never existed: got error %v, want UNKNOWN_TOPIC_OR_PARTITION", deleted["never"].Err)
}

// produce writes and reads a topic with each codec and each kind of acknowledgement.
func (m *kgoChecks) produce() {
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	acks := map[string][]kgo.Opt{
		"0":          {kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()},
		"1":          {kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
		"all":        {kgo.RequiredAcks(kgo.AllISRAcks()), kgo.DisableIdempotentWrite()},
		"idempotent": {kgo.RequiredAcks(kgo.AllISRAcks())},
	}
	for codec, compression := range codecs {
		for name, opts := range acks {
			topic := codec + "-" + name
			c := m.client(append(opts, kgo.ProducerBatchCompression(compression))...)
			_, err := m.admin.CreateTopic(m.stepContext(), 3, 1, nil, topic)
			m.must(err)
			m.sendRange(c, topic, 0, 5000)
			from := map[int32]kgo.Offset{0: kgo.NewOffset().AtStart(), 1: kgo.NewOffset().AtStart(), 2: kgo.NewOffset().AtStart()}
			m.readAll(m.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from})), topic, 5000)
		}
	}
}

// member is a consumer of a group. It does not poll again until it has committed the offsets of the
// records that it received from the last poll.
type member struct {
	client   *kgo.Client
	assigned chan int // gets the number of its partitions after each change
	done     chan error
	stop     context.CancelFunc
}

// joinGroup starts a member that reads the topic of r and adds its records to r.
func (m *kgoChecks) joinGroup(group string, r *receivedRecords, balancer kgo.GroupBalancer) *member {
	ctx, stop := context.WithCancel(m.Context())
	b := &member{assigned: make(chan int, 1000), done: make(chan error, 3), stop: stop}
	count := 0
	change := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, list map[string][]int32) {
			count += sign * len(list[r.topic])
			b.assigned <- count
		}
	}
	revoked := func(ctx context.Context, client *kgo.Client, list map[string][]int32) {
		if err := commitConsumed(ctx, client); err != nil {
			b.done <- err
		}
		change(-1)(ctx, client, list)
	}
	b.client = m.client(
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(r.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.Balancers(balancer),
		kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(change(1)), kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(change(-1)),
	)
	go func() {
		for ctx.Err() == nil {
			f := b.client.PollFetches(ctx)
			f.EachRecord(r.add)
			if err := commitConsumed(m.Context(), b.client); err != nil {
				b.done <- err
				return
			}
			b.client.AllowRebalance()
		}
		b.client.CloseAllowingRebalance()
		b.done <- nil
	}()
	return b
}

// commitConsumed commits the offsets that the client has consumed. It ignores the error that a
// rebalance is in progress, since the coordinator accepts no commits while it waits for the new
// assignment. Kafka's coordinator does the same. A cooperative member still consumes records during
// this time. Their offsets are committed by the next call of commitConsumed: after the next poll,
// or when the partition is revoked.
func commitConsumed(ctx context.Context, client *kgo.Client) error {
	err := client.CommitUncommittedOffsets(ctx)
	if err != nil && !errors.Is(err, kerr.RebalanceInProgress) {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// waitForAssignment waits until each member has as many partitions as the map says.
func (m *kgoChecks) waitForAssignment(members map[*member]int) {
	m.Helper()
	ctx := m.stepContext()
	for b, want := range members {
		for have := -1; have != want; {
			select {
			case have = <-b.assigned:
			case err := <-b.done:
				m.Fatalf("a member ended: %v", err)
			case <-ctx.Done():
				m.Fatalf("a member has %d partitions, want %d", have, want)
			}
		}
	}
}

// leaveGroup ends members, and fails the test if one of them had an error.
func (m *kgoChecks) leaveGroup(members ...*member) {
	m.Helper()
	for _, b := range members {
		b.stop()
		m.must(<-b.done)
	}
}

// group reads 100,000 records with a group of two members. During this, one member leaves, and
// later another one joins. All records are read once, although partitions change hands.
func (m *kgoChecks) group() {
	for name, balancer := range map[string]kgo.GroupBalancer{"eager": kgo.RangeBalancer(), "cooperative": kgo.CooperativeStickyBalancer()} {
		topic := "group-" + name
		_, err := m.admin.CreateTopic(m.stepContext(), 4, 1, nil, topic)
		m.must(err)
		p := m.client(kgo.ProducerBatchCompression(kgo.ZstdCompression()))
		r := newReceivedRecords(topic)
		a, b := m.joinGroup(name, r, balancer), m.joinGroup(name, r, balancer)
		m.waitForAssignment(map[*member]int{a: 2, b: 2})
		m.sendRange(p, topic, 0, 30_000)
		r.wait(m, 30_000)
		m.leaveGroup(b)
		m.waitForAssignment(map[*member]int{a: 4})
		m.sendRange(p, topic, 30_000, 60_000)
		c := m.joinGroup(name, r, balancer)
		m.sendRange(p, topic, 60_000, 100_000)
		m.waitForAssignment(map[*member]int{a: 2, c: 2})
		r.wait(m, 100_000)
		described, err := m.admin.DescribeGroups(m.stepContext(), name)
		m.must(err)
		m.require(described[name].State == "Stable" && len(described[name].Members) == 2, "got group %+v, want a stable one with 2 members", described[name])
		m.leaveGroup(a, c)
		offsets, err := m.admin.FetchOffsets(m.stepContext(), name)
		m.must(err)
		sum := int64(0)
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		m.require(sum == 100_000, "the committed offsets have the sum %d, want 100000", sum)
		lag, err := m.admin.Lag(m.stepContext(), name)
		m.must(err)
		behind := lag[name]
		m.must(behind.Error())
		m.require(behind.Lag.Total() == 0, "the group lags by %d records, want 0", behind.Lag.Total())
		_, err = m.admin.DeleteGroups(m.stepContext(), name)
		m.must(err)
		groups, err := m.admin.ListGroups(m.stepContext())
		m.must(err)
		m.require(len(groups.Groups()) == 0, "after the deletion of the only group: got groups %v, want none", groups.Groups())
	}
}

// regex subscribes to a pattern of topic names. The consumer also reads a matching topic that is
// created later.
func (m *kgoChecks) regex() {
	p := m.client()
	m.sendRange(p, "re-1", 0, 10)
	m.sendRange(p, "other-re", 0, 10)
	c := m.client(kgo.ConsumeRegex(), kgo.ConsumeTopics("^re-.*"), kgo.ConsumerGroup("regex"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	m.readAll(c, "re-1", 10)
	m.must(c.CommitUncommittedOffsets(m.stepContext()))
	m.sendRange(p, "re-2", 0, 10)
	m.readAll(c, "re-2", 10)
	c.CloseAllowingRebalance()
}

// seek consumes a topic from given offsets on, and from the first record at or after given
// timestamps on. The record with offset n has the timestamp n seconds after start. A batch has 50
// records, so most of these consumers begin in the middle of a batch.
func (m *kgoChecks) seek() {
	const topic = "seek"
	_, err := m.admin.CreateTopic(m.stepContext(), 1, 1, nil, topic)
	m.must(err)
	p := m.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	start := time.UnixMilli(1_600_000_000_000)
	for i := range 1000 {
		r := kgoRecord(topic, i)
		r.Timestamp = start.Add(time.Duration(i) * time.Second)
		p.Produce(m.Context(), r, nil)
		if i%50 == 49 {
			m.must(p.Flush(m.stepContext()))
		}
	}
	consumeFrom := func(o kgo.Offset) *kgo.Client {
		return m.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: o}}))
	}
	for want, o := range map[int64]kgo.Offset{
		0: kgo.NewOffset().AtStart(), 517: kgo.NewOffset().At(517), 990: kgo.NewOffset().AtEnd().Relative(-10),
		333: kgo.NewOffset().AfterMilli(start.UnixMilli() + 333_000), 334: kgo.NewOffset().AfterMilli(start.UnixMilli() + 333_001),
	} {
		r := m.pollOne(consumeFrom(o))
		m.require(r.Offset == want, "got the record at offset %d, want %d", r.Offset, want)
		wantTime := start.Add(time.Duration(want) * time.Second)
		m.require(r.Timestamp.Equal(wantTime), "the record at offset %d has the timestamp %v, want %v", want, r.Timestamp, wantTime)
	}
	c := consumeFrom(kgo.NewOffset().AtStart())
	m.pollOne(c)
	c.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {0: {Epoch: -1, Offset: 700}}})
	r := m.pollOne(c)
	m.require(r.Offset == 700, "got the record at offset %d after a seek to 700", r.Offset)
	after, err := m.admin.ListOffsetsAfterMilli(m.stepContext(), start.UnixMilli()+10_000_000, topic)
	m.must(err)
	o, _ := after.Lookup(topic, 0)
	m.require(o.Offset == 1000, "the offset for a time after the last record: got %+v, want the end offset 1000", o)
	deleted, err := m.admin.DeleteRecords(m.stepContext(), kadm.Offsets{topic: {0: {Topic: topic, Partition: 0, At: 100}}})
	m.must(err)
	m.require(deleted[topic][0].LowWatermark == 100, "delete the records below offset 100: got %+v, want low watermark 100", deleted[topic][0])
	r = m.pollOne(consumeFrom(kgo.NewOffset().AtStart()))
	m.require(r.Offset == 100, "after the deletion of the records below offset 100, the topic starts at %d", r.Offset)
}

// pause checks that a consumer gets no records from a topic while it has paused the topic.
func (m *kgoChecks) pause() {
	const topic = "pause"
	p := m.client()
	m.sendRange(p, topic, 0, 300)
	c := m.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	c.PauseFetchTopics(topic)
	ctx, cancel := context.WithTimeout(m.Context(), 200*time.Millisecond)
	defer cancel()
	m.require(c.PollFetches(ctx).NumRecords() == 0, "got records while the topic was paused, want none")
	c.ResumeFetchTopics(topic)
	m.readAll(c, topic, 300)
}

// commit creates a topic, and reads it with a group that has the same name. It closes the consumer
// several times. Each new consumer starts at the committed offset.
func (m *kgoChecks) commit(topic string) {
	_, err := m.admin.CreateTopic(m.stepContext(), 1, 1, nil, topic)
	m.must(err)
	m.sendRange(m.client(), topic, 0, 100)
	newConsumer := func(opts ...kgo.Opt) *kgo.Client {
		return m.client(append(opts, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	}
	c := newConsumer(kgo.DisableAutoCommit())
	r := m.pollOne(c)
	m.must(c.CommitRecords(m.stepContext(), r))
	c.Close()
	c = newConsumer(kgo.DisableAutoCommit())
	r = m.pollOne(c)
	m.require(r.Offset == 1, "the second consumer starts at offset %d, want the committed offset 1", r.Offset)
	c.Close()
	c = newConsumer(kgo.AutoCommitInterval(100 * time.Millisecond))
	// With autocommit, franz-go commits a record after the next poll.
	for ctx, committed := m.stepContext(), int64(0); committed != 100; {
		brief, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
		c.PollFetches(brief)
		cancel()
		offsets, err := m.admin.FetchOffsets(ctx, topic)
		m.must(err)
		o, _ := offsets.Lookup(topic, 0)
		committed = o.At
	}
	c.Close()
}
