package operate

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

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/share"
)

// GroupType says which of Kafka's group protocols the members of a group use to share their work.
type GroupType string

// The types of groups.
const (
	ClassicGroup  GroupType = "classic"
	ConsumerGroup GroupType = "consumer" // KIP-848
	ShareGroup    GroupType = "share"
	StreamsGroup  GroupType = "streams" // KIP-1071
)

// Group is an entry in the list of groups.
type Group struct {
	Group    string    `json:"group"`
	Type     GroupType `json:"type"`
	State    string    `json:"state"`
	Protocol string    `json:"protocol"` // what the members are: "consumer" for consumers, "connect" for Kafka Connect
	Members  int       `json:"members"`
}

// Groups returns all groups, sorted by name.
func (c *Client) Groups(ctx context.Context) ([]Group, error) {
	groups, err := c.listGroups(ctx)
	if err != nil {
		return nil, err
	}
	return groups, c.countMembers(ctx, groups)
}

// listGroups is Groups without the number of members.
func (c *Client) listGroups(ctx context.Context) ([]Group, error) {
	out := []Group{}
	for _, shard := range c.kafka.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		if shard.Err != nil {
			return nil, WrapError("list groups", shard.Err)
		}
		response := shard.Resp.(*kmsg.ListGroupsResponse)
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return nil, WrapError("list groups", err)
		}
		for _, g := range response.Groups {
			groupType := GroupType(strings.ToLower(g.GroupType))
			if groupType == "" {
				groupType = ClassicGroup // an older broker reports no type, and has only classic groups
			}
			out = append(out, Group{Group: g.Group, Type: groupType, State: g.GroupState, Protocol: g.ProtocolType})
		}
	}
	slices.SortFunc(out, func(a, b Group) int { return strings.Compare(a.Group, b.Group) })
	return out, nil
}

// maxGroupsPerRequest is how many groups one request describes. It is bounded because the response
// has all members of these groups with their assignments.
const maxGroupsPerRequest = 1000

// countMembers sets Members of some groups. It sends no requests about empty groups.
func (c *Client) countMembers(ctx context.Context, groups []Group) error {
	byType := map[GroupType][]*Group{}
	for i := range groups {
		if state := strings.ToLower(groups[i].State); state != "empty" && state != "dead" {
			byType[groups[i].Type] = append(byType[groups[i].Type], &groups[i])
		}
	}
	for _, groupType := range slices.Sorted(maps.Keys(byType)) {
		for batch := range slices.Chunk(byType[groupType], maxGroupsPerRequest) {
			names := make([]string, len(batch))
			for i, g := range batch {
				names[i] = g.Group
			}
			counts, err := c.memberCounts(ctx, groupType, names)
			if err != nil {
				return err
			}
			for _, g := range batch {
				g.Members = counts[g.Group]
			}
		}
	}
	return nil
}

// memberCounts returns the number of members of some groups, by name. All must have the given type.
// A group that was deleted meanwhile has none.
func (c *Client) memberCounts(ctx context.Context, groupType GroupType, names []string) (map[string]int, error) {
	out := map[string]int{}
	var first error
	count := func(group string, members int, err error, message string) {
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			first = cmp.Or(first, WrapAnswer("describe group "+group, err, message))
		}
		out[group] = members
	}
	var err error
	switch groupType {
	case ClassicGroup:
		var answers kadm.DescribedGroups
		answers, err = c.admin.DescribeGroups(ctx, names...)
		for _, g := range answers {
			count(g.Group, len(g.Members), g.Err, g.ErrMessage)
		}
	case ConsumerGroup:
		var answers kadm.DescribedConsumerGroups
		answers, err = c.admin.DescribeConsumerGroups(ctx, names...)
		for name, g := range answers {
			count(name, len(g.Members), g.Err, "")
		}
	case ShareGroup:
		var answers kadm.DescribedShareGroups
		answers, err = c.admin.DescribeShareGroups(ctx, names...)
		for name, g := range answers {
			count(name, len(g.Members), g.Err, "")
		}
	case StreamsGroup:
		var answers []describedStreamsGroup
		answers, _, err = c.askStreamsGroups(ctx, names...)
		for _, g := range answers {
			if g.ErrorCode != kerr.TopicAuthorizationFailed.Code { // the group is listed without the right on its topics
				count(g.Group, len(g.Members), kerr.ErrorForCode(g.ErrorCode), "")
			}
		}
	}
	return out, cmp.Or(first, WrapError("describe groups", err))
}

// GroupDescription is a group with its members and its committed offsets.
type GroupDescription struct {
	Group       string           `json:"group"`
	Type        GroupType        `json:"type"`
	State       string           `json:"state"`
	Assignor    string           `json:"assignor"`
	Coordinator int32            `json:"coordinator"`
	Members     []GroupMember    `json:"members"`
	Offsets     []GroupPartition `json:"offsets"` // sorted by topic and partition
	// Problem says why a streams group gets no tasks, with the next step.
	Problem string `json:"problem,omitempty"`
}

// GroupMember is a member with the partitions that are assigned to it.
type GroupMember struct {
	Member     string             `json:"member"`
	Instance   string             `json:"instance,omitempty"` // group.instance.id of a static member
	Client     string             `json:"client"`
	Host       string             `json:"host"`
	Assignment map[string][]int32 `json:"assignment"`
	// The rest is set only in groups of the types [ConsumerGroup] and [StreamsGroup].
	Target   map[string][]int32 `json:"target,omitempty"`   // what it has when the rebalance is over
	Protocol GroupType          `json:"protocol,omitempty"` // classic while the group is being migrated
	Progress MemberProgress     `json:"progress,omitempty"`
	Tasks    *MemberTasks       `json:"tasks,omitempty"` // only in a streams group
}

// MemberProgress says how far a member is on the way to its target.
type MemberProgress string

// The values of MemberProgress.
const (
	MemberDone    MemberProgress = "done"
	MemberHoldsUp MemberProgress = "holds-up" // it has not asked since the target changed, or has not given up partitions
	MemberWaits   MemberProgress = "waits"    // for partitions of others
	MemberWarmsUp MemberProgress = "warms-up" // it copies the state of tasks, which move to it afterwards
	MemberAway    MemberProgress = "away"     // a static member has stopped, and keeps its partitions until its session ends
)

func newConsumerMember(m kadm.ConsumerGroupMember, targetEpoch int32) GroupMember {
	out := newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, m.Assignment)
	out.Target, out.Protocol, out.Progress = sortedPartitions(m.TargetAssignment), ConsumerGroup, MemberDone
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

func sortedPartitions(set kadm.TopicsSet) map[string][]int32 {
	out := map[string][]int32{}
	for topic, partitions := range set {
		out[topic] = slices.Sorted(maps.Keys(partitions))
	}
	return out
}

// GroupPartition is a partition for which the group has committed an offset, or that is assigned to
// a member. In a share group, Committed is the start offset, below which all records are finished,
// and Lag counts the records that are not finished.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"` // nil: nothing
	End       *int64 `json:"end"`       // nil: the broker did not report it
	Lag       *int64 `json:"lag"`       // nil: Committed or End is nil
	// BehindMillis is the age of the first record that the group has not read. It is 0 if there is
	// no such record, and nil if the age is not known. Only [Client.AddBehindMillis] sets it.
	BehindMillis *int64 `json:"behindMillis,omitempty"`
	Owner        string `json:"owner,omitempty"` // the member that the partition is assigned to
	// Uncommitted is the number of records in the partition if Committed is nil, and otherwise 0.
	Uncommitted int64 `json:"uncommitted,omitempty"`
	// Share and Problem are set only in a share group of kraftgo. BehindMillis is then set too if
	// a record is not finished.
	Share   *ShareRecords `json:"share,omitempty"`
	Problem string        `json:"problem,omitempty"` // why records cannot be finished, with the next step
	// WithheldBy is the principal that last changed the share group's settings for dead letters, if
	// the letters lack their content because it may not read this topic.
	WithheldBy string `json:"withheldBy,omitempty"`
	// Holders has the members of a share group with the oldest records in flight; nil: there are none.
	Holders *[]share.Holding `json:"holders,omitempty"`

	hasRecentLoss bool
}

// DescribeGroups describes groups, in the order of names. It is an error if one does not exist.
func (c *Client) DescribeGroups(ctx context.Context, names ...string) ([]GroupDescription, error) {
	groups, err := c.listGroups(ctx)
	if err != nil {
		return nil, err
	}
	chosen := make([]Group, 0, len(names))
	for _, name := range names {
		i, found := slices.BinarySearchFunc(groups, name, func(g Group, name string) int { return strings.Compare(g.Group, name) })
		if !found {
			return nil, c.refuseUnlistedGroup(ctx, name)
		}
		chosen = append(chosen, groups[i])
	}
	return c.describeGroups(ctx, chosen)
}

// refuseUnlistedGroup returns the Error for a group that the brokers do not list. The group does
// not exist, or this client may not describe it.
func (c *Client) refuseUnlistedGroup(ctx context.Context, name string) error {
	// Any broker checks the right, also one that is not the coordinator. A search for the
	// coordinator would create the topic of the offsets in a cluster that has none.
	if brokers, err := c.aliveBrokers(ctx); err == nil && len(brokers) > 0 {
		request := kmsg.NewPtrDescribeGroupsRequest()
		request.Groups = []string{name}
		response, err := request.RequestWith(ctx, c.kafka.Broker(int(brokers[0])))
		if err == nil && len(response.Groups) == 1 && response.Groups[0].ErrorCode == kerr.GroupAuthorizationFailed.Code {
			return WrapError("describe group "+name, kerr.GroupAuthorizationFailed)
		}
	}
	return refuse("group %s does not exist", name)
}

// GroupExists reports whether the brokers list a group. If not, nearest is the group that was probably
// meant, or "".
func (c *Client) GroupExists(ctx context.Context, name string) (exists bool, nearest string, err error) {
	groups, err := c.listGroups(ctx)
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Group
	}
	if err != nil || slices.Contains(names, name) {
		return err == nil, "", err
	}
	return false, config.NearestOf(names, name, min(len(name)/3, 2)), nil
}

// DescribeAllGroups describes all groups, sorted by name.
func (c *Client) DescribeAllGroups(ctx context.Context) ([]GroupDescription, error) {
	groups, err := c.listGroups(ctx)
	if err != nil {
		return nil, err
	}
	return c.describeGroups(ctx, groups)
}

func (c *Client) describeGroups(ctx context.Context, groups []Group) ([]GroupDescription, error) {
	out := []GroupDescription{}
	for _, g := range groups {
		d, err := c.DescribeGroup(ctx, g)
		if err != nil {
			return nil, err
		}
		out = append(out, d)
	}
	return out, nil
}

// DescribeGroup describes a group whose name and type are known. Unlike [Client.DescribeGroups], it does
// not need an answer from every broker.
func (c *Client) DescribeGroup(ctx context.Context, g Group) (GroupDescription, error) {
	d, err := c.DescribeMembers(ctx, g)
	if err != nil {
		return d, err
	}
	if d.Type != ShareGroup {
		err = c.addOffsets(ctx, &d)
	} else if d.Offsets, err = c.sharePartitions(ctx, d.Group); err == nil {
		err = c.addShareEnds(ctx, d.Offsets)
	}
	return d, err
}

// DescribeMembers is [Client.DescribeGroup] without the Offsets.
func (c *Client) DescribeMembers(ctx context.Context, group Group) (GroupDescription, error) {
	out := GroupDescription{Group: group.Group, Type: group.Type, State: group.State, Members: []GroupMember{}, Offsets: []GroupPartition{}}
	doing := "describe group " + group.Group
	switch group.Type {
	case ClassicGroup:
		answers, err := c.admin.DescribeGroups(ctx, group.Group)
		g := answers[group.Group]
		if err = errors.Join(err, g.Err); err != nil {
			return out, WrapAnswer(doing, err, g.ErrMessage)
		}
		out.State, out.Assignor, out.Coordinator = g.State, g.Protocol, g.Coordinator.NodeID
		for _, m := range g.Members {
			out.Members = append(out.Members, newClassicMember(m))
		}
	case ConsumerGroup:
		answers, err := c.admin.DescribeConsumerGroups(ctx, group.Group)
		g := answers[group.Group]
		if err = errors.Join(err, g.Err); err != nil {
			return out, WrapError(doing, err)
		}
		out.State, out.Assignor, out.Coordinator = g.State, g.AssignorName, g.Coordinator.NodeID
		for _, m := range g.Members {
			out.Members = append(out.Members, newConsumerMember(m, g.AssignmentEpoch))
		}
	case ShareGroup:
		answers, err := c.admin.DescribeShareGroups(ctx, group.Group)
		g := answers[group.Group]
		if err = errors.Join(err, g.Err); err != nil {
			return out, WrapError(doing, err)
		}
		out.State, out.Assignor, out.Coordinator = g.GroupState, g.Assignor, g.Coordinator.NodeID
		for _, m := range g.Members {
			out.Members = append(out.Members, newGroupMember(m.MemberID, nil, m.ClientID, m.ClientHost, m.Assignment))
		}
	case StreamsGroup:
		return out, c.describeStreamsGroup(ctx, &out)
	}
	return out, nil
}

func newClassicMember(m kadm.DescribedGroupMember) GroupMember {
	assignment := kadm.TopicsSet{}
	if assigned, ok := m.Assigned.AsConsumer(); ok {
		for _, t := range assigned.Topics {
			assignment.Add(t.Topic, t.Partitions...)
		}
	}
	return newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assignment)
}

// groupMembers returns the members of some groups, by name. Groups that cannot be described are left
// out.
func (c *Client) groupMembers(ctx context.Context, names []string) map[string][]GroupMember {
	out := map[string][]GroupMember{}
	classic, _ := c.admin.DescribeGroups(ctx, names...) // has the answers of the other coordinators after an error
	var others []string
	for name, g := range classic {
		if errors.Is(g.Err, kerr.GroupIDNotFound) || g.State == "Dead" {
			others = append(others, name)
		}
		for _, m := range g.Members {
			out[name] = append(out[name], newClassicMember(m))
		}
	}
	if len(others) > 0 {
		consumers, _ := c.admin.DescribeConsumerGroups(ctx, others...) // fails on brokers without such groups
		for name, g := range consumers {
			for _, m := range g.Members {
				out[name] = append(out[name], newGroupMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, m.Assignment))
			}
		}
		if others = slices.DeleteFunc(others, func(name string) bool { return !errors.Is(consumers[name].Err, kerr.GroupIDNotFound) }); len(others) > 0 {
			groups, _, _ := c.askStreamsGroups(ctx, others...) // fails on brokers without such groups
			for i, g := range groups {
				out[g.Group] = c.streamsMembers(ctx, &groups[i])
			}
		}
	}
	return out
}

func newGroupMember(id string, instance *string, client, host string, assignment kadm.TopicsSet) GroupMember {
	out := GroupMember{Member: id, Client: client, Host: host, Assignment: sortedPartitions(assignment)}
	if instance != nil {
		out.Instance = *instance
	}
	return out
}

// addOffsets sets a group's Offsets: the committed offsets, the ends of the partitions, and the
// lag.
func (c *Client) addOffsets(ctx context.Context, g *GroupDescription) error {
	doing := "look up the offsets of group " + g.Group
	committed, err := c.admin.FetchOffsets(ctx, g.Group)
	if err != nil {
		return WrapError(doing, err)
	}
	for _, o := range committed.Sorted() {
		if o.Err != nil {
			return WrapError(doing, o.Err)
		}
	}
	g.Offsets = groupPartitions(committed, g.Members)
	return c.addLag(ctx, g.Offsets)
}

// groupPartitions returns the partitions for which a group has committed an offset or that are
// assigned to its members, sorted by topic and partition.
func groupPartitions(committed kadm.OffsetResponses, members []GroupMember) []GroupPartition {
	byPartition := map[TopicPartition]*GroupPartition{}
	entry := func(topic string, partition int32) *GroupPartition {
		at := TopicPartition{topic, partition}
		if byPartition[at] == nil {
			byPartition[at] = &GroupPartition{Topic: topic, Partition: partition}
		}
		return byPartition[at]
	}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			entry(o.Topic, o.Partition).Committed = &o.At
		}
	})
	for _, m := range members {
		for topic, partitions := range m.Target {
			for _, p := range partitions {
				if m.Tasks != nil { // a member that has died before it got its tasks leaves them without an owner
					entry(topic, p)
				}
			}
		}
		for topic, partitions := range m.Assignment {
			for _, p := range partitions {
				entry(topic, p).Owner = m.Member
			}
		}
	}
	out := []GroupPartition{}
	for _, at := range slices.SortedFunc(maps.Keys(byPartition), TopicPartition.Compare) {
		out = append(out, *byPartition[at])
	}
	return out
}

// addEnds sets End and Lag. Both stay nil if the topic was deleted or the partition has no leader.
// Lag also stays nil if no offset is committed.
func addEnds(partitions []GroupPartition, ends kadm.ListedOffsets) {
	for i := range partitions {
		p := &partitions[i]
		end, ok := ends.Lookup(p.Topic, p.Partition)
		if !ok || end.Err != nil {
			continue
		}
		p.End = &end.Offset
		if p.Committed != nil {
			lag := max(0, end.Offset-*p.Committed)
			p.Lag = &lag
		}
	}
}

// DeleteGroups deletes groups with their offsets. It returns for each name why the group was not
// deleted, or nil if it was.
func (c *Client) DeleteGroups(ctx context.Context, names ...string) (map[string]error, error) {
	answers, err := c.admin.DeleteGroups(ctx, names...)
	if err != nil && len(answers) == 0 {
		return nil, WrapError("delete groups", err)
	}
	out := map[string]error{}
	for _, name := range names {
		answer, ok := answers[name]
		doing := "delete group " + name
		switch {
		case !ok:
			out[name] = refuse("%s: its coordinator did not answer", doing)
		case errors.Is(answer.Err, kerr.GroupIDNotFound):
			out[name] = refuse("%s: %w", doing, &codeWithText{kerr.GroupIDNotFound, "it does not exist"})
		case errors.Is(answer.Err, kerr.NonEmptyGroup):
			out[name] = refuse("%s: %w", doing, &codeWithText{kerr.NonEmptyGroup, "it has members; stop them first, or remove them with 'kraftgo group kick'"})
		default:
			out[name] = WrapError(doing, answer.Err)
		}
	}
	return out, nil
}
