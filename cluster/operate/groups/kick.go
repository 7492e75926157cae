package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// FindMembers returns the members of a group that have the given member ids or instance ids, or all
// members if there are no names. It is an error if the group has no such member.
func FindMembers(ctx context.Context, c *operate.Client, group string, names ...string) ([]GroupMember, error) {
	groups, err := ListWithoutCounts(ctx, c)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Group == group })
	if i < 0 {
		return nil, refuseUnlistedGroup(ctx, c, group)
	}
	d, err := DescribeMembers(ctx, c, groups[i])
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !slices.ContainsFunc(d.Members, func(m GroupMember) bool { return m.hasName(name) }) {
			return nil, operate.Refuse("group %s has no member %s; 'kraftgo group describe' shows its members", group, name)
		}
	}
	return slices.DeleteFunc(d.Members, func(m GroupMember) bool { return len(names) > 0 && !slices.ContainsFunc(names, m.hasName) }), nil
}

// MembersWarning returns the warning for the preview of a change of offsets that members would block.
func MembersWarning(group string, members int) string {
	return fmt.Sprintf("the group has %s, and can be reset only without any. %s", plural.Count(members, "member"), howToEmptyGroup(group))
}

// howToEmptyGroup returns the advice for a change that needs a group without members. A kick alone
// does not help against a restart loop, and a stop alone leaves the sessions of crashed consumers.
func howToEmptyGroup(group string) string {
	return "Stop its consumers, and whatever restarts them. One that has crashed stays a member until its session expires, or until 'kraftgo group kick " + escape.Argument(group, "--all") + "'"
}

func (m GroupMember) hasName(name string) bool {
	return name != "" && (m.Member == name || m.Instance == name)
}

// Kick removes members from a group, so that others get their partitions at once. A member that is
// alive joins again. One that has left meanwhile is no error.
func Kick(ctx context.Context, c *operate.Client, group string, members []GroupMember) error {
	if len(members) == 0 {
		return nil
	}
	if members[0].Tasks != nil {
		return kickStreamsMembers(ctx, c, group, members)
	}
	if IsShareGroup(ctx, c, group) {
		return kickShareMembers(ctx, c, group, members)
	}
	request := kmsg.NewPtrLeaveGroupRequest()
	request.Group = group
	for _, m := range members {
		entry := kmsg.NewLeaveGroupRequestMember()
		entry.MemberID, entry.Reason = m.Member, new("removed by an operator")
		if m.Instance != "" {
			entry.InstanceID = &m.Instance
		}
		request.Members = append(request.Members, entry)
	}
	doing := "remove members from group " + group
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	errs := []error{operate.WrapCode(doing, response.ErrorCode, nil)}
	for _, m := range response.Members {
		if m.ErrorCode != kerr.UnknownMemberID.Code {
			errs = append(errs, operate.WrapCode("remove member "+m.MemberID, m.ErrorCode, nil))
		}
	}
	return errors.Join(errs...)
}
