package groups

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// OffsetChange is a partition whose committed offset is reset.
type OffsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed *int64 `json:"committed"` // before the reset; nil: nothing
	New       int64  `json:"new"`
	// Outside is the offset that was asked for, if the partition's log does not have it. New is
	// then the start or the end of the log, whichever is nearer. Outside is only set if the new
	// offsets come from the fields FromGroup or Offsets of the [OffsetReset].
	Outside *int64 `json:"outside,omitempty"`
}

// OffsetReset says which committed offsets of a group are reset, and to what. Exactly one of To,
// Shift, FromGroup and Offsets is set.
type OffsetReset struct {
	To        *operate.Position
	Shift     int64                    // the number of records to move forward, or back if it is negative
	FromGroup string                   // takes the committed offsets of this group
	Offsets   operate.PartitionOffsets // the new offsets themselves
	// Topics are the topics to reset; nil: all topics that have an offset in FromGroup or Offsets.
	// With To or Shift, nil stands for all topics for which the group itself has committed offsets.
	Topics     []string
	Partitions []int32 // of the topics; nil: all
}

// ResetPlan is the effect of an [OffsetReset].
type ResetPlan struct {
	Changes []OffsetChange
	// Unchanged has the chosen partitions for which Shift or FromGroup gives no offset.
	Unchanged []operate.TopicPartition
}

// DescribeUnchanged returns a sentence, without its full stop, that names the partitions in Unchanged. It returns
// "" if there are none.
func (p ResetPlan) DescribeUnchanged() string {
	n := len(p.Unchanged)
	if n == 0 {
		return ""
	}
	names := make([]string, n)
	for i, at := range p.Unchanged {
		names[i] = at.String()
	}
	return fmt.Sprintf("%s %s, since there is no committed offset to start from: %s",
		plural.Count(n, "partition"), plural.Pick(n, "is left as it is", "are left as they are"), strings.Join(names, ", "))
}

// PlanOffsetReset returns how a group's committed offsets change with a reset. An offset outside a
// partition's log is replaced by the start or the end of the log, whichever is nearer.
// PlanOffsetReset changes nothing: [ResetOffsets] carries out the reset.
func PlanOffsetReset(ctx context.Context, c *operate.Client, group string, r OffsetReset) (ResetPlan, error) {
	if err := c.CheckPartitions(ctx, r.Topics, r.Partitions); err != nil {
		return ResetPlan{}, err
	}
	committed, err := committedOffsets(ctx, c, group)
	if err != nil {
		return ResetPlan{}, err
	}
	offsets, err := findNewOffsets(ctx, c, group, r, committed)
	if err != nil {
		return ResetPlan{}, err
	}
	changes := newOffsetChanges(offsets.fitted, committed, r.Partitions)
	for i := range changes {
		o := &changes[i]
		if asked, ok := offsets.asked[o.Topic][o.Partition]; ok && asked != o.New {
			o.Outside = &asked
		}
	}
	return ResetPlan{changes, offsets.unchanged}, nil
}

// resetTargets are the offsets of a reset.
type resetTargets struct {
	fitted operate.PartitionOffsets // none is outside a partition's log
	asked  operate.PartitionOffsets // those from the fields FromGroup or Offsets of the reset, before they were fitted

	unchanged []operate.TopicPartition // as in ResetPlan
}

// committedOffsets returns the committed offsets of a group, or the start offsets of a share group. A
// group that does not exist has none.
func committedOffsets(ctx context.Context, c *operate.Client, group string) (kadm.OffsetResponses, error) {
	committed, err := c.Admin.FetchOffsets(ctx, group)
	if len(committed) == 0 && IsShareGroup(ctx, c, group) {
		return startOffsets(ctx, c, group)
	}
	return committed, operate.WrapError("look up the offsets of group "+group, err)
}

// inVisibleTopics qualifies that a group has no offsets. Brokers leave out those of other topics without an error.
const inVisibleTopics = " in the topics that this user may describe"

// findNewOffsets returns the new offsets. The parameter committed has the offsets that the group
// has committed so far.
func findNewOffsets(ctx context.Context, c *operate.Client, group string, r OffsetReset, committed kadm.OffsetResponses) (out resetTargets, err error) {
	wanted := r.Offsets
	switch {
	case r.To != nil:
		topics := r.Topics
		if topics == nil {
			if topics = slices.Sorted(maps.Keys(committed)); len(topics) == 0 {
				return out, operate.Refuse("group %s has no committed offsets%s: name the topics", group, access.IfRestricted(ctx, c, inVisibleTopics))
			}
		}
		chosen, err := c.ChoosePartitions(ctx, topics, operate.AmongPartitions(r.Partitions))
		if err != nil {
			return out, err
		}
		out.fitted, err = c.FindChosenOffsets(ctx, *r.To, chosen)
		return out, err
	case r.FromGroup != "":
		source, err := committedOffsets(ctx, c, r.FromGroup)
		if err != nil {
			return out, err
		}
		if wanted = shiftOffsets(source, 0); len(wanted) == 0 {
			return out, operate.Refuse("group %s has no committed offsets%s", r.FromGroup, access.IfRestricted(ctx, c, inVisibleTopics))
		}
	case r.Shift != 0:
		if wanted = shiftOffsets(committed, r.Shift); len(wanted) == 0 {
			return out, operate.Refuse("group %s has no committed offsets to move%s", group, access.IfRestricted(ctx, c, inVisibleTopics))
		}
	}
	if r.Topics != nil {
		wanted = maps.Clone(wanted)
		maps.DeleteFunc(wanted, func(topic string, _ map[int32]int64) bool { return !slices.Contains(r.Topics, topic) })
		for _, topic := range r.Topics {
			if wanted[topic] == nil {
				return out, operate.Refuse("there are no offsets for topic %s", topic)
			}
		}
	}
	if r.Shift == 0 {
		out.asked = wanted
	}
	for _, topic := range r.Topics {
		for _, p := range r.Partitions {
			if _, ok := wanted[topic][p]; !ok && r.Shift != 0 {
				return out, operate.Refuse("group %s has no committed offset to move in %s. Leave that partition out, or reset it to a place", group, operate.TopicPartition{Topic: topic, Partition: p})
			}
		}
	}
	chosen, others, err := chooseWanted(ctx, c, wanted, r.Partitions)
	if err != nil {
		return out, err
	}
	if r.Offsets == nil { // a list of offsets chooses its partitions itself
		out.unchanged = others
	}
	out.fitted, err = fitOffsets(ctx, c, wanted, chosen)
	return out, err
}

// shiftOffsets returns committed offsets with a number added to each.
func shiftOffsets(committed kadm.OffsetResponses, by int64) operate.PartitionOffsets {
	out := operate.PartitionOffsets{}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err != nil || o.At < 0 {
			return
		}
		if out[o.Topic] == nil {
			out[o.Topic] = map[int32]int64{}
		}
		out[o.Topic][o.Partition] = addWithoutOverflow(o.At, by)
	})
	return out
}

// addWithoutOverflow returns a+b. It returns 0 if the sum is negative, and math.MaxInt64 if the sum
// is higher than that. The parameter a is not negative.
func addWithoutOverflow(a, b int64) int64 {
	if b > math.MaxInt64-a {
		return math.MaxInt64
	}
	return max(a+b, 0)
}

// chooseWanted returns the partitions that have a wanted offset, and the others of their topics. It is an
// error if a partition does not exist. If numbers is not empty, the results have only those partitions.
func chooseWanted(ctx context.Context, c *operate.Client, wanted operate.PartitionOffsets, numbers []int32) (chosen kadm.TopicsSet, others []operate.TopicPartition, err error) {
	topics := slices.Sorted(maps.Keys(wanted))
	for _, topic := range topics {
		if err := c.CheckPartitions(ctx, []string{topic}, slices.Sorted(maps.Keys(wanted[topic]))); err != nil {
			return nil, nil, err
		}
	}
	chosen, err = c.ChoosePartitions(ctx, topics, func(at operate.TopicPartition) bool {
		if !operate.AmongPartitions(numbers)(at) {
			return false
		}
		_, isWanted := wanted[at.Topic][at.Partition]
		if !isWanted {
			others = append(others, at)
		}
		return isWanted
	})
	return chosen, others, err
}

// fitOffsets returns the wanted offsets of the chosen partitions. It replaces one that is outside a partition's
// log by the start or the end of the log, whichever is nearer.
func fitOffsets(ctx context.Context, c *operate.Client, wanted operate.PartitionOffsets, chosen kadm.TopicsSet) (operate.PartitionOffsets, error) {
	start, err := c.ListChosenOffsets(ctx, operate.TimestampOfStart, chosen)
	if err != nil {
		return nil, err
	}
	out, err := c.ListChosenOffsets(ctx, operate.TimestampOfEnd, chosen)
	for topic, ends := range out {
		for p, end := range ends {
			ends[p] = min(max(wanted[topic][p], start[topic][p]), end)
		}
	}
	return out, err
}

// newOffsetChanges returns the changes from the committed offsets to the new ones, sorted by topic
// and partition. If the parameter partitions is empty, it returns the changes of all partitions.
func newOffsetChanges(offsets operate.PartitionOffsets, committed kadm.OffsetResponses, partitions []int32) []OffsetChange {
	out := []OffsetChange{}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		for _, p := range slices.Sorted(maps.Keys(offsets[topic])) {
			if len(partitions) > 0 && !slices.Contains(partitions, p) {
				continue
			}
			change := OffsetChange{Topic: topic, Partition: p, New: offsets[topic][p]}
			if o, ok := committed.Lookup(topic, p); ok && o.Err == nil && o.At >= 0 {
				change.Committed = &o.At
			}
			out = append(out, change)
		}
	}
	return out
}

// ResetOffsets commits the new offsets of a plan. It is an error if the group has members. Members
// may still join after ResetOffsets has checked this. Then the group coordinator refuses the new
// offsets. For a share group that exists, it calls [ResetShareOffsets].
func ResetOffsets(ctx context.Context, c *operate.Client, group string, changes []OffsetChange) error {
	isShare, err := checkReset(ctx, c, group)
	switch {
	case err != nil:
		return err
	case isShare:
		return ResetShareOffsets(ctx, c, group, changes)
	}
	return commitOffsets(ctx, c, group, changes)
}

// CheckReset returns the error with which [ResetOffsets] would refuse a group now, or nil.
func CheckReset(ctx context.Context, c *operate.Client, group string) error {
	_, err := checkReset(ctx, c, group)
	return err
}

func checkReset(ctx context.Context, c *operate.Client, group string) (isShare bool, _ error) {
	groups, err := ListWithoutCounts(ctx, c)
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Group == group })
	if i < 0 {
		return false, err
	}
	d, err := DescribeMembers(ctx, c, groups[i])
	isShare = groups[i].Type == ShareGroup
	switch {
	case err != nil || len(d.Members) == 0:
		return isShare, err
	case isShare:
		return true, operate.Refuse("set the start offsets of group %s: %w", group, errNonEmptyGroup)
	}
	return false, operate.Refuse("group %s has members (%d), and can be reset only without any. %s", group, len(d.Members), howToEmptyGroup(group))
}

func commitOffsets(ctx context.Context, c *operate.Client, group string, changes []OffsetChange) error {
	offsets := kadm.Offsets{}
	for _, o := range changes {
		offsets.AddOffset(o.Topic, o.Partition, o.New, -1)
	}
	doing := "commit the offsets of group " + group
	answers, err := c.Admin.CommitOffsets(ctx, group, offsets)
	if err != nil {
		return operate.WrapError(doing, err)
	}
	return operate.WrapError(doing, answers.Error())
}
