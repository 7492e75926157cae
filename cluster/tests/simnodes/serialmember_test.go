//go:build synctests

package simnodes

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// serialSession is that of a member which acts like librdkafka, at the leader of one partition.
type serialSession struct {
	broker          *kgo.Broker
	fetch           *kmsg.ShareFetchRequest
	isAcknowledging atomic.Bool
}

// The member fetches from one broker after the other, and passes over one that has not answered its acknowledgement yet.
func TestOneKeyMovesForAMemberThatAsksOneBrokerAtATime(t *testing.T) {
	const name, records = "serial", 50
	runWithWriter(t, func(d *dataSimulation) {
		ctx := d.t.Context()
		client, err := kgo.NewClient(d.clientOptions(kgo.SoftwareNameAndVersion("librdkafka", "2.16"))...)
		if err != nil {
			d.t.Fatal(err)
		}
		defer client.Close()
		_, err = kadm.NewClient(client).CreateTopic(ctx, 3, 3, nil, name)
		ordering := []operate.SettingChange{{Name: config.ShareOrdering, Value: new(config.OrderByKey)}}
		err = errors.Join(err, operate.NewClient(client).ChangeSettings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: name}, ordering))
		d.wait(time.Minute, "the member joins", func() bool {
			a, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: name, MemberID: "m", SubscribedTopicNames: []string{name}}).RequestWith(ctx, client)
			return err == nil && a.Assignment != nil && len(a.Assignment.TopicPartitions) > 0
		})
		for range records {
			err = errors.Join(err, client.ProduceSync(ctx, &kgo.Record{Topic: name, Key: []byte("key")}).FirstErr())
		}
		topics, listErr := kadm.NewClient(client).ListTopics(ctx, name)
		if err = errors.Join(err, listErr); err != nil {
			d.addFailure("could not fill the queue: %v", err)
			return
		}
		var sessions []*serialSession
		for _, p := range topics[name].Partitions.Sorted() {
			s := &serialSession{broker: client.Broker(int(p.Leader)), fetch: kmsg.NewPtrShareFetchRequest()}
			s.fetch.GroupID, s.fetch.MemberID, s.fetch.MaxWaitMillis, s.fetch.MaxRecords, s.fetch.BatchSize = new(name), new("m"), 500, 500, 500
			s.fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: topics[name].ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: p.Partition}}}}
			sessions = append(sessions, s)
		}

		var acknowledging sync.WaitGroup
		defer acknowledging.Wait()
		done := 0
		for i, end := 0, time.Now().Add(8*time.Second); done < records && time.Now().Before(end); i++ {
			if s := sessions[i%len(sessions)]; !s.isAcknowledging.Load() {
				done += s.work(d, &acknowledging)
			}
		}
		if done < records {
			d.addFailure("a member does not wait at idle brokers: it has done %d of %d records in 8 s", done, records)
		}
	})
}

// work fetches once, and begins to acknowledge what it has got. It returns the number of records.
func (s *serialSession) work(d *dataSimulation, acknowledging *sync.WaitGroup) int {
	a, err := s.fetch.RequestWith(d.t.Context(), s.broker)
	if s.fetch.ShareSessionEpoch++; err != nil || len(a.Topics) == 0 || len(a.Topics[0].Partitions[0].AcquiredRecords) == 0 {
		return 0
	}
	p := a.Topics[0].Partitions[0]
	first, last := p.AcquiredRecords[0].FirstOffset, p.AcquiredRecords[0].LastOffset
	accepted := kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{1}}
	partition := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.Partition}
	partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, accepted)
	request := &kmsg.ShareAcknowledgeRequest{GroupID: s.fetch.GroupID, MemberID: s.fetch.MemberID, ShareSessionEpoch: s.fetch.ShareSessionEpoch}
	request.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: a.Topics[0].TopicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}}
	s.fetch.ShareSessionEpoch++
	d.pause(10 * time.Millisecond)
	s.isAcknowledging.Store(true)
	acknowledging.Go(func() {
		defer s.isAcknowledging.Store(false)
		_, _ = request.RequestWith(d.t.Context(), s.broker) // after an error, the key does not move
	})
	return int(last-first) + 1
}
