package operate

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The requests in this file are for many topics at once. Unlike those of kadm, they have an error for each
// topic or partition, so that one that is refused or offline does not hide the others.

// ErrNoAnswer is the error of an item that a response leaves out.
var ErrNoAnswer = errors.New("the broker did not answer about it")

// LookUpTopics returns an entry for each name. The request creates no topic.
func (c *Client) LookUpTopics(ctx context.Context, names []string) (kadm.TopicDetails, error) {
	out := kadm.TopicDetails{}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		out[name] = kadm.TopicDetail{Topic: name, Err: kerr.InvalidTopicException}
		if name != "" { // the client library would fail the whole request
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	if len(request.Topics) == 0 { // that would ask for all topics
		return out, nil
	}
	response, err := c.Kafka.RequestCachedMetadata(ctx, request, 0)
	if err != nil {
		return nil, WrapError("look up topics", err)
	}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		detail := kadm.TopicDetail{Topic: *t.Topic, ID: t.TopicID, IsInternal: t.IsInternal, Partitions: kadm.PartitionDetails{}, Err: kerr.ErrorForCode(t.ErrorCode)}
		for _, p := range t.Partitions {
			detail.Partitions[p.Partition] = kadm.PartitionDetail{
				Topic: detail.Topic, Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
				Replicas: p.Replicas, ISR: p.ISR, OfflineReplicas: p.OfflineReplicas, Err: kerr.ErrorForCode(p.ErrorCode),
			}
		}
		out[detail.Topic] = detail
	}
	return out, nil
}

// PartitionsOf returns all partitions of some topics.
func PartitionsOf(topics kadm.TopicDetails) (out []TopicPartition) {
	topics.EachPartition(func(p kadm.PartitionDetail) { out = append(out, TopicPartition{p.Topic, p.Partition}) })
	return out
}

// These stand in place of a time in ListOffsets.
const (
	AtLogEnd       = -1
	AtLogStart     = -2
	atMaxTimestamp = -3
	atLocalStart   = -4
)

// ListedOffset is a leader's answer about one partition.
type ListedOffset struct {
	Offset, timestamp int64
	Tags              kmsg.Tags
	Err               error
}

// ListOffsets returns an entry for each partition. It sends one request to each leader.
func (c *Client) ListOffsets(ctx context.Context, partitions []TopicPartition, millis int64) map[TopicPartition]ListedOffset {
	return c.ListOffsetsWithTags(ctx, partitions, millis, func(TopicPartition, *kmsg.Tags) {})
}

// ListOffsetsWithTags is ListOffsets, and lets setTags add fields to each partition of the request.
func (c *Client) ListOffsetsWithTags(ctx context.Context, partitions []TopicPartition, millis int64, setTags func(TopicPartition, *kmsg.Tags)) map[TopicPartition]ListedOffset {
	out := make(map[TopicPartition]ListedOffset, len(partitions))
	if len(partitions) == 0 {
		return out
	}
	request := kmsg.NewPtrListOffsetsRequest()
	for _, at := range slices.Compact(slices.SortedFunc(slices.Values(partitions), TopicPartition.Compare)) {
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != at.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: at.Topic})
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = at.Partition, millis
		setTags(at, &p.UnknownTags)
		last := &request.Topics[len(request.Topics)-1]
		last.Partitions = append(last.Partitions, p)
	}
	for _, shard := range c.Kafka.RequestSharded(ctx, request) {
		for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
			for _, p := range t.Partitions {
				out[TopicPartition{t.Topic, p.Partition}] = ListedOffset{Err: cmp.Or(shard.Err, ErrNoAnswer)}
			}
		}
		if shard.Err != nil {
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				out[TopicPartition{t.Topic, p.Partition}] = ListedOffset{p.Offset, p.Timestamp, p.UnknownTags, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return out
}
