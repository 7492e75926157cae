package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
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

// List returns all groups, sorted by name. If a broker does not answer, it returns those of the others with the error.
func List(ctx context.Context, c *operate.Client) ([]Group, error) {
	groups, listErr := ListWithoutCounts(ctx, c)
	counts, err := CountMembers(ctx, c, groups...)
	if err != nil {
		return nil, cmp.Or(listErr, err)
	}
	for i := range groups {
		groups[i].Members = counts[groups[i].Group]
	}
	return groups, listErr
}

// ListWithoutCounts is [List] without the number of members.
func ListWithoutCounts(ctx context.Context, c *operate.Client) ([]Group, error) {
	return ListReaders(ctx, c, "")
}

// ListReaders is ListWithoutCounts, but brokers may leave out the groups without an offset in a topic, unless that is "".
func ListReaders(ctx context.Context, c *operate.Client, topic string) (_ []Group, failure error) {
	request := kmsg.NewPtrListGroupsRequest()
	if topic != "" {
		admincall.WithOffsetsIn.Set(&request.UnknownTags, topic)
	}
	out := []Group{}
	for _, shard := range c.Kafka.RequestSharded(ctx, request) {
		response, _ := shard.Resp.(*kmsg.ListGroupsResponse)
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			failure = cmp.Or(failure, operate.WrapError("list groups", err))
			continue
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
	return out, failure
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

// GroupPartition is a partition for which the group has committed an offset, that is assigned to
// a member, or that has records and is in a topic in which the group has other offsets. In a share group,
// Committed is the start offset, below which all records are finished, and Lag counts the records that
// are not finished.
type GroupPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"` // nil: nothing
	End       *int64 `json:"end"`       // nil: the broker did not report it
	Lag       *int64 `json:"lag"`       // nil: Committed or End is nil
	// BehindMillis is the age of the first record that the group has not read. It is 0 if there is
	// no such record, and nil if the age is not known. Only [AddBehindMillis] sets it.
	BehindMillis *int64 `json:"behindMillis,omitempty"`
	Owner        string `json:"owner,omitempty"` // the member that the partition is assigned to
	// Uncommitted is the number of records in the partition if Committed is nil, and otherwise 0.
	// The lag is at most that, depending on where the group's consumers have begun.
	Uncommitted int64 `json:"uncommitted,omitempty"`
	// Deleted is the part of Lag that is below the start of the log. A share group counts that as lost instead.
	Deleted int64 `json:"deleted,omitempty"`
	// Failure says why the lag or its age is missing, if a request has failed for another reason than permissions.
	Failure string `json:"failure,omitempty"`
	// Share and Problem are set only in a share group of kraftgo. BehindMillis is then set too if
	// a record is not finished.
	Share   *ShareRecords `json:"share,omitempty"`
	Problem string        `json:"problem,omitempty"` // why records cannot be finished, with the next step
	// WithheldBy is the principal that last changed the share group's settings for dead letters, if
	// the letters lack their content because it may not read this topic.
	WithheldBy string `json:"withheldBy,omitempty"`
	// Holders has the members of a share group with the oldest records in flight; nil: there are none.
	Holders *[]share.Holding `json:"holders,omitempty"`

	hasRecentLoss  bool
	hasLetterTopic bool
	isDeleted      bool // the partition does not exist any more, and so has no lag
	isInferred     bool // it is listed only for the offsets in other partitions of its topic
}

// DescribeMany describes groups, in the order of names. It is an error if one does not exist.
func DescribeMany(ctx context.Context, c *operate.Client, names ...string) ([]GroupDescription, error) {
	groups, err := ListWithoutCounts(ctx, c)
	chosen := make([]Group, 0, len(names))
	for _, name := range names {
		i, found := slices.BinarySearchFunc(groups, name, func(g Group, name string) int { return strings.Compare(g.Group, name) })
		if !found && err != nil { // it may be at a broker that has not answered
			return nil, err
		}
		if !found {
			return nil, refuseUnlistedGroup(ctx, c, name)
		}
		chosen = append(chosen, groups[i])
	}
	return describeGroups(ctx, c, chosen, false)
}

// refuseUnlistedGroup returns the Error for a group that the brokers do not list. The group does
// not exist, or this client may not describe it.
func refuseUnlistedGroup(ctx context.Context, c *operate.Client, name string) error {
	// Any broker checks the right, also one that is not the coordinator. A search for the
	// coordinator would create the topic of the offsets in a cluster that has none.
	if brokers, err := c.AliveBrokers(ctx); err == nil && len(brokers) > 0 {
		request := kmsg.NewPtrDescribeGroupsRequest()
		request.Groups = []string{name}
		response, err := request.RequestWith(ctx, c.Kafka.Broker(int(brokers[0])))
		if err == nil && len(response.Groups) == 1 && response.Groups[0].ErrorCode == kerr.GroupAuthorizationFailed.Code {
			return operate.WrapError("describe group "+name, kerr.GroupAuthorizationFailed)
		}
	}
	return operate.Refuse("group %s does not exist", name)
}

// Exists reports whether the brokers list a group. If not, nearest is the group that was probably
// meant, or "".
func Exists(ctx context.Context, c *operate.Client, name string) (exists bool, nearest string, err error) {
	groups, err := ListWithoutCounts(ctx, c)
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Group
	}
	if err != nil || slices.Contains(names, name) {
		return err == nil, "", err
	}
	return false, config.NearestOf(names, name, min(len(name)/3, 2)), nil
}

// DescribeAll describes all groups, sorted by name.
func DescribeAll(ctx context.Context, c *operate.Client) ([]GroupDescription, error) {
	groups, err := ListWithoutCounts(ctx, c)
	if err != nil {
		return nil, err
	}
	return describeGroups(ctx, c, groups, true)
}

// describeGroups fails if one of the groups cannot be described. With skipsDeleted, it leaves out those that
// do not exist any more.
func describeGroups(ctx context.Context, c *operate.Client, groups []Group, skipsDeleted bool) ([]GroupDescription, error) {
	out := []GroupDescription{}
	for _, g := range Read(ctx, c, groups, func(Group) bool { return true }) {
		// A group that has changed its type is missing too, but still has its offsets.
		if skipsDeleted && g.isMissing() && len(g.Offsets) == 0 {
			continue
		}
		if err := cmp.Or(g.err, g.OffsetsErr); err != nil {
			return nil, err
		}
		addProblem(ctx, c, &g.describedGroup)
		out = append(out, g.GroupDescription)
	}
	return out, nil
}

// Describe describes a group whose name and type are known. Unlike [DescribeMany], it does
// not need an answer from every broker.
func Describe(ctx context.Context, c *operate.Client, g Group) (GroupDescription, error) {
	described, err := describeGroups(ctx, c, []Group{g}, false)
	if err != nil {
		return newDescribedGroup(g).GroupDescription, err
	}
	return described[0], nil
}

// Delete deletes groups with their offsets. It returns for each name why the group was not
// deleted, or nil if it was.
func Delete(ctx context.Context, c *operate.Client, names ...string) (map[string]error, error) {
	answers, err := c.Admin.DeleteGroups(ctx, names...)
	if err != nil && len(answers) == 0 {
		return nil, operate.WrapError("delete groups", err)
	}
	out := map[string]error{}
	for _, name := range names {
		answer, ok := answers[name]
		doing := "delete group " + name
		switch {
		case !ok:
			out[name] = operate.Refuse("%s: its coordinator did not answer", doing)
		case errors.Is(answer.Err, kerr.GroupIDNotFound):
			out[name] = operate.Refuse("%s: %w", doing, &operate.CodeWithText{Code: kerr.GroupIDNotFound, Text: "it does not exist"})
		case errors.Is(answer.Err, kerr.NonEmptyGroup):
			out[name] = operate.Refuse("%s: %w", doing, errNonEmptyGroup)
		default:
			out[name] = operate.WrapError(doing, answer.Err)
		}
	}
	return out, nil
}
