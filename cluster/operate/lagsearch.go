package operate

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/backlog"
	"github.com/kraftgo/kraftgo/wire"
)

// partitionOffset is an offset, with the partition that it belongs to.
type partitionOffset struct {
	TopicPartition
	offset int64
}

// unreadSearch looks for the first unread record after a committed offset.
type unreadSearch struct {
	backlog.Search
	from partitionOffset
	end  wire.Offset // the high watermark from which the lag was computed
}

// The isolation levels of a fetch.
const (
	fetchUncommitted int8 = 0
	fetchCommitted   int8 = 1
)

// searchUnread runs some searches. Those whose leader does not answer stay unfinished.
func (c *Client) searchUnread(ctx context.Context, searches map[partitionOffset]*unreadSearch) error {
	if len(searches) == 0 {
		return nil
	}
	metadata, err := c.allTopics(ctx)
	if err != nil {
		return WrapError("look up the leaders of partitions", err)
	}
	byLeader := map[int32][]*unreadSearch{}
	for p, s := range searches {
		if leader := metadata.Topics[p.Topic].Partitions[p.Partition].Leader; leader >= 0 {
			byLeader[leader] = append(byLeader[leader], s)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		c.searchAtLeader(ctx, leader, metadata.Topics, byLeader[leader])
	}
	return nil
}

func (c *Client) searchAtLeader(ctx context.Context, leader int32, topics kadm.TopicDetails, searches []*unreadSearch) {
	slices.SortFunc(searches, func(a, b *unreadSearch) int {
		return cmp.Or(a.from.Compare(b.from.TopicPartition), cmp.Compare(a.Next, b.Next))
	})
	// Only the first level lists the aborted transactions, and only the second returns open ones.
	for _, isolation := range []int8{fetchCommitted, fetchUncommitted} {
		remaining := slices.DeleteFunc(slices.Clone(searches), func(s *unreadSearch) bool { return s.IsFound || s.Next >= s.end })
		for hasProgress := true; hasProgress && len(remaining) > 0; {
			answers, err := c.fetchUnread(ctx, leader, topics, remaining, isolation)
			if err != nil {
				return
			}
			hasProgress = false
			remaining = slices.DeleteFunc(remaining, func(s *unreadSearch) bool {
				before := s.Next
				hasEnded := answers[s] != nil && s.readAnswer(answers[s], isolation)
				hasProgress = hasProgress || hasEnded || s.Next > before
				return hasEnded
			})
		}
	}
}

// readAnswer continues the search, and reports whether it has ended at this isolation level.
func (s *unreadSearch) readAnswer(p *kmsg.FetchResponseTopicPartition, isolation int8) bool {
	if p.ErrorCode != 0 {
		return true
	}
	var aborted []backlog.Aborted
	for _, a := range p.AbortedTransactions {
		aborted = append(aborted, backlog.Aborted{ProducerID: wire.ProducerID(a.ProducerID), FirstOffset: wire.Offset(a.FirstOffset)})
	}
	s.Read(p.RecordBatches, aborted)
	end := p.HighWatermark
	if isolation == fetchCommitted {
		end = p.LastStableOffset
	}
	return s.IsFound || int64(s.Next) >= end
}

// timestampFetchBytes is how many bytes the first request reads of each partition. Brokers return
// only whole batches. If the batches of several partitions are larger, a response has only one of
// these batches, and the others are requested again. skipFetchBytes is for the further requests.
const (
	timestampFetchBytes = 16 << 10
	skipFetchBytes      = 1 << 20
)

// fetchUnread requests the next batches for searches whose partitions have the same leader. A request
// can name a partition only once, so only the first search in each partition gets an answer.
func (c *Client) fetchUnread(ctx context.Context, leader int32, topics kadm.TopicDetails, searches []*unreadSearch, isolation int8) (map[*unreadSearch]*kmsg.FetchResponseTopicPartition, error) {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MaxBytes, request.SessionEpoch = 100, 4<<20, -1
	request.IsolationLevel = isolation
	request.MinBytes = 1 // so that the broker waits for tiered records
	asked := map[TopicPartition]*unreadSearch{}
	for _, s := range searches {
		p := s.from
		if asked[p.TopicPartition] != nil {
			continue
		}
		asked[p.TopicPartition] = s
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != p.Topic {
			topic := kmsg.NewFetchRequestTopic()
			topic.Topic, topic.TopicID = p.Topic, topics[p.Topic].ID
			request.Topics = append(request.Topics, topic)
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = p.Partition, int64(s.Next), timestampFetchBytes
		if partition.FetchOffset > p.offset {
			partition.PartitionMaxBytes = skipFetchBytes
		}
		last := &request.Topics[len(request.Topics)-1]
		last.Partitions = append(last.Partitions, partition)
	}
	response, err := c.kafka.Broker(int(leader)).RetriableRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	names := map[[16]byte]string{}
	for _, t := range request.Topics {
		names[t.TopicID] = t.Topic
	}
	answers := map[*unreadSearch]*kmsg.FetchResponseTopicPartition{}
	for _, t := range response.(*kmsg.FetchResponse).Topics {
		name := cmp.Or(t.Topic, names[t.TopicID])
		for _, p := range t.Partitions {
			answers[asked[TopicPartition{name, p.Partition}]] = &p
		}
	}
	return answers, nil
}
