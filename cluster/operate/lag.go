package operate

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// GroupLag is how far a group is behind the ends of the partitions for which it has committed
// offsets.
type GroupLag struct {
	Records int64 `json:"lag"` // that the group has not read, in all partitions together
	// BehindMillis is the age of the oldest record that the group has not read. It is 0 if the
	// group has read all records, or if the age is not known.
	BehindMillis int64 `json:"behindMillis"`
	// Uncommitted counts all records in the partitions that are assigned to members, and for which the
	// group has never committed. How many of them the members have read or skipped is not known.
	Uncommitted int64 `json:"uncommitted,omitempty"`
	// Share is set only for a share group of kraftgo.
	Share *ShareRecords `json:"share,omitempty"`
}

// GroupLags returns the lags of some groups, by name. Groups whose offsets cannot be read are left
// out.
func (c *Client) GroupLags(ctx context.Context, groups ...string) (map[string]GroupLag, error) {
	var all []GroupPartition
	lengths := map[string]int{}
	var names []string
	for batch := range slices.Chunk(groups, maxGroupsPerRequest) {
		members := c.groupMembers(ctx, batch)
		for name, answer := range c.admin.FetchManyOffsets(ctx, batch...) {
			if answer.Err != nil {
				continue
			}
			partitions := groupPartitions(answer.Fetched, members[name])
			names, lengths[name], all = append(names, name), len(partitions), append(all, partitions...)
		}
	}
	if err := c.addLag(ctx, all); err != nil {
		return nil, err
	}
	if err := c.addBehindMillis(ctx, all); err != nil {
		return nil, err
	}
	out := map[string]GroupLag{}
	for _, name := range names {
		out[name] = sumLag(all[:lengths[name]])
		all = all[lengths[name]:]
	}
	return out, nil
}

// Lag returns the lag of the group in all its partitions.
func (g GroupDescription) Lag() GroupLag { return sumLag(g.Offsets) }

// sumLag returns the lag of a group in these partitions together.
func sumLag(partitions []GroupPartition) (sum GroupLag) {
	for _, p := range partitions {
		sum.Uncommitted += p.Uncommitted
		if p.Share != nil {
			sum.Share = cmp.Or(sum.Share, &ShareRecords{})
			sum.Share.add(*p.Share)
		}
		if p.Lag != nil {
			sum.Records += *p.Lag
		}
		if p.BehindMillis != nil {
			sum.BehindMillis = max(sum.BehindMillis, *p.BehindMillis)
		}
	}
	return sum
}

// AddBehindMillis sets the field BehindMillis of each partition in the Offsets of the groups.
func (c *Client) AddBehindMillis(ctx context.Context, groups []GroupDescription) error {
	for _, g := range groups {
		if err := c.addBehindMillis(ctx, g.Offsets); err != nil {
			return err
		}
	}
	return nil
}

// addLag sets the fields End, Lag and Uncommitted of partitions.
func (c *Client) addLag(ctx context.Context, partitions []GroupPartition) error {
	if len(partitions) == 0 {
		return nil
	}
	topics := map[string]bool{}
	for _, p := range partitions {
		topics[p.Topic] = true
	}
	ends, err := c.admin.ListEndOffsets(ctx, slices.Sorted(maps.Keys(topics))...)
	if err != nil && len(ends) == 0 {
		return WrapError("look up ends", err)
	}
	addEnds(partitions, ends)
	c.addUncommitted(ctx, partitions)
	return nil
}

// addUncommitted sets the field Uncommitted of partitions. It stays 0 if the leader does not answer.
func (c *Client) addUncommitted(ctx context.Context, partitions []GroupPartition) {
	topics := map[string]bool{}
	for _, p := range partitions {
		if p.Committed == nil && p.End != nil && *p.End > 0 {
			topics[p.Topic] = true
		}
	}
	if len(topics) == 0 {
		return
	}
	starts, _ := c.admin.ListStartOffsets(ctx, slices.Sorted(maps.Keys(topics))...) // has the answers of the other leaders after an error
	for i, p := range partitions {
		if start, ok := starts.Lookup(p.Topic, p.Partition); ok && start.Err == nil && p.Committed == nil && p.End != nil {
			partitions[i].Uncommitted = max(0, *p.End-start.Offset)
		}
	}
}

// addBehindMillis sets the field BehindMillis of partitions. It needs the Lag that addLag sets.
func (c *Client) addBehindMillis(ctx context.Context, partitions []GroupPartition) error {
	unread := map[partitionOffset]bool{}
	for _, p := range partitions {
		if p.Lag != nil && *p.Lag > 0 && !p.hasReportedAge() {
			unread[partitionOffset{TopicPartition{p.Topic, p.Partition}, *p.Committed}] = true
		}
	}
	times, err := c.recordTimes(ctx, unread)
	if err != nil {
		return err
	}
	now := time.Now().UnixMilli()
	for i := range partitions {
		p := &partitions[i]
		if p.Committed == nil || p.hasReportedAge() {
			continue
		}
		if p.Lag != nil && *p.Lag == 0 {
			p.BehindMillis = new(int64)
		} else if at, ok := times[partitionOffset{TopicPartition{p.Topic, p.Partition}, *p.Committed}]; ok {
			p.BehindMillis = new(max(now-at, 0))
		}
	}
	return nil
}

// hasReportedAge reports whether BehindMillis comes from the coordinator of a share group.
func (p GroupPartition) hasReportedAge() bool { return p.Share != nil && p.BehindMillis != nil }

// partitionOffset is an offset, with the partition that it belongs to.
type partitionOffset struct {
	TopicPartition
	offset int64
}

// recordTimes returns the timestamps of the records at some offsets, or of the next records after
// them. If the leader of a partition does not answer, the offsets in this partition are left out.
func (c *Client) recordTimes(ctx context.Context, offsets map[partitionOffset]bool) (map[partitionOffset]int64, error) {
	out := map[partitionOffset]int64{}
	if len(offsets) == 0 {
		return out, nil
	}
	metadata, err := c.allTopics(ctx)
	if err != nil {
		return nil, WrapError("look up the leaders of partitions", err)
	}
	byLeader := map[int32][]partitionOffset{}
	for p := range offsets {
		if leader := metadata.Topics[p.Topic].Partitions[p.Partition].Leader; leader >= 0 {
			byLeader[leader] = append(byLeader[leader], p)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		remaining := byLeader[leader]
		slices.SortFunc(remaining, func(a, b partitionOffset) int {
			return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.offset, b.offset))
		})
		for len(remaining) > 0 {
			found, refused, err := c.fetchTimes(ctx, leader, metadata.Topics, remaining)
			if err != nil || len(found)+len(refused) == 0 {
				break // the other partitions of this leader are left out
			}
			maps.Copy(out, found)
			remaining = slices.DeleteFunc(remaining, func(p partitionOffset) bool { _, ok := found[p]; return ok || refused[p] })
		}
	}
	return out, nil
}

// timestampFetchBytes is how many bytes one request reads of each partition to find a timestamp.
// Brokers return only whole batches. If the batches of several partitions are larger than
// timestampFetchBytes, a response has only one of these batches, and recordTimes requests the
// others again.
const timestampFetchBytes = 16 << 10

// fetchTimes requests the timestamps at some offsets. The partitions of all these offsets have the
// same leader. A request can name a partition only once. So if several offsets are in one
// partition, fetchTimes requests only the first of them. The result found has the timestamps in the
// response: at least one if the leader can return any, but perhaps not all, since the size of a
// response is bounded. The result refused has the offsets for which the leader has returned an
// error, such as those whose records were deleted.
func (c *Client) fetchTimes(ctx context.Context, leader int32, topics kadm.TopicDetails, offsets []partitionOffset) (found map[partitionOffset]int64, refused map[partitionOffset]bool, err error) {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MaxBytes, request.SessionEpoch = 100, 4<<20, -1
	asked := map[TopicPartition]partitionOffset{} // a request names a partition once
	for _, p := range offsets {
		if _, ok := asked[p.TopicPartition]; ok {
			continue
		}
		asked[p.TopicPartition] = p
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != p.Topic {
			topic := kmsg.NewFetchRequestTopic()
			topic.Topic, topic.TopicID = p.Topic, topics[p.Topic].ID
			request.Topics = append(request.Topics, topic)
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = p.Partition, p.offset, timestampFetchBytes
		last := &request.Topics[len(request.Topics)-1]
		last.Partitions = append(last.Partitions, partition)
	}
	answer, err := c.kafka.Broker(int(leader)).RetriableRequest(ctx, request)
	if err != nil {
		return nil, nil, err
	}
	names := map[[16]byte]string{}
	for _, t := range request.Topics {
		names[t.TopicID] = t.Topic
	}
	found, refused = map[partitionOffset]int64{}, map[partitionOffset]bool{}
	for _, t := range answer.(*kmsg.FetchResponse).Topics {
		name := cmp.Or(t.Topic, names[t.TopicID])
		for _, p := range t.Partitions {
			at := asked[TopicPartition{name, p.Partition}]
			if p.ErrorCode != 0 {
				refused[at] = true
			} else if timestamp, ok := timeAt(p.RecordBatches, at.offset); ok {
				found[at] = timestamp
			}
		}
	}
	return found, refused, nil
}

// timeAt returns the approximate timestamp of the record at an offset, from the header of the first
// batch. The records of a batch are written within milliseconds of each other, so timeAt assumes
// that their timestamps rise evenly. It returns false if there is no batch, or if its format is
// older than 2.
func timeAt(records []byte, offset int64) (int64, bool) {
	const headSize, magicAt, attributesAt, lastDeltaAt, firstTimeAt, maxTimeAt = 61, 16, 21, 23, 27, 35
	const logAppendTime, hasDeleteHorizon = 0x08, 0x40 // bits of the attributes
	if len(records) < headSize || records[magicAt] != 2 {
		return 0, false
	}
	base, delta := int64(binary.BigEndian.Uint64(records)), int64(binary.BigEndian.Uint32(records[lastDeltaAt:]))
	first, last := int64(binary.BigEndian.Uint64(records[firstTimeAt:])), int64(binary.BigEndian.Uint64(records[maxTimeAt:]))
	// With these attributes, the first time is not that of a record. It is what the producer sent,
	// or when compaction may remove the batch's tombstones.
	if binary.BigEndian.Uint16(records[attributesAt:])&(logAppendTime|hasDeleteHorizon) != 0 {
		return last, true
	}
	if delta <= 0 || last <= first {
		return first, true
	}
	return first + (last-first)*min(max(offset-base, 0), delta)/delta, true
}
