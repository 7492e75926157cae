package operate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// MemberTasks has the tasks of a member of a streams group. Each map has partitions by subtopology.
type MemberTasks struct {
	Process string             `json:"process"`
	Active  map[string][]int32 `json:"active"`
	Standby map[string][]int32 `json:"standby"`
	Warmup  map[string][]int32 `json:"warmup"` // they move here when their state has caught up
	// Lag is by how many records its standby and warm-up tasks are behind together; nil: it has not reported that.
	Lag *int64 `json:"lag"`
}

// FormatTasks returns tasks in the form "0_0,0_1,1_0", as Kafka Streams names them. A run of more than two is
// written as "0_0..0_7".
func FormatTasks(tasks map[string][]int32) string {
	var names []string
	for _, id := range slices.Sorted(maps.Keys(tasks)) {
		for rest := tasks[id]; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n] == rest[n-1]+1 {
				n++
			}
			name := id + "_" + FormatIDs(rest[:1])
			if n > 2 {
				name += ".." + id + "_" + FormatIDs(rest[n-1:n])
			} else {
				n = 1
			}
			names, rest = append(names, name), rest[n:]
		}
	}
	return strings.Join(names, ",")
}

type describedStreamsGroup = kmsg.StreamsGroupDescribeResponseGroup

// askStreamsGroups describes groups at their coordinators. After an error, it also returns the answers of the other coordinators.
func (c *Client) askStreamsGroups(ctx context.Context, names ...string) (groups []describedStreamsGroup, coordinators map[string]int32, err error) {
	byBroker, coordinators := map[int32][]string{}, map[string]int32{}
	for name, found := range c.admin.FindGroupCoordinators(ctx, names...) {
		if found.Err != nil {
			err = found.Err
			continue
		}
		byBroker[found.NodeID], coordinators[name] = append(byBroker[found.NodeID], name), found.NodeID
	}
	for broker, names := range byBroker {
		request := kmsg.NewPtrStreamsGroupDescribeRequest()
		request.Groups = names
		if response, failure := requestTo[*kmsg.StreamsGroupDescribeResponse](ctx, c, broker, request); failure != nil {
			err = failure
		} else {
			groups = append(groups, response.Groups...)
		}
	}
	return groups, coordinators, err
}

// describeStreamsGroup sets the state, coordinator and members of a group of the type [StreamsGroup].
func (c *Client) describeStreamsGroup(ctx context.Context, out *GroupDescription) error {
	doing := "describe group " + out.Group
	groups, coordinators, err := c.askStreamsGroups(ctx, out.Group)
	if err == nil && len(groups) != 1 {
		err = kerr.GroupIDNotFound
	}
	if err != nil {
		return WrapError(doing, err)
	}
	g := &groups[0]
	out.State, out.Coordinator, out.Members = g.State, coordinators[out.Group], c.streamsMembers(ctx, g)
	if g.AssignorName != nil {
		out.Assignor = *g.AssignorName
	}
	if g.State == "NotReady" && g.Topology != nil {
		out.Problem = c.whyNotReady(ctx, g.Topology)
	}
	return wrapCode(doing, g.ErrorCode, g.ErrorMessage)
}

// whyNotReady names the topics that keep a streams group from getting tasks. Only members get the coordinator's own reason.
func (c *Client) whyNotReady(ctx context.Context, t *kmsg.StreamsGroupDescribeResponseGroupTopology) string {
	var sources, internal []string
	for _, s := range t.Subtopologies {
		sources = append(sources, s.SourceTopics...)
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			internal = append(internal, topic.Topic)
		}
	}
	const seeLog = "The application's log has the reason."
	found, err := c.admin.ListTopics(ctx, slices.Concat(sources, internal)...)
	if err != nil {
		return seeLog
	}
	missing := func(names []string) string {
		names = slices.DeleteFunc(names, func(name string) bool { return !errors.Is(found[name].Err, kerr.UnknownTopicOrPartition) })
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	}
	if names := missing(sources); names != "" {
		return "These source topics do not exist: " + names + ". Create them."
	}
	if names := missing(internal); names != "" {
		return "These internal topics could not be created: " + names + ". The application may lack the right to create them, or the partition counts of a join may differ. " + seeLog
	}
	var counts []string
	for _, topic := range found.Sorted() {
		counts = append(counts, fmt.Sprintf("%s has %d", topic.Topic, len(topic.Partitions)))
	}
	return fmt.Sprintf("The partition counts of the group's topics do not fit together: %.1000s. %s", strings.Join(counts, ", "), seeLog)
}

// streamsMembers returns the members of a group. A member's assignment has the partitions that its active tasks read.
func (c *Client) streamsMembers(ctx context.Context, g *describedStreamsGroup) []GroupMember {
	inputs := map[string][]string{} // by subtopology
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			inputs[s.SubtopologyID] = s.SourceTopics
			for _, t := range s.RepartitionSourceTopics {
				inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
			}
		}
	}
	merged := c.mergedTopics(ctx, inputs)
	partitionsOf := func(list []kmsg.TaskIDs) kadm.TopicsSet {
		partitions := kadm.TopicsSet{}
		for _, tasks := range list {
			for _, topic := range inputs[tasks.SubtopologyID] {
				for _, p := range tasks.Partitions {
					if n := len(merged[topic].Partitions); n == 0 || int(p) < n {
						partitions.Add(topic, p)
					}
				}
			}
		}
		return partitions
	}
	members := []GroupMember{}
	for _, m := range g.Members {
		out := newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, partitionsOf(m.Assignment.ActiveTasks))
		out.Target, out.Progress = sortedPartitions(partitionsOf(m.TargetAssignment.ActiveTasks)), MemberDone
		out.Tasks = &MemberTasks{Process: m.ProcessID, Active: bySubtopology(m.Assignment.ActiveTasks), Standby: bySubtopology(m.Assignment.StandbyTasks), Warmup: bySubtopology(m.Assignment.WarmupTasks)}
		out.Tasks.setLag(m.TaskOffsets, m.TaskEndOffsets)
		switch {
		case m.MemberEpoch < 0:
			out.Progress = MemberAway
		case m.MemberEpoch < g.AssignmentEpoch:
			out.Progress = MemberHoldsUp
		case !maps.EqualFunc(out.Assignment, out.Target, slices.Equal):
			out.Progress = MemberWaits
		case len(out.Tasks.Warmup) > 0:
			out.Progress = MemberWarmsUp
		}
		members = append(members, out)
	}
	return members
}

// mergedTopics describes the topics that a subtopology reads together with others, as far as it can. Such a topic
// may have fewer partitions than the subtopology has tasks.
func (c *Client) mergedTopics(ctx context.Context, inputs map[string][]string) kadm.TopicDetails {
	var names []string
	for _, topics := range inputs {
		if len(topics) > 1 {
			names = append(names, topics...)
		}
	}
	if names == nil {
		return nil
	}
	found, _ := c.admin.ListTopics(ctx, slices.Compact(slices.Sorted(slices.Values(names)))...)
	return found
}

func bySubtopology(list []kmsg.TaskIDs) map[string][]int32 {
	out := map[string][]int32{}
	for _, tasks := range list {
		if len(tasks.Partitions) > 0 {
			out[tasks.SubtopologyID] = slices.Sorted(slices.Values(tasks.Partitions))
		}
	}
	return out
}

// setLag adds up the lags of the standby and warm-up tasks. A client reports the highest number for an offset that it does not know.
func (t *MemberTasks) setLag(offsets, ends []kmsg.TaskOffset) {
	type task struct {
		subtopology string
		partition   int32
	}
	endOf := map[task]int64{}
	for _, o := range ends {
		endOf[task{o.SubtopologyID, o.Partition}] = o.Offset
	}
	for _, o := range offsets {
		end, hasEnd := endOf[task{o.SubtopologyID, o.Partition}]
		_, isStandby := slices.BinarySearch(t.Standby[o.SubtopologyID], o.Partition)
		_, isWarmup := slices.BinarySearch(t.Warmup[o.SubtopologyID], o.Partition)
		if hasEnd && (isStandby || isWarmup) && max(end, o.Offset) != math.MaxInt64 {
			if t.Lag == nil {
				t.Lag = new(int64)
			}
			*t.Lag += max(end-max(o.Offset, 0), 0)
		}
	}
}

// kickStreamsMembers leaves the group in the name of each member. LeaveGroup does not know such members.
func (c *Client) kickStreamsMembers(ctx context.Context, group string, members []GroupMember) error {
	coordinator := c.admin.FindGroupCoordinators(ctx, group)[group] // kgo does not route this request
	if coordinator.Err != nil {
		return WrapError("remove members from group "+group, coordinator.Err)
	}
	broker := c.kafka.Broker(int(coordinator.NodeID))
	var errs []error
	for _, m := range members {
		doing, request := "remove member "+m.Member, kmsg.NewPtrStreamsGroupHeartbeatRequest()
		request.Group, request.MemberID, request.MemberEpoch = group, m.Member, -1
		response, err := request.RequestWith(ctx, broker)
		if err == nil && response.ErrorCode == kerr.CoordinatorLoadInProgress.Code { // the member has a newer connection
			response, err = request.RequestWith(ctx, broker)
		}
		if err != nil {
			return WrapError(doing, err)
		}
		if response.ErrorCode != kerr.UnknownMemberID.Code {
			errs = append(errs, wrapCode(doing, response.ErrorCode, response.ErrorMessage))
		}
	}
	return errors.Join(errs...)
}
