package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// TrimStep is a partition whose first records are deleted.
type TrimStep struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"` // the first offset now
	New       int64  `json:"new"`   // the first offset afterwards
}

// PlanTrim returns which records are deleted if a topic is trimmed: all those before a position. If
// no partitions are given, these are the records of all partitions. PlanTrim itself deletes
// nothing: [Client.Trim] deletes the records.
func (c *Client) PlanTrim(ctx context.Context, topic string, until Position, partitions []int32) ([]TrimStep, error) {
	detail, err := c.Topic(ctx, topic)
	if err != nil {
		return nil, err
	}
	if detail.IsInternal {
		return nil, refuse("topic %s cannot be trimmed: brokers keep their own data in it", topic)
	}
	for _, p := range partitions {
		if _, ok := detail.Partitions[p]; !ok {
			return nil, refuse("topic %s has no partition %d: it has %d", topic, p, len(detail.Partitions))
		}
	}
	chosen, err := c.choosePartitions(ctx, []string{topic}, amongPartitions(partitions))
	if err != nil {
		return nil, err
	}
	starts, err := c.findChosenOffsets(ctx, Position{Kind: AtStart}, chosen)
	if err != nil {
		return nil, err
	}
	newStarts, err := c.findChosenOffsets(ctx, until, chosen)
	if err != nil {
		return nil, err
	}
	out := []TrimStep{}
	for _, p := range slices.Sorted(maps.Keys(newStarts[topic])) {
		out = append(out, TrimStep{topic, p, starts[topic][p], max(starts[topic][p], newStarts[topic][p])})
	}
	if slices.ContainsFunc(out, func(s TrimStep) bool { return s.New > s.Start }) {
		if err := c.checkTrimmable(ctx, topic); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// TrimmedOffsets returns how many offsets the steps delete.
func TrimmedOffsets(steps []TrimStep) (sum int64) {
	for _, s := range steps {
		sum += s.New - s.Start
	}
	return sum
}

// TrimWarnings names the groups that have not read all records which the steps of one topic delete. It covers the
// groups that have an offset in the topic, and that this client may describe.
func (c *Client) TrimWarnings(ctx context.Context, steps []TrimStep) (warnings []string) {
	newStarts := map[TopicPartition]int64{}
	for _, s := range steps {
		if s.New > s.Start {
			newStarts[TopicPartition{s.Topic, s.Partition}] = s.New
		}
	}
	if len(newStarts) == 0 {
		return nil
	}
	losesRecords := func(p GroupPartition) bool {
		newStart, isTrimmed := newStarts[p.at()]
		return isTrimmed && (p.Committed == nil || *p.Committed < newStart)
	}
	groups, err := c.listReaders(ctx, steps[0].Topic)
	var names []string
	for _, g := range c.readGroups(ctx, groups, func(Group) bool { return false }) {
		err = cmp.Or(err, g.offsetsErr)
		if slices.ContainsFunc(g.Offsets, losesRecords) {
			names = append(names, escape.Name(g.Group))
		}
	}
	if n := len(names); n > 0 {
		warnings = append(warnings, fmt.Sprintf("%s %s not yet read all of these records: %s", plural.Count(n, "group"), plural.Pick(n, "has", "have"), FormatNames(names)))
	}
	if err != nil {
		warnings = append(warnings, "it is not known whether all groups have read these records: "+err.Error())
	}
	return warnings
}

// checkTrimmable returns why the brokers delete no records of a topic. It returns nil if this client
// may not read the topic's settings.
func (c *Client) checkTrimmable(ctx context.Context, topic string) error {
	if policy := c.TopicSetting(ctx, topic, cleanupPolicy); policy != "" && !slices.Contains(config.SplitList(policy), "delete") {
		return refuse("topic %s cannot be trimmed: %s", topic, onlyCompacted)
	}
	if mirror := c.reportedMirror(ctx, topic); mirror != "" {
		return refuse("topic %s cannot be trimmed: it is a read-only copy that mirror %s keeps. Trim its source", topic, mirror)
	}
	return nil
}

const onlyCompacted = "it is only compacted, and records can be deleted only if cleanup.policy has delete"

// Trim deletes the records of a plan.
func (c *Client) Trim(ctx context.Context, steps []TrimStep) error {
	offsets := kadm.Offsets{}
	for _, s := range steps {
		if s.New > s.Start {
			offsets.AddOffset(s.Topic, s.Partition, s.New, -1)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	answers, err := c.admin.DeleteRecords(ctx, offsets)
	if err != nil {
		return WrapError("delete records", err)
	}
	var errs []error
	answers.Each(func(a kadm.DeleteRecordsResponse) {
		if errors.Is(a.Err, kerr.PolicyViolation) {
			errs = append(errs, fmt.Errorf("%s cannot be trimmed: a mirror keeps its topic, or %s", TopicPartition{a.Topic, a.Partition}, onlyCompacted))
		} else if a.Err != nil {
			errs = append(errs, WrapError("delete records of "+TopicPartition{a.Topic, a.Partition}.String(), a.Err))
		}
	})
	return joinErrors(errs)
}
