package groups

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file says which changes the members of a group block, so that a preview and its change give the same reason.

var (
	errNonEmptyGroup  = &operate.CodeWithText{Code: kerr.NonEmptyGroup, Text: "it has members; stop them first, or remove them with 'kraftgo group kick'"}
	errSubscribed     = &operate.CodeWithText{Code: kerr.GroupSubscribedToTopic, Text: "members of the group subscribe to the topic; stop them first"}
	errOffsetsAreUsed = &operate.CodeWithText{Code: kerr.NonEmptyGroup, Text: "the group has members; stop them first"}
)

// CheckDeletion returns the error with which [Delete] would refuse the group, or nil.
func (d GroupDescription) CheckDeletion() error {
	if len(d.Members) > 0 {
		return operate.Refuse("delete group %s: %w", d.Group, errNonEmptyGroup)
	}
	return nil
}

// CheckOffsetDeletion returns the error with which [DeleteOffsets] would refuse a topic, or nil.
// During a rebalance it may miss a member that subscribes to the topic, and has no partition yet.
func (d GroupDescription) CheckOffsetDeletion(topic string) error {
	switch {
	case d.Type == ShareGroup && len(d.Members) > 0:
		return operate.Refuse("%s: %w", deletingOffsets(d.Group, topic), errOffsetsAreUsed)
	case slices.ContainsFunc(d.Members, func(m GroupMember) bool { return len(m.Assignment[topic]) > 0 }):
		return operate.Refuse("%s: %w", deletingOffsets(d.Group, topic), errSubscribed)
	}
	return nil
}

func deletingOffsets(group, topic string) string {
	return "delete the offsets of group " + group + " in topic " + topic
}

// CheckMembers returns the error with which [SkipRecord] would refuse the plan because of its Members, or nil.
func (s Skip) CheckMembers() error {
	if s.Queue == nil && s.Members > 0 {
		return s.refuseMembers()
	}
	return nil
}

func (s Skip) refuseMembers() error {
	return operate.Refuse("group %s is in use, and %w. %s", escape.Name(s.Group), ErrGroupHasMembers, howToEmptyGroup(s.Group))
}
