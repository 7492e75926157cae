//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// queue is a topic for share consumers, with a client that manages their groups.
type queue struct {
	client     *kgo.Client
	name       string
	id         [16]byte
	partitions int
	records    int // in all partitions together
}

// fillQueue creates a topic with a replica on each broker, and writes records of 1 KiB to its
// partitions in turn. Batches have at most 16 KiB, the default of the Java producer. The caller must
// close the queue's client.
func fillQueue(b *broker, name string, partitions, records int) (_ *queue, err error) {
	seeds := strings.Split(b.addr, ",")
	c, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchMaxBytes(16<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(100), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	created, err := kadm.NewClient(c).CreateTopic(ctx, int32(partitions), int16(len(seeds)), nil, name)
	if err != nil {
		return nil, err
	}
	values, first := randomValues(1024), kgo.AbortingFirstErrPromise(c)
	for i := range records {
		c.Produce(ctx, kgo.SliceRecord(values[i%len(values)]), first.Promise())
	}
	return &queue{client: c, name: name, id: created.ID, partitions: partitions, records: records}, cmp.Or(c.Flush(ctx), first.Err())
}

// startAtBeginning creates a share group whose start offsets are 0.
func (q *queue) startAtBeginning(group string) error {
	var offsets kadm.Offsets
	for p := range int32(q.partitions) {
		offsets.AddOffset(q.name, p, 0, -1)
	}
	return retryFor(time.Minute, func() error {
		altered, err := kadm.NewClient(q.client).AlterShareGroupOffsets(context.Background(), group, offsets)
		return cmp.Or(err, altered.Error())
	})
}

// join creates a share group with a number of members, and returns the partitions of each. The
// members send no further heartbeats, so they must do their work within a session timeout.
func (q *queue) join(group string, members int) ([][]int32, error) {
	if err := q.startAtBeginning(group); err != nil {
		return nil, err
	}
	epochs, assigned := make([]int32, members), make([][]int32, members)
	return assigned, retryFor(time.Minute, func() (unsettled error) {
		for i := range members {
			request := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: memberID(i), MemberEpoch: epochs[i], SubscribedTopicNames: []string{q.name}}
			response, err := request.RequestWith(context.Background(), q.client)
			if err != nil {
				return err
			}
			if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
				return err
			}
			if a := response.Assignment; a != nil && len(a.TopicPartitions) > 0 {
				assigned[i] = a.TopicPartitions[0].Partitions
			}
			if response.MemberEpoch != epochs[i] || len(assigned[i]) == 0 {
				unsettled = errors.New("the assignment of the share group does not settle")
			}
			epochs[i] = response.MemberEpoch
		}
		return unsettled
	})
}

func memberID(i int) string { return "member-" + strconv.Itoa(i) }

// awaitNoLag waits until the broker reports that a group has finished all records.
func (q *queue) awaitNoLag(group string) error {
	return retryFor(10*time.Second, func() error {
		groups, err := kadm.NewClient(q.client).DescribeShareGroupOffsets(context.Background(), group)
		for p := range int32(q.partitions) {
			if o, ok := groups[group].Offsets.Lookup(q.name, p); !ok || o.Lag != 0 {
				return errors.Join(err, fmt.Errorf("group %s has not finished partition %d: %+v", group, p, o))
			}
		}
		return err
	})
}

// heldRange is a range of records that a fetch has acquired.
type heldRange struct {
	partition   int32
	first, last int64
}

// shareSession is a share consumer without a client library. It does not decode the records.
type shareSession struct {
	conn          *rawConn
	topic         [16]byte
	group, member string
	partitions    []int32
	maxRecords    int32
	isExact       bool // a fetch acquires at most maxRecords, and not whole batches
	epoch         int32
}

const acknowledgeAccept = 1

// fetch accepts records, and acquires the next ones in the same request.
func (s *shareSession) fetch(accept []heldRange) (held []heldRange, records int, err error) {
	request := &kmsg.ShareFetchRequest{Version: 2, GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch, MaxWaitMillis: 20, MinBytes: 1, MaxBytes: 50 << 20, MaxRecords: s.maxRecords, BatchSize: s.maxRecords}
	if s.isExact {
		request.ShareAcquireMode = 1
	}
	topic := kmsg.ShareFetchRequestTopic{TopicID: s.topic}
	for _, partition := range s.partitions {
		p := kmsg.ShareFetchRequestTopicPartition{Partition: partition}
		for _, r := range accept {
			if r.partition == partition {
				p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.first, LastOffset: r.last, AcknowledgeTypes: []int8{acknowledgeAccept}})
			}
		}
		if s.epoch == 0 || len(p.AcknowledgementBatches) > 0 {
			topic.Partitions = append(topic.Partitions, p)
		}
	}
	if len(topic.Partitions) > 0 {
		request.Topics = append(request.Topics, topic)
	}
	var response kmsg.ShareFetchResponse
	if err := s.conn.request(request, &response); err != nil {
		return nil, 0, err
	}
	s.epoch++
	err = kerr.ErrorForCode(response.ErrorCode)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode), kerr.ErrorForCode(p.AcknowledgeErrorCode))
			for _, r := range p.AcquiredRecords {
				held, records = append(held, heldRange{p.Partition, r.FirstOffset, r.LastOffset}), records+int(r.LastOffset-r.FirstOffset+1)
			}
		}
	}
	return held, records, err
}

// accept accepts records with a request for each range, and acquires none.
func (s *shareSession) accept(held ...heldRange) error {
	for _, r := range held {
		request := &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: s.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				Partition:              r.partition,
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: r.first, LastOffset: r.last, AcknowledgeTypes: []int8{acknowledgeAccept}}},
			}},
		}}}
		var response kmsg.ShareAcknowledgeResponse
		if err := s.conn.request(request, &response); err != nil {
			return err
		}
		s.epoch++
		if response.ErrorCode != 0 {
			return kerr.ErrorForCode(response.ErrorCode)
		}
		if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); err != nil {
			return err
		}
	}
	return nil
}
