package main

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

// createOnFirst creates a topic whose partition 0 is on the first node, and returns its id.
func (s *sites) createOnFirst(topic string, partitions int32) [16]byte {
	created, err := kadm.NewClient(s.client).CreateTopic(s.ctx, partitions, 1, nil, topic)
	must(err)
	s.place(topic, 1)
	return created.ID
}

// storeConsumerGroup stores the group billing of KIP-848, in the middle of a rebalance. The static
// member old has all four partitions of invoices and has committed offsets. The member new has
// subscribed with a regular expression, and waits for two of them.
func (s *sites) storeConsumerGroup() {
	created, err := kadm.NewClient(s.client).CreateTopic(s.ctx, 4, 1, nil, "invoices")
	must(err)
	s.command("config", "set", "group", "billing", "consumer.session.timeout.ms=60000", "consumer.heartbeat.interval.ms=6000")
	// heartbeat returns the number of partitions in the response.
	heartbeat := func(q *kmsg.ConsumerGroupHeartbeatRequest) (partitions int) {
		q.Group, q.RebalanceTimeoutMillis = "billing", 600_000
		response, err := q.RequestWith(s.ctx, s.client)
		must(err)
		must(kerr.ErrorForCode(response.ErrorCode))
		if q.MemberEpoch = response.MemberEpoch; response.Assignment != nil && len(response.Assignment.Topics) > 0 {
			partitions = len(response.Assignment.Topics[0].Partitions)
		}
		return partitions
	}
	none := []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	old := &kmsg.ConsumerGroupHeartbeatRequest{MemberID: "old", InstanceID: new("host-1"), RackID: new("r1"), SubscribedTopicNames: []string{"invoices"}, ServerAssignor: new("range"), Topics: none}
	s.await("old has its partitions", func() bool { return heartbeat(old) == 4 })
	old.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: created.ID, Partitions: []int32{0, 1, 2, 3}}}
	heartbeat(old)
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.MemberID, commit.Generation = "billing", "old", old.MemberEpoch
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "invoices", TopicID: created.ID}}
	for p := range int32(4) {
		commit.Topics[0].Partitions = append(commit.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 100 + int64(p), LeaderEpoch: -1})
	}
	committed, err := commit.RequestWith(s.ctx, s.client)
	must(err)
	must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
	joining := &kmsg.ConsumerGroupHeartbeatRequest{MemberID: "new", SubscribedTopicRegex: new("invoi.*"), Topics: none}
	s.await("old must give up two partitions", func() bool { heartbeat(joining); return heartbeat(old) == 2 })
}

// storeShareGroup stores the share group workers, whose member worker has fetched the offsets 0 to
// 7 of jobs. It has accepted 0 and 4, rejected 1 and 5, and released 2. The offsets 3, 6 and 7 are
// in flight, and 8 and 9 were never delivered. The letters are pending, since dlq.jobs is missing.
func (s *sites) storeShareGroup() {
	const accept, release, reject = 1, 2, 3
	id := s.createOnFirst("jobs", 1)
	s.command("config", "set", "group", "workers", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=60000", "share.delivery.count.limit=7",
		"errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	write := func(from, upTo int) {
		for i := from; i < upTo; i++ {
			must(s.client.ProduceSync(s.ctx, &kgo.Record{Topic: "jobs", Value: fmt.Append(nil, "job ", i)}).FirstErr())
		}
	}
	write(0, 8)
	joined, err := (&kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "worker", SubscribedTopicNames: []string{"jobs"}}).RequestWith(s.ctx, s.client)
	must(err)
	must(kerr.ErrorForCode(joined.ErrorCode))
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.MaxRecords, fetch.BatchSize = new("workers"), new("worker"), 100, 100
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	s.await("the records are delivered", func() bool {
		response, err := fetch.RequestWith(s.ctx, s.client.Broker(1))
		must(err)
		must(kerr.ErrorForCode(response.ErrorCode))
		fetch.ShareSessionEpoch++
		return len(response.Topics) > 0 && len(response.Topics[0].Partitions[0].AcquiredRecords) > 0
	})
	acknowledge := kmsg.ShareAcknowledgeRequest{GroupID: fetch.GroupID, MemberID: fetch.MemberID, ShareSessionEpoch: fetch.ShareSessionEpoch}
	acknowledge.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: 0, LastOffset: 2, AcknowledgeTypes: []int8{accept, reject, release}}, {FirstOffset: 4, LastOffset: 5, AcknowledgeTypes: []int8{accept, reject}},
		},
	}}}}
	response, err := acknowledge.RequestWith(s.ctx, s.client.Broker(1))
	must(err)
	must(kerr.ErrorForCode(response.ErrorCode))
	must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	write(8, 10)
	time.Sleep(time.Second) // the leader stores why the letters cannot be written
	s.await("three records are in flight, and two letters pending", func() bool {
		g, _ := groups.Describe(s.ctx, operate.NewClient(s.client), groups.Group{Group: "workers", Type: groups.ShareGroup})
		return len(g.Offsets) == 1 && g.Offsets[0].Problem != "" && *g.Offsets[0].Share == groups.ShareRecords{Waiting: 3, InFlight: 3, Dead: 2, DeadPending: 2}
	})
}
