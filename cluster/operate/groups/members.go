package groups

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// MaxGroupsPerRequest is how many groups one request describes. It is bounded because the response
// has all members of these groups with their assignments.
const MaxGroupsPerRequest = 1000

// describedGroup is a group with its members, or with the reason why they are not known.
type describedGroup struct {
	GroupDescription
	err error
	// waitingTopology is set for a streams group that gets no tasks.
	waitingTopology *kmsg.StreamsGroupDescribeResponseGroupTopology
}

// describedGroups are the groups of one request, by name.
type describedGroups map[string]*describedGroup

// fail gives all groups of a request the error of that request.
func (d describedGroups) fail(names []string, err error) {
	for _, name := range names {
		d[name].err = operate.WrapError("describe group "+name, err)
	}
}

// answered notes a coordinator's answer about a group, and returns the group for the caller to complete. It
// returns nil if the answer is an error.
func (d describedGroups) answered(name string, coordinator int32, code int16, message *string) *describedGroup {
	g := d[name]
	if g == nil {
		return nil
	}
	g.Coordinator = coordinator
	if g.err = operate.WrapCode("describe group "+name, code, message); g.err != nil {
		return nil
	}
	return g
}

// describeMembers returns an entry for each group, in their order. For a group without a type, it tries the
// types that have committed offsets.
func describeMembers(ctx context.Context, c *operate.Client, groups []Group) []describedGroup {
	out := make([]describedGroup, len(groups))
	for i, g := range groups {
		out[i] = newDescribedGroup(g)
	}
	for _, step := range []struct {
		kind     GroupType
		describe func(context.Context, *operate.Client, []string, describedGroups)
	}{
		{ClassicGroup, describeClassicGroups}, {ConsumerGroup, describeConsumerGroups},
		{StreamsGroup, describeStreamsGroups}, {ShareGroup, describeShareGroups},
	} {
		var indexes []int
		for i, g := range groups {
			isTried := g.Type == "" && step.kind != ShareGroup && (step.kind == ClassicGroup || out[i].isMissing())
			if g.Type == step.kind || isTried {
				indexes = append(indexes, i)
			}
		}
		for batch := range slices.Chunk(indexes, MaxGroupsPerRequest) {
			asked := describedGroups{}
			var names []string
			for _, i := range batch {
				if name := groups[i].Group; asked[name] == nil {
					names = append(names, name)
					asked[name] = new(newDescribedGroup(Group{Group: name, Type: step.kind, State: groups[i].State}))
				}
			}
			asked.fail(names, operate.ErrNoAnswer)
			step.describe(ctx, c, names, asked)
			for _, i := range batch {
				// A broker that does not know a further type says nothing about a group that was not found.
				if answer := asked[groups[i].Group]; answer.err == nil || !out[i].isMissing() {
					out[i] = *answer
				}
			}
		}
	}
	return out
}

func newDescribedGroup(g Group) describedGroup {
	return describedGroup{GroupDescription: GroupDescription{Group: g.Group, Type: g.Type, State: g.State, Members: []GroupMember{}, Offsets: []GroupPartition{}}}
}

// isMissing reports whether the coordinator has no such group of this type. Older brokers call it dead.
func (g *describedGroup) isMissing() bool {
	return errors.Is(g.err, kerr.GroupIDNotFound) || g.err == nil && g.State == "Dead"
}

// sortMembers puts the static members first, by their instance ids.
func (g *describedGroup) sortMembers() {
	slices.SortFunc(g.Members, func(a, b GroupMember) int {
		if (a.Instance == "") != (b.Instance == "") {
			return strings.Compare(b.Instance, a.Instance)
		}
		return cmp.Or(strings.Compare(a.Instance, b.Instance), strings.Compare(a.Member, b.Member))
	})
}

func describeClassicGroups(ctx context.Context, c *operate.Client, names []string, out describedGroups) {
	for _, shard := range c.Kafka.RequestSharded(ctx, &kmsg.DescribeGroupsRequest{Groups: names}) {
		if shard.Err != nil {
			out.fail(shard.Req.(*kmsg.DescribeGroupsRequest).Groups, shard.Err)
			continue
		}
		for _, from := range shard.Resp.(*kmsg.DescribeGroupsResponse).Groups {
			g := out.answered(from.Group, shard.Meta.NodeID, from.ErrorCode, from.ErrorMessage)
			if g == nil {
				continue
			}
			g.State, g.Assignor = from.State, from.Protocol
			for _, m := range from.Members {
				g.Members = append(g.Members, newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, classicAssignment(from.ProtocolType, m.MemberAssignment)))
			}
			g.sortMembers()
		}
	}
}

// classicAssignment returns the partitions of a member. Only consumers have any.
func classicAssignment(protocol string, encoded []byte) kadm.TopicsSet {
	partitions := kadm.TopicsSet{}
	if protocol != "consumer" {
		return partitions
	}
	var assignment kmsg.ConsumerMemberAssignment
	_ = assignment.ReadFrom(encoded) // it is empty during a rebalance, and some clients leave out its last field
	for _, t := range assignment.Topics {
		partitions.Add(t.Topic, t.Partitions...)
	}
	return partitions
}

func describeConsumerGroups(ctx context.Context, c *operate.Client, names []string, out describedGroups) {
	for _, shard := range c.Kafka.RequestSharded(ctx, &kmsg.ConsumerGroupDescribeRequest{Groups: names}) {
		if shard.Err != nil {
			out.fail(shard.Req.(*kmsg.ConsumerGroupDescribeRequest).Groups, shard.Err)
			continue
		}
		for _, from := range shard.Resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			g := out.answered(from.Group, shard.Meta.NodeID, from.ErrorCode, from.ErrorMessage)
			if g == nil {
				continue
			}
			g.State, g.Assignor = from.State, from.AssignorName
			for _, m := range from.Members {
				g.Members = append(g.Members, newConsumerMember(m, from.AssignmentEpoch))
			}
			g.sortMembers()
		}
	}
}

func newConsumerMember(m kmsg.ConsumerGroupDescribeResponseGroupMember, targetEpoch int32) GroupMember {
	partitions := func(a kmsg.Assignment) kadm.TopicsSet {
		set := kadm.TopicsSet{}
		for _, t := range a.TopicPartitions {
			set.Add(t.Topic, t.Partitions...)
		}
		return set
	}
	out := newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, partitions(m.Assignment))
	out.Target, out.Protocol, out.Progress = sortedPartitions(partitions(m.TargetAssignment)), ConsumerGroup, MemberDone
	if m.MemberType == 0 {
		out.Protocol = ClassicGroup
	}
	switch {
	case m.MemberEpoch < 0:
		out.Progress = MemberAway
	case m.MemberEpoch < targetEpoch:
		out.Progress = MemberHoldsUp
	case !maps.EqualFunc(out.Assignment, out.Target, slices.Equal):
		out.Progress = MemberWaits
	}
	return out
}

func describeShareGroups(ctx context.Context, c *operate.Client, names []string, out describedGroups) {
	for _, shard := range c.Kafka.RequestSharded(ctx, &kmsg.ShareGroupDescribeRequest{GroupIDs: names}) {
		if shard.Err != nil {
			out.fail(shard.Req.(*kmsg.ShareGroupDescribeRequest).GroupIDs, shard.Err)
			continue
		}
		for _, from := range shard.Resp.(*kmsg.ShareGroupDescribeResponse).Groups {
			g := out.answered(from.GroupID, shard.Meta.NodeID, from.ErrorCode, from.ErrorMessage)
			if g == nil {
				continue
			}
			g.State, g.Assignor = from.GroupState, from.Assignor
			for _, m := range from.Members {
				assignment := kadm.TopicsSet{}
				for _, t := range m.Assignment.TopicPartitions {
					assignment.Add(t.Topic, t.Partitions...)
				}
				g.Members = append(g.Members, newGroupMember(m.MemberID, nil, m.ClientID, m.ClientHost, assignment))
			}
			g.sortMembers()
		}
	}
}

func newGroupMember(id string, instance *string, client, host string, assignment kadm.TopicsSet) GroupMember {
	out := GroupMember{Member: id, Client: client, Host: host, Assignment: sortedPartitions(assignment)}
	if instance != nil {
		out.Instance = *instance
	}
	return out
}

func sortedPartitions(set kadm.TopicsSet) map[string][]int32 {
	out := map[string][]int32{}
	for topic, partitions := range set {
		out[topic] = slices.Sorted(maps.Keys(partitions))
	}
	return out
}

// DescribeMembers is [Describe] without the Offsets.
func DescribeMembers(ctx context.Context, c *operate.Client, group Group) (GroupDescription, error) {
	g := &describeMembers(ctx, c, []Group{group})[0]
	addProblem(ctx, c, g)
	return g.GroupDescription, g.err
}

// Members returns the members of some groups, by name. Groups that cannot be described have none.
func Members(ctx context.Context, c *operate.Client, names []string) map[string][]GroupMember {
	out := map[string][]GroupMember{}
	for _, g := range describeMembers(ctx, c, groupsNamed(names, "")) {
		out[g.Group] = g.Members
	}
	return out
}

func groupsNamed(names []string, kind GroupType) []Group {
	groups := make([]Group, len(names))
	for i, name := range names {
		groups[i] = Group{Group: name, Type: kind}
	}
	return groups
}

// mayHaveMembers is false for a group that is listed without members.
func (g Group) mayHaveMembers() bool {
	return !strings.EqualFold(g.State, "empty") && !strings.EqualFold(g.State, "dead")
}

// CountMembers returns the number of members of some listed groups, by name. After an error, it still has
// the groups whose coordinators have answered.
func CountMembers(ctx context.Context, c *operate.Client, groups ...Group) (counts map[string]int, err error) {
	counts = map[string]int{}
	var asked []Group
	for _, g := range groups {
		if g.mayHaveMembers() {
			asked = append(asked, g)
		} else {
			counts[g.Group] = 0
		}
	}
	for _, g := range describeMembers(ctx, c, asked) {
		switch {
		case g.err == nil || g.isMissing():
			counts[g.Group] = len(g.Members)
		case g.Type == StreamsGroup && errors.Is(g.err, kerr.TopicAuthorizationFailed): // it is listed without the permission for its topics
		default:
			err = cmp.Or(err, g.err)
		}
	}
	return counts, err
}
