package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// groupClient sends the requests of groups to seed brokers. A client of Kafka would follow the metadata,
// and so seldom ask a coordinator that was replaced.
type groupClient struct {
	*Workload
	seeds []*kgo.Broker
}

// withGroupClient calls use with a client that has connections of its own.
func (w *Workload) withGroupClient(use func(c groupClient)) {
	c, err := w.newClient(kgo.RequestRetries(0))
	if err != nil {
		w.report(ruleRecovers, "groups", "%v", err)
		return
	}
	defer c.Close()
	use(groupClient{w, c.SeedBrokers()})
}

func (c groupClient) send(ctx context.Context, seed int, request kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.seeds[seed].Request(ctx, request)
}

func (c groupClient) reportAt(seed int, name groupPartitionName, v *violation) {
	if v != nil {
		c.report(v.rule, name, "at seed broker %d of %d, %s", seed+1, len(c.seeds), v.text)
	}
}

// commitAt commits one offset. The request has the group, and perhaps a member.
func (c groupClient) commitAt(ctx context.Context, seed int, request *kmsg.OffsetCommitRequest, number int32, offset int64) {
	name, p := groupPartitionName{request.Group, number}, kmsg.NewOffsetCommitRequestTopicPartition()
	sent, metadata := c.ledger.beginCommit(name, offset)
	p.Partition, p.Offset, p.Metadata = number, offset, &metadata
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: CompactedTopic, TopicID: c.tableID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	response, err := c.send(ctx, seed, request)
	if err != nil {
		return
	}
	switch err := kerr.ErrorForCode(response.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode); err {
	case nil, kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch, kerr.RebalanceInProgress:
		c.reportAt(seed, name, c.ledger.endCommit(name, sent, err == nil))
	}
}

// fetchAt checks and returns the offsets that one broker gives for groups.
func (c groupClient) fetchAt(ctx context.Context, seed int, isStable bool, groups ...string) map[groupPartitionName]int64 {
	request, checks := kmsg.NewPtrOffsetFetchRequest(), map[groupPartitionName]func(int64, string) *violation{}
	request.RequireStable = isStable
	for _, group := range groups {
		g, topic := kmsg.NewOffsetFetchRequestGroup(), kmsg.OffsetFetchRequestGroupTopic{Topic: CompactedTopic, TopicID: c.tableID}
		for number := range int32(tablePartitions) {
			name := groupPartitionName{group, number}
			topic.Partitions, checks[name] = append(topic.Partitions, number), c.ledger.beginFetch(name)
		}
		g.Group, g.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{topic}
		request.Groups = append(request.Groups, g)
	}
	response, err := c.send(ctx, seed, request)
	if err != nil {
		return nil
	}
	offsets := map[groupPartitionName]int64{}
	for _, g := range response.(*kmsg.OffsetFetchResponse).Groups {
		if g.ErrorCode != 0 || len(g.Topics) != 1 {
			continue
		}
		for _, p := range g.Topics[0].Partitions {
			if name := (groupPartitionName{g.Group, p.Partition}); p.ErrorCode == 0 && p.Metadata != nil {
				offsets[name] = p.Offset
				c.reportAt(seed, name, checks[name](p.Offset, *p.Metadata))
				c.count("offsets fetched anywhere")
			}
		}
	}
	return offsets
}

// groupsOfSeed returns the groups whose offsets are committed only at one seed broker, whenever that is
// their coordinator. There is one in each partition of the offsets topic. So a new coordinator gets a
// commit at once, and the old one has no write of that group for which a fetch would wait.
func groupsOfSeed(seed int) []string {
	return []string{fmt.Sprintf("workload-at-%d-a", seed+1), fmt.Sprintf("workload-at-%d-b", seed+1)}
}

// commitAtSeed commits offsets of the groups of a seed broker, until ctx ends.
func (c groupClient) commitAtSeed(ctx context.Context, random *rand.Rand, seed int) {
	for step := int64(0); backoff.Sleep(ctx, milliseconds(random, 200, 700)); step++ {
		request := kmsg.NewPtrOffsetCommitRequest()
		request.Group = groupsOfSeed(seed)[step%2]
		c.commitAt(ctx, seed, request, 0, step)
	}
}

// fetchAtSeed asks a seed broker for the offsets of the other groups, until ctx ends.
func (c groupClient) fetchAtSeed(ctx context.Context, random *rand.Rand, seed int) {
	var others []string
	for i := range c.seeds {
		if i != seed {
			others = slices.Concat(others, groupsOfSeed(i))
		}
	}
	for backoff.Sleep(ctx, milliseconds(random, 200, 700)) {
		c.fetchAt(ctx, seed, random.IntN(2) == 0, pick(random, [][]string{others, others, MemberGroups})...)
	}
}
