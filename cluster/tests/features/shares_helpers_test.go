package features

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

const (
	accept int8 = iota + 1
	release
	reject
)

// shareSite is a cluster with the share group g, which reads partition 0 of topic t.
type shareSite struct {
	*testing.T
	ctx    context.Context
	node   *kraftgotest.Node
	client *kgo.Client
	admin  *kadm.Client
}

func newShareSite(t *testing.T, settings map[string]string) *shareSite {
	t.Parallel()
	return startSite(t, settings)
}

func startSite(t *testing.T, settings map[string]string) *shareSite {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	s := &shareSite{T: t, ctx: ctx, node: kraftgotest.Start(t, settings)}
	s.client = s.newClient()
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *shareSite) newClient(more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(s.node.Client()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	s.check(err)
	s.Cleanup(c.Close)
	return c
}

func (s *shareSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await waits until get returns a text that contains want.
func (s *shareSite) await(want string, get func() string) {
	s.Helper()
	for got := get(); !strings.Contains(got, want); got = get() {
		select {
		case <-s.ctx.Done():
			s.Fatalf("got %q, want %q", got, want)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (s *shareSite) create(topic string, settings ...string) {
	s.Helper()
	_, err := s.admin.CreateTopic(s.ctx, 1, 1, nil, topic)
	s.check(err)
	s.set(kmsg.ConfigResourceTypeTopic, topic, settings...)
}

func (s *shareSite) set(kind kmsg.ConfigResourceType, name string, settings ...string) {
	s.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(s.ctx, s.client)
	s.check(err)
	s.check(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	s.node.AwaitMetadata()
}

func (s *shareSite) setGroup(settings ...string) {
	s.Helper()
	s.set(kmsg.ConfigResourceTypeGroupConfig, "g", settings...)
}

// write writes each value to t in a batch of its own.
func (s *shareSite) write(values ...string) {
	s.Helper()
	for _, value := range values {
		s.check(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "t", Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "own", Value: []byte("header")}}}).FirstErr())
	}
}

// status returns the group's figures.
func (s *shareSite) status() string {
	described, err := groups.Describe(s.ctx, operate.NewClient(s.client), groups.Group{Group: "g", Type: groups.ShareGroup})
	if err != nil || len(described.Offsets) == 0 || described.Offsets[0].Share == nil {
		return fmt.Sprint(err)
	}
	r := described.Offsets[0].Share
	return fmt.Sprintf("{Waiting:%d InFlight:%d Delayed:%d Dead:%d DeadPending:%d Lost:%d} %s", r.Waiting, r.InFlight, r.Delayed, r.Dead, r.DeadPending, r.Lost, described.Offsets[0].Problem)
}

// member sends the requests of a member itself.
type member struct {
	*shareSite
	id      string
	client  *kgo.Client
	epoch   int32 // of the session
	leader  int32
	topicID [16]byte

	partitions int32 // of t, for fetchWide; 0: widePartitions
	unacquired int   // the records in its responses that it has not acquired
}

// join adds a member to the group. It fails unless the response has the member's partition.
func (s *shareSite) join(id string) *member {
	s.Helper()
	m := &member{shareSite: s, id: id, client: s.newClient()}
	response, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, SubscribedTopicNames: []string{"t"}}).RequestWith(s.ctx, m.client)
	s.check(err)
	if s.check(kerr.ErrorForCode(response.ErrorCode)); response.Assignment == nil || len(response.Assignment.TopicPartitions) != 1 {
		s.Fatalf("the response to a join has the assignment %+v, want topic t", response.Assignment)
	}
	return m
}

// fetch returns the deliveries of one request, as "offset:value:count", or its error.
func (m *member) fetch() string {
	if m.epoch == 0 {
		topic, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(m.ctx, m.client)
		if err != nil || len(topic.Topics[0].Partitions) == 0 {
			return fmt.Sprint("no metadata: ", err)
		}
		m.topicID, m.leader = topic.Topics[0].TopicID, topic.Topics[0].Partitions[0].Leader
	}
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch, request.MaxRecords, request.BatchSize = new("g"), &m.id, m.epoch, 500, 500
	request.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	response, err := request.RequestWith(m.ctx, m.client.Broker(int(m.leader)))
	if m.epoch++; err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err == nil && len(response.Topics) > 0 {
		err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	}
	if err != nil {
		m.epoch = 0
		return err.Error()
	}
	var got []string
	for _, t := range response.Topics {
		p := t.Partitions[0]
		records, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
		m.unacquired += len(records.Records)
		values := map[int64]string{}
		for _, r := range records.Records {
			values[r.Offset] = string(r.Value)
		}
		for _, a := range p.AcquiredRecords {
			for o := a.FirstOffset; o <= a.LastOffset; o++ {
				value, exists := values[o]
				if !exists {
					m.Errorf("%s has acquired offset %d, and has got no record for it", m.id, o)
				}
				got = append(got, fmt.Sprintf("%d:%.10s:%d", o, value, a.DeliveryCount))
				m.unacquired--
			}
		}
	}
	return fmt.Sprint(got)
}

// want fetches until there are deliveries, which must be the wanted ones.
func (m *member) want(want string) {
	m.Helper()
	m.await(want, func() string {
		got := m.fetch()
		if strings.HasPrefix(got, "[") && got != "[]" && got != want {
			m.Fatalf("%s gets %s, want %s", m.id, got, want)
		}
		return got
	})
}

// answer acknowledges the offsets from first on.
func (m *member) answer(first int64, actions ...int8) {
	m.Helper()
	request := kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch}
	batches := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: first + int64(len(actions)) - 1, AcknowledgeTypes: actions}}
	request.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}}}}
	response, err := request.RequestWith(m.ctx, m.client.Broker(int(m.leader)))
	m.check(err)
	m.check(kerr.ErrorForCode(response.ErrorCode))
	m.check(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	m.epoch++
}

// letters returns the first letters of dlq.t, as "value own-header origin-offset". If a letter says why it
// lacks its content, the beginning of that follows.
func (s *shareSite) letters(n int) string {
	c := s.newClient(kgo.ConsumeTopics("dlq.t"))
	var got []string
	for len(got) < n && s.ctx.Err() == nil {
		c.PollFetches(s.ctx).EachRecord(func(r *kgo.Record) {
			headers := map[string]string{}
			for _, h := range r.Headers {
				headers[h.Key] = string(h.Value)
			}
			got = append(got, fmt.Sprintf("%.10s %s %s", r.Value, headers["own"], headers["__dlq.errors.offset"]))
			if why, ok := headers["__dlq.errors.content.omitted"]; ok {
				got[len(got)-1] += fmt.Sprintf(" (%.29s)", why)
			}
		})
	}
	return strings.Join(got, ",")
}
