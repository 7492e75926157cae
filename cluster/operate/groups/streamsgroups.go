package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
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
			name := id + "_" + operate.FormatIDs(rest[:1])
			if n > 2 {
				name += ".." + id + "_" + operate.FormatIDs(rest[n-1:n])
			} else {
				n = 1
			}
			names, rest = append(names, name), rest[n:]
		}
	}
	return strings.Join(names, ",")
}

type describedStreamsGroup = kmsg.StreamsGroupDescribeResponseGroup

// describeStreamsGroups finds the coordinators itself, since the client library does not route this request.
func describeStreamsGroups(ctx context.Context, c *operate.Client, names []string, out describedGroups) {
	byBroker := map[int32][]string{}
	found := c.Admin.FindGroupCoordinators(ctx, names...)
	for _, name := range names {
		if coordinator, ok := found[name]; ok && coordinator.Err == nil {
			byBroker[coordinator.NodeID] = append(byBroker[coordinator.NodeID], name)
		} else if ok {
			out.fail([]string{name}, coordinator.Err)
		}
	}
	var mu sync.Mutex // guards out and answers
	var answers []describedStreamsGroup
	var calls sync.WaitGroup
	for broker, names := range byBroker {
		calls.Go(func() {
			response, err := operate.RequestTo[*kmsg.StreamsGroupDescribeResponse](ctx, c, broker, &kmsg.StreamsGroupDescribeRequest{Groups: names})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.fail(names, err)
			} else {
				answers = append(answers, response.Groups...)
			}
		})
	}
	calls.Wait()
	merged := mergedTopics(ctx, c, answers)
	for i, from := range answers {
		g := out.answered(from.Group, found[from.Group].NodeID, from.ErrorCode, from.ErrorMessage)
		if g == nil {
			continue
		}
		g.State, g.Members = from.State, streamsMembers(&answers[i], merged)
		if from.AssignorName != nil {
			g.Assignor = *from.AssignorName
		}
		if from.State == "NotReady" {
			g.waitingTopology = from.Topology
		}
	}
}

// addProblem sets the Problem of a streams group that gets no tasks.
func addProblem(ctx context.Context, c *operate.Client, g *describedGroup) {
	if g.waitingTopology != nil {
		g.Problem = whyNotReady(ctx, c, g.waitingTopology)
	}
}

// whyNotReady names the topics that keep a streams group from getting tasks. Only members get the coordinator's own reason.
func whyNotReady(ctx context.Context, c *operate.Client, t *kmsg.StreamsGroupDescribeResponseGroupTopology) string {
	var sources, internal []string
	for _, s := range t.Subtopologies {
		sources = append(sources, s.SourceTopics...)
		for _, topic := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			internal = append(internal, topic.Topic)
		}
	}
	const seeLog = "The application's log has the reason."
	found, err := c.Admin.ListTopics(ctx, slices.Concat(sources, internal)...)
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
		return "These internal topics could not be created: " + names + ". The application may lack the permission to create them, or the partition counts of a join may differ. " + seeLog
	}
	var counts []string
	for _, topic := range found.Sorted() {
		counts = append(counts, fmt.Sprintf("%s has %d", topic.Topic, len(topic.Partitions)))
	}
	return fmt.Sprintf("The partition counts of the group's topics do not fit together: %.1000s. %s", strings.Join(counts, ", "), seeLog)
}

// streamsInputs returns the topics that each subtopology of a group reads.
func streamsInputs(g *describedStreamsGroup) map[string][]string {
	inputs := map[string][]string{}
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			inputs[s.SubtopologyID] = s.SourceTopics
			for _, t := range s.RepartitionSourceTopics {
				inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
			}
		}
	}
	return inputs
}

// streamsMembers returns the members of a group. A member's assignment has the partitions that its active
// tasks read. The parameter merged is the result of mergedTopics.
func streamsMembers(g *describedStreamsGroup, merged kadm.TopicDetails) []GroupMember {
	inputs := streamsInputs(g)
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
func mergedTopics(ctx context.Context, c *operate.Client, groups []describedStreamsGroup) kadm.TopicDetails {
	var names []string
	for i := range groups {
		for _, topics := range streamsInputs(&groups[i]) {
			if len(topics) > 1 {
				names = append(names, topics...)
			}
		}
	}
	found, _ := c.LookUpTopics(ctx, names) // nil after an error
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
func kickStreamsMembers(ctx context.Context, c *operate.Client, group string, members []GroupMember) error {
	coordinator := c.Admin.FindGroupCoordinators(ctx, group)[group] // kgo does not route this request
	if coordinator.Err != nil {
		return operate.WrapError("remove members from group "+group, coordinator.Err)
	}
	broker := c.Kafka.Broker(int(coordinator.NodeID))
	var errs []error
	for _, m := range members {
		doing, request := "remove member "+m.Member, kmsg.NewPtrStreamsGroupHeartbeatRequest()
		request.Group, request.MemberID, request.MemberEpoch = group, m.Member, -1
		response, err := request.RequestWith(ctx, broker)
		if err == nil && response.ErrorCode == kerr.CoordinatorLoadInProgress.Code { // the member has a newer connection
			response, err = request.RequestWith(ctx, broker)
		}
		if err != nil {
			return operate.WrapError(doing, err)
		}
		if response.ErrorCode != kerr.UnknownMemberID.Code {
			errs = append(errs, operate.WrapCode(doing, response.ErrorCode, response.ErrorMessage))
		}
	}
	return errors.Join(errs...)
}
