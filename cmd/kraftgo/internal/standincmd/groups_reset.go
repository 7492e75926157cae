package standincmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
)

// This file is 'kafka-consumer-groups --reset-offsets'.

// readResets returns a reset for each --topic, or one for --all-topics.
func readResets(a arguments) (resets []groups.OffsetReset, err error) {
	if a.has("dry-run") && a.has("execute") {
		return nil, errors.New("give either --dry-run or --execute")
	}
	if _, err := a.oneOf("topic", "all-topics"); err != nil {
		return nil, err
	}
	target, err := readResetTarget(a)
	if err != nil || a.has("all-topics") {
		return []groups.OffsetReset{target}, err
	}
	for _, text := range a.flags["topic"] {
		topic, list, hasPartitions := strings.Cut(text, ":")
		reset := target
		reset.Topics = []string{topic}
		if hasPartitions {
			for number := range strings.SplitSeq(list, ",") {
				partition, err := strconv.ParseUint(number, 10, 31)
				if err != nil {
					return nil, fmt.Errorf("--topic %q: want NAME or NAME:0,1,2", text)
				}
				reset.Partitions = append(reset.Partitions, int32(partition))
			}
		}
		resets = append(resets, reset)
	}
	return resets, nil
}

func readResetTarget(a arguments) (reset groups.OffsetReset, err error) {
	name, err := a.oneOf("to-earliest", "to-latest", "to-offset", "to-datetime", "shift-by")
	switch text := a.value(name); name {
	case "to-earliest":
		reset.To = &operate.Position{Kind: operate.AtStart}
	case "to-latest":
		reset.To = &operate.Position{Kind: operate.AtEnd}
	case "to-offset":
		reset.To = &operate.Position{Kind: operate.AtOffset}
		if reset.To.Value, err = strconv.ParseInt(text, 10, 64); err != nil {
			return reset, fmt.Errorf("--to-offset %q: want a number", text)
		}
	case "to-datetime":
		reset.To = &operate.Position{Kind: operate.AtTime}
		reset.To.Value, err = parseDatetime(text)
	case "shift-by":
		if reset.Shift, err = strconv.ParseInt(text, 10, 64); err != nil || reset.Shift == 0 {
			return reset, fmt.Errorf("--shift-by %q: want a number other than 0", text)
		}
	}
	return reset, err
}

// parseDatetime returns milliseconds since 1970. As in Kafka's tool, a time without a zone is in UTC.
func parseDatetime(text string) (int64, error) {
	for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
		// In the protocol, negative times stand for the ends of the log.
		if at, err := time.Parse("2006-01-02T15:04:05"+zone, text); err == nil {
			return max(at.UnixMilli(), 0), nil
		}
	}
	return 0, fmt.Errorf("--to-datetime %q: want a time such as 2026-01-31T12:00:00.000", text)
}

func (g *groupsCall) reset() error {
	names, err := g.chosen()
	if err != nil {
		return err
	}
	if !g.has("execute") && !g.has("dry-run") {
		fmt.Fprintln(g.warnings, "WARN: No action will be performed as the --execute option is missing.")
	}
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}}
	for _, name := range names {
		changes, groupErr := g.resetGroup(name)
		if groupErr != nil {
			err = errors.Join(err, groupErr)
			continue
		}
		for _, change := range changes {
			rows = append(rows, []string{name, change.Topic, fmt.Sprint(change.Partition), fmt.Sprint(change.New)})
		}
	}
	fmt.Fprintln(g.out)
	printTable(g.out, rows, 15, 15, 10)
	return err
}

func (g *groupsCall) resetGroup(name string) (changes []groups.OffsetChange, err error) {
	for _, reset := range g.resets {
		plan, err := groups.PlanOffsetReset(g.Ctx, g.Cluster, name, reset)
		if err != nil {
			return nil, err
		}
		planned := plan.Changes
		if reset.Topics == nil { // --all-topics means the partitions that have an offset
			planned = slices.DeleteFunc(planned, func(c groups.OffsetChange) bool { return c.Committed == nil })
		}
		if err := g.checkShift(name, reset, planned); err != nil {
			return nil, err
		}
		changes = append(changes, planned...)
	}
	if g.has("execute") {
		return changes, groups.ResetOffsets(g.Ctx, g.Cluster, name, changes)
	}
	return changes, groups.CheckReset(g.Ctx, g.Cluster, name)
}

// checkShift refuses a shift that would leave out a chosen partition, as Kafka's tool does.
func (g *groupsCall) checkShift(group string, reset groups.OffsetReset, planned []groups.OffsetChange) error {
	if reset.Shift == 0 || reset.Topics == nil {
		return nil
	}
	chosen := reset.Partitions
	if chosen == nil {
		detail, err := g.Cluster.Topic(g.Ctx, reset.Topics[0])
		if err != nil {
			return err
		}
		chosen = detail.Partitions.Numbers()
	}
	for _, p := range chosen {
		if !slices.ContainsFunc(planned, func(c groups.OffsetChange) bool { return c.Partition == p }) {
			return fmt.Errorf("group %s has no offset to shift in %s-%d; name the other partitions, as in --topic NAME:0,1", group, reset.Topics[0], p)
		}
	}
	return nil
}
