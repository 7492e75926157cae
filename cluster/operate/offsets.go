package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// PositionKind says what a [Position] is relative to.
type PositionKind uint8

// The kinds of positions.
const (
	AtStart PositionKind = iota
	AtEnd
	AtOffset
	AtTime
)

// Position is a place in the partitions of topics.
type Position struct {
	Kind  PositionKind
	Value int64 // AtOffset: the offset; AtTime: milliseconds since 1970
}

// PartitionOffsets are offsets by topic and partition.
type PartitionOffsets map[string]map[int32]int64

// FindOffsets returns the offset of a position in each partition of some topics. If the position is
// an offset outside a partition's log, the result is the start or the end of the log, whichever is
// nearer. If the position is a time, the result is the offset of the first record of that time or
// later, or the end of the log if there is no such record.
//
// If the offsets of some partitions cannot be looked up, FindOffsets returns an error together with
// the offsets of the other partitions.
func (c *Client) FindOffsets(ctx context.Context, p Position, topics ...string) (PartitionOffsets, error) {
	switch p.Kind {
	case AtStart:
		return newPartitionOffsets(c.admin.ListStartOffsets(ctx, topics...))
	case AtEnd:
		return c.EndOffsets(ctx, false, topics...)
	case AtTime:
		return newPartitionOffsets(c.admin.ListOffsetsAfterMilli(ctx, p.Value, topics...))
	}
	start, startErr := newPartitionOffsets(c.admin.ListStartOffsets(ctx, topics...))
	end, endErr := c.EndOffsets(ctx, false, topics...)
	return clampOffset(p.Value, start, end), cmp.Or(startErr, endErr)
}

// EndOffsets returns the ends of the partitions of some topics: the offsets up to which consumers
// can read. With committed, these are the ends for consumers that read only committed records
// (isolation.level=read_committed), which stop at the first open transaction. Errors are returned
// as by FindOffsets.
func (c *Client) EndOffsets(ctx context.Context, committed bool, topics ...string) (PartitionOffsets, error) {
	if committed {
		return newPartitionOffsets(c.admin.ListCommittedOffsets(ctx, topics...))
	}
	return newPartitionOffsets(c.admin.ListEndOffsets(ctx, topics...))
}

// newPartitionOffsets returns the offsets in a response. If the request has failed for some brokers
// or partitions, it returns an error together with the offsets of the other partitions.
func newPartitionOffsets(answer kadm.ListedOffsets, err error) (PartitionOffsets, error) {
	err = WrapError("look up offsets", err)
	out := PartitionOffsets{}
	answer.Each(func(o kadm.ListedOffset) {
		if o.Err != nil {
			err = cmp.Or(err, WrapError(fmt.Sprintf("look up offsets of %s-%d", o.Topic, o.Partition), o.Err))
			return
		}
		if out[o.Topic] == nil {
			out[o.Topic] = map[int32]int64{}
		}
		out[o.Topic][o.Partition] = o.Offset
	})
	return out, err
}

// clampOffset returns the given offset for each partition that is in start and in end, or the start
// or end of the partition's log if the offset is outside the log.
func clampOffset(offset int64, start, end PartitionOffsets) PartitionOffsets {
	out := PartitionOffsets{}
	for topic, partitions := range end {
		out[topic] = map[int32]int64{}
		for p, last := range partitions {
			if first, ok := start[topic][p]; ok {
				out[topic][p] = min(max(offset, first), last)
			}
		}
	}
	return out
}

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
	To        *Position
	Shift     int64            // the number of records to move forward, or back if it is negative
	FromGroup string           // takes the committed offsets of this group
	Offsets   PartitionOffsets // the new offsets themselves
	// Topics are the topics to reset; nil: all topics that have an offset in FromGroup or Offsets.
	// With To or Shift, nil stands for all topics for which the group itself has committed offsets.
	Topics     []string
	Partitions []int32 // of the topics; nil: all
}

// ResetPlan is the effect of an [OffsetReset].
type ResetPlan struct {
	Changes []OffsetChange
	// Unchanged has the chosen partitions for which Shift or FromGroup gives no offset.
	Unchanged []TopicPartition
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
// PlanOffsetReset changes nothing: [Client.ResetOffsets] carries out the reset.
func (c *Client) PlanOffsetReset(ctx context.Context, group string, r OffsetReset) (ResetPlan, error) {
	if err := c.checkPartitions(ctx, r.Topics, r.Partitions); err != nil {
		return ResetPlan{}, err
	}
	committed, err := c.committedOffsets(ctx, group)
	if err != nil {
		return ResetPlan{}, err
	}
	offsets, err := c.findNewOffsets(ctx, group, r, committed)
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
	fitted PartitionOffsets // none is outside a partition's log
	asked  PartitionOffsets // those from the fields FromGroup or Offsets of the reset, before they were fitted

	unchanged []TopicPartition // as in ResetPlan
}

// checkPartitions returns an error if one of the topics does not exist, or lacks a partition.
func (c *Client) checkPartitions(ctx context.Context, topics []string, partitions []int32) error {
	for _, topic := range topics {
		detail, err := c.Topic(ctx, topic)
		if err != nil {
			return err
		}
		for _, p := range partitions {
			if _, ok := detail.Partitions[p]; !ok {
				return refuse("topic %s has no partition %d: it has %d", topic, p, len(detail.Partitions))
			}
		}
	}
	return nil
}

// committedOffsets returns the committed offsets of a group, or the start offsets of a share group. A
// group that does not exist has none.
func (c *Client) committedOffsets(ctx context.Context, group string) (kadm.OffsetResponses, error) {
	committed, err := c.admin.FetchOffsets(ctx, group)
	if len(committed) == 0 && c.IsShareGroup(ctx, group) {
		return c.startOffsets(ctx, group)
	}
	return committed, WrapError("look up the offsets of group "+group, err)
}

// inVisibleTopics qualifies that a group has no offsets. Brokers leave out those of other topics without an error.
const inVisibleTopics = " in the topics that this user may describe"

// findNewOffsets returns the new offsets. The parameter committed has the offsets that the group
// has committed so far.
func (c *Client) findNewOffsets(ctx context.Context, group string, r OffsetReset, committed kadm.OffsetResponses) (out resetTargets, err error) {
	wanted := r.Offsets
	switch {
	case r.To != nil:
		topics := r.Topics
		if topics == nil {
			if topics = slices.Sorted(maps.Keys(committed)); len(topics) == 0 {
				return out, refuse("group %s has no committed offsets%s: name the topics", group, c.ifRestricted(ctx, inVisibleTopics))
			}
		}
		chosen, err := c.choosePartitions(ctx, topics, amongPartitions(r.Partitions))
		if err != nil {
			return out, err
		}
		out.fitted, err = c.findChosenOffsets(ctx, *r.To, chosen)
		return out, err
	case r.FromGroup != "":
		source, err := c.committedOffsets(ctx, r.FromGroup)
		if err != nil {
			return out, err
		}
		if wanted = shiftOffsets(source, 0); len(wanted) == 0 {
			return out, refuse("group %s has no committed offsets%s", r.FromGroup, c.ifRestricted(ctx, inVisibleTopics))
		}
	case r.Shift != 0:
		if wanted = shiftOffsets(committed, r.Shift); len(wanted) == 0 {
			return out, refuse("group %s has no committed offsets to move%s", group, c.ifRestricted(ctx, inVisibleTopics))
		}
	}
	if r.Topics != nil {
		wanted = maps.Clone(wanted)
		maps.DeleteFunc(wanted, func(topic string, _ map[int32]int64) bool { return !slices.Contains(r.Topics, topic) })
		for _, topic := range r.Topics {
			if wanted[topic] == nil {
				return out, refuse("there are no offsets for topic %s", topic)
			}
		}
	}
	if r.Shift == 0 {
		out.asked = wanted
	}
	for _, topic := range r.Topics {
		for _, p := range r.Partitions {
			if _, ok := wanted[topic][p]; !ok && r.Shift != 0 {
				return out, refuse("group %s has no committed offset to move in %s. Leave that partition out, or reset it to a place", group, TopicPartition{topic, p})
			}
		}
	}
	chosen, others, err := c.chooseWanted(ctx, wanted, r.Partitions)
	if err != nil {
		return out, err
	}
	if r.Offsets == nil { // a list of offsets chooses its partitions itself
		out.unchanged = others
	}
	out.fitted, err = c.fitOffsets(ctx, wanted, chosen)
	return out, err
}

// shiftOffsets returns committed offsets with a number added to each.
func shiftOffsets(committed kadm.OffsetResponses, by int64) PartitionOffsets {
	out := PartitionOffsets{}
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
func (c *Client) chooseWanted(ctx context.Context, wanted PartitionOffsets, numbers []int32) (chosen kadm.TopicsSet, others []TopicPartition, err error) {
	topics := slices.Sorted(maps.Keys(wanted))
	for _, topic := range topics {
		if err := c.checkPartitions(ctx, []string{topic}, slices.Sorted(maps.Keys(wanted[topic]))); err != nil {
			return nil, nil, err
		}
	}
	chosen, err = c.choosePartitions(ctx, topics, func(at TopicPartition) bool {
		if !amongPartitions(numbers)(at) {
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
func (c *Client) fitOffsets(ctx context.Context, wanted PartitionOffsets, chosen kadm.TopicsSet) (PartitionOffsets, error) {
	start, err := c.listChosenOffsets(ctx, timestampOfStart, chosen)
	if err != nil {
		return nil, err
	}
	out, err := c.listChosenOffsets(ctx, timestampOfEnd, chosen)
	for topic, ends := range out {
		for p, end := range ends {
			ends[p] = min(max(wanted[topic][p], start[topic][p]), end)
		}
	}
	return out, err
}

// newOffsetChanges returns the changes from the committed offsets to the new ones, sorted by topic
// and partition. If the parameter partitions is empty, it returns the changes of all partitions.
func newOffsetChanges(offsets PartitionOffsets, committed kadm.OffsetResponses, partitions []int32) []OffsetChange {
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
// offsets. For a share group that exists, it calls [Client.ResetShareOffsets].
func (c *Client) ResetOffsets(ctx context.Context, group string, changes []OffsetChange) error {
	isShare, err := c.checkReset(ctx, group)
	switch {
	case err != nil:
		return err
	case isShare:
		return c.ResetShareOffsets(ctx, group, changes)
	}
	return c.commitOffsets(ctx, group, changes)
}

// CheckReset returns the error with which [Client.ResetOffsets] would refuse a group now, or nil.
func (c *Client) CheckReset(ctx context.Context, group string) error {
	_, err := c.checkReset(ctx, group)
	return err
}

func (c *Client) checkReset(ctx context.Context, group string) (isShare bool, _ error) {
	groups, err := c.listGroups(ctx)
	i := slices.IndexFunc(groups, func(g Group) bool { return g.Group == group })
	if i < 0 {
		return false, err
	}
	d, err := c.DescribeMembers(ctx, groups[i])
	isShare = groups[i].Type == ShareGroup
	switch {
	case err != nil || len(d.Members) == 0:
		return isShare, err
	case isShare:
		return true, refuse("set the start offsets of group %s: %w", group, errNonEmptyGroup)
	}
	return false, refuse("group %s has members (%d), and can be reset only without any. %s", group, len(d.Members), howToEmptyGroup(group))
}

func (c *Client) commitOffsets(ctx context.Context, group string, changes []OffsetChange) error {
	offsets := kadm.Offsets{}
	for _, o := range changes {
		offsets.AddOffset(o.Topic, o.Partition, o.New, -1)
	}
	doing := "commit the offsets of group " + group
	answers, err := c.admin.CommitOffsets(ctx, group, offsets)
	if err != nil {
		return WrapError(doing, err)
	}
	return WrapError(doing, answers.Error())
}
