package features

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// mirrorSite is a cluster of a test, with a client.
type mirrorSite struct {
	*testing.T
	*operate.Client
	ctx    context.Context
	nodes  []*kraftgotest.Node
	client *kgo.Client
	admin  *kadm.Client
}

// quickCleaning has the settings with which logs are rolled and cleaned within a second.
var quickCleaning = map[string]string{"log.cleaner.backoff.ms": "50", "log.cleaner.min.cleanable.ratio": "0", "log.flush.offset.checkpoint.interval.ms": "100"}

func newMirrorSite(t *testing.T, nodes int, settings map[string]string, change ...func(*cluster.Config)) *mirrorSite {
	all := map[string]string{"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"}
	maps.Copy(all, settings)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	s := &mirrorSite{T: t, ctx: ctx, nodes: []*kraftgotest.Node{kraftgotest.Start(t, all, change...)}}
	for range nodes - 1 {
		s.nodes = append(s.nodes, s.nodes[0].Join(nil, change...))
	}
	s.client = s.newClient()
	s.Client, s.admin = operate.NewClient(s.client), kadm.NewClient(s.client)
	return s
}

// newSites returns a source and a target with one node each.
func newSites(t *testing.T) (source, target *mirrorSite) {
	t.Parallel()
	return newMirrorSite(t, 1, quickCleaning), newMirrorSite(t, 1, nil)
}

func (s *mirrorSite) servers() (list []string) {
	for _, n := range s.nodes {
		if n.Running() {
			list = append(list, n.Client())
		}
	}
	return list
}

func (s *mirrorSite) newClient(more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.servers()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
	}, more...)...)
	s.check(err)
	s.Cleanup(c.Close)
	return c
}

func (s *mirrorSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await waits until problem returns "".
func (s *mirrorSite) await(what string, problem func() string) {
	s.Helper()
	for deadline := time.Now().Add(40 * time.Second); ; <-time.After(50 * time.Millisecond) {
		text := problem()
		if text == "" {
			return
		}
		if time.Now().After(deadline) {
			s.Fatalf("timed out; want that %s: %s", what, text)
		}
	}
}

// awaitText waits until a text contains another one.
func (s *mirrorSite) awaitText(want string, text func() string) {
	s.Helper()
	s.await("the text has "+want, func() string {
		if got := text(); !strings.Contains(got, want) {
			return "it is " + got
		}
		return ""
	})
}

func (s *mirrorSite) wantError(err error, text string) {
	s.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.Fatalf("got error %v, want one with %q", err, text)
	}
}

// create creates a topic. Each setting is KEY=VALUE.
func (s *mirrorSite) create(topic string, partitions int32, settings ...string) {
	s.Helper()
	values := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	_, err := s.admin.CreateTopic(s.ctx, partitions, -1, values, topic)
	s.check(err)
	s.nodes[0].AwaitMetadata()
}

// awaitTopic waits until each broker has a new topic in its metadata.
func (s *mirrorSite) awaitTopic(topic string) {
	s.Helper()
	for _, n := range s.nodes {
		s.await("each broker has "+topic, func() string {
			response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(s.ctx, s.client.Broker(int(n.Broker())))
			if err != nil || len(response.Topics[0].Partitions) == 0 {
				return fmt.Sprint("broker ", n.Broker(), " lacks it; error ", err)
			}
			return ""
		})
	}
}

func (s *mirrorSite) delete(topic string) {
	s.Helper()
	_, err := s.admin.DeleteTopic(s.ctx, topic)
	s.check(err)
	s.nodes[0].AwaitMetadata()
}

func (s *mirrorSite) set(topic, key, value string) {
	s.Helper()
	s.check(s.ChangeSettings(s.ctx, operate.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic}, []operate.SettingChange{{Name: key, Value: &value}}))
	s.nodes[0].AwaitMetadata()
}

// writer describes the producer of a batch.
type writer struct {
	id       wire.ProducerID // 0: it is not idempotent
	epoch    wire.ProducerEpoch
	sequence wire.Sequence
}

// tryWrite sends one batch to partition 0. A record is KEY=VALUE, or KEY for a tombstone.
func (s *mirrorSite) tryWrite(topic string, w writer, records ...string) (int64, error) {
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: w.id > 0, ProducerID: w.id, ProducerEpoch: w.epoch, BaseSequence: w.sequence})
	for _, r := range records {
		key, text, hasValue := strings.Cut(r, "=")
		var value []byte
		if hasValue {
			value = []byte(text)
		}
		s.check(b.Append(wire.Timestamp(time.Now().UnixMilli()), []byte(key), value, nil))
	}
	h, err := b.Finish()
	s.check(err)
	t := s.describe(topic)
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: t.TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: h}}}}}
	c := s.newClient() // it has no connection with a node that was restarted
	defer c.Close()
	response, err := request.RequestWith(s.ctx, c.Broker(int(t.Partitions[0].Leader)))
	if err != nil {
		return 0, err
	}
	a := response.Topics[0].Partitions[0]
	if a.ErrorMessage != nil {
		return 0, fmt.Errorf("%w: %s", kerr.ErrorForCode(a.ErrorCode), *a.ErrorMessage)
	}
	return a.BaseOffset, kerr.ErrorForCode(a.ErrorCode)
}

func (s *mirrorSite) write(topic string, records ...string) int64 {
	s.Helper()
	var offset int64
	var err error
	s.await("the leader has opened "+topic, func() string {
		if offset, err = s.tryWrite(topic, writer{}, records...); errors.Is(err, kerr.NotLeaderForPartition) {
			return err.Error()
		}
		return ""
	})
	s.check(err)
	return offset
}

// describe returns a topic with its partitions in order.
func (s *mirrorSite) describe(topic string) kmsg.MetadataResponseTopic {
	s.Helper()
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(s.ctx, s.client)
	s.check(err)
	t := response.Topics[0]
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
	return t
}

func (s *mirrorSite) trim(topic string, before int64) {
	s.Helper()
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, before, -1)
	answers, err := s.admin.DeleteRecords(s.ctx, offsets)
	s.check(err)
	s.check(answers.Error())
}

// contents returns the start, the end and the records of each partition as text, or an error as text.
func (s *mirrorSite) contents(topic string, committed bool) string {
	t := s.describe(topic)
	text := fmt.Sprint(len(t.Partitions), " partitions")
	for _, p := range t.Partitions {
		starts, err := s.admin.ListStartOffsets(s.ctx, topic)
		if err != nil {
			return err.Error()
		}
		offset := starts[topic][p.Partition].Offset
		text += fmt.Sprintf("\nstart %d:", offset)
		for {
			q, request := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
			q.Partition, q.FetchOffset, q.PartitionMaxBytes = p.Partition, offset, 1<<20
			request.Topics, request.SessionEpoch = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{q}}}, -1
			options := kgo.ProcessFetchPartitionOpts{Offset: offset}
			if committed {
				request.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
			}
			response, err := request.RequestWith(s.ctx, s.client.Broker(int(p.Leader)))
			if err != nil {
				return err.Error()
			}
			a := &response.Topics[0].Partitions[0]
			fetched, next := kgo.ProcessFetchPartition(options, a, kgo.DefaultDecompressor(), nil)
			for _, r := range fetched.Records {
				text += fmt.Sprintf(" %d:%s=%.20s", r.Offset, r.Key, r.Value)
			}
			if next <= offset {
				text += fmt.Sprintf(" stable %d end %d %v", a.LastStableOffset, a.HighWatermark, fetched.Err)
				break
			}
			offset = next
		}
	}
	return text
}

// awaitEqual waits until topics are those of the source, for consumers of both isolation levels.
func (s *mirrorSite) awaitEqual(source *mirrorSite, topics ...string) {
	s.Helper()
	for _, topic := range topics {
		for _, committed := range []bool{false, true} {
			s.await(topic+" is equal to its source", func() string {
				if got, want := s.contents(topic, committed), source.contents(topic, committed); got != want {
					return fmt.Sprintf("it has\n%.2000s\nand the source has\n%.2000s", got, want)
				}
				return ""
			})
		}
	}
}

const mirrorName = "old"

func (s *mirrorSite) mirror(source *mirrorSite, o mirrors.Options) mirrors.Plan {
	s.Helper()
	o.Servers = source.servers()
	plan, err := mirrors.Create(s.ctx, s.Client, mirrorName, o, nil, false)
	s.check(err)
	s.nodes[0].AwaitMetadata()
	return plan
}

// status returns the status of the mirror as text.
func (s *mirrorSite) status() string {
	m, err := mirrors.Get(s.ctx, s.Client, mirrorName)
	return fmt.Sprintf("%+v %v", m, err)
}

func (s *mirrorSite) health() string {
	h, err := health.Get(s.ctx, s.Client)
	return fmt.Sprintf("%+v %v", h.Problems, err)
}

func (s *mirrorSite) pause()  { s.Helper(); s.check(mirrors.Pause(s.ctx, s.Client, mirrorName)) }
func (s *mirrorSite) resume() { s.Helper(); s.check(mirrors.Resume(s.ctx, s.Client, mirrorName)) }

func (s *mirrorSite) tryCutOver(topics ...string) mirrors.Switch {
	s.Helper()
	result, err := mirrors.CutOver(s.ctx, s.Client, mirrorName, mirrors.CutOverOptions{Topics: topics, Quiet: 200 * time.Millisecond})
	s.check(err)
	return result
}

func (s *mirrorSite) cutOver(topics ...string) mirrors.Switch {
	s.Helper()
	result := s.tryCutOver(topics...)
	if len(result.Refusals) > 0 {
		s.Fatalf("the cut-over is refused: %q", result.Refusals)
	}
	return result
}

func (s *mirrorSite) wantRefusal(text string) {
	s.Helper()
	if result := s.tryCutOver(); !strings.Contains(fmt.Sprint(result.Refusals), text) {
		s.Fatalf("the cut-over has the result %+v, want a refusal with %q", result, text)
	}
}

// differences returns what verify finds, as text.
func (s *mirrorSite) differences() (text string) {
	s.Helper()
	list, err := mirrors.Verify(s.ctx, s.Client, mirrorName, nil, nil)
	s.check(err)
	for _, t := range list {
		for _, d := range t.Differences {
			text += fmt.Sprintf("%s-%d: %s\n", t.Topic, d.Partition, d.Reason)
		}
	}
	return text
}

func (s *mirrorSite) commit(group, topic string, offset int64) {
	s.Helper()
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: s.describe(topic).Partitions[0].LeaderEpoch, Metadata: "m"})
	s.check(s.admin.CommitAllOffsets(s.ctx, group, offsets))
}

// committed returns the offset of a group in partition 0, with its metadata, as text.
func (s *mirrorSite) committed(group, topic string) string {
	offsets, err := s.admin.FetchOffsets(s.ctx, group)
	o, _ := offsets.Lookup(topic, 0)
	return fmt.Sprintf("<%d %s> %v", o.At, o.Metadata, err)
}

// transaction writes values to partition 0 in a transaction, and returns the function that ends it.
func (s *mirrorSite) transaction(id, topic string, values ...string) (end func(kgo.TransactionEndTry)) {
	s.Helper()
	c := s.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(2*time.Minute))
	s.check(c.BeginTransaction())
	for _, v := range values {
		s.check(c.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Key: []byte(v), Value: []byte(v)}).FirstErr())
	}
	return func(how kgo.TransactionEndTry) { s.check(c.EndTransaction(s.ctx, how)) }
}
