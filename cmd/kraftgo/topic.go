package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

func topicCommand() *cli.Command {
	return &cli.Command{
		Name:  "topic",
		Usage: "create, list, describe, alter, copy, trim, delete and undelete topics, compare their replicas, elect their leaders",
		Subcommands: []*cli.Command{
			{
				Name: "create", Usage: "create topics", UsageText: "kraftgo topic create NAME... [flags]",
				Description: example("  kraftgo topic create orders --partitions 6\n  kraftgo topic create state --replicas 3 --config cleanup.policy=compact"),
				Flags: connectionFlags(
					&cli.IntFlag{Name: "partitions", Value: -1, Usage: "how many `PARTITIONS`; -1: the broker's default", DefaultText: "the broker's"},
					&cli.IntFlag{Name: "replicas", Value: -1, Usage: "how many `REPLICAS` each partition has; -1: the broker's default", DefaultText: "the broker's"},
					repeatedFlag("config", "a setting of the topic, `KEY=VALUE`"),
					&cli.BoolFlag{Name: "if-not-exists", Usage: "leave a topic that exists as it is, and succeed"}),
				Action: topicCreate,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list topics", UsageText: "kraftgo topic list [flags]",
				Description: example("  kraftgo topic list --format json\n  kraftgo topic list --details"),
				Flags: connectionFlags(formatFlag(), &cli.BoolFlag{Name: "internal", Usage: "also the topics that brokers keep for themselves"},
					detailsFlag("also how many records each topic has, how large they are, and when the first and the last were written")),
				Action: topicList,
			},
			{
				Name: "describe", Usage: "show partitions, leaders, replicas and settings", UsageText: "kraftgo topic describe NAME... [flags]",
				Description: example("  kraftgo topic describe orders\n  kraftgo topic describe orders --details"),
				Flags: connectionFlags(formatFlag(),
					detailsFlag("also the size of each partition, where settings come from, and what cannot be written or compacted")),
				Action: topicDescribe,
			},
			{
				Name: "alter", Usage: "add partitions, change settings or the number of replicas", UsageText: "kraftgo topic alter NAME [flags]",
				Description: example("  kraftgo topic alter orders --partitions 12\n  kraftgo topic alter orders --config retention.ms=3600000 --delete-config segment.ms\n  kraftgo topic alter orders --replicas 2 --watch") +
					"\n\n--replicas spreads each partition over the racks. --watch, --at-a-time and --throttle are for its moves.",
				Flags: connectionFlags(moveCommandFlags(
					&cli.IntFlag{Name: "replicas", Usage: "how many `REPLICAS` each partition is to have, more or fewer than now"},
					&cli.IntFlag{Name: "partitions", Usage: "how many `PARTITIONS` the topic is to have, more than now"},
					repeatedFlag("config", "set a setting, `KEY=VALUE`"),
					repeatedFlag("delete-config", "return the setting `KEY` to its default"))...),
				Action: endOnSignal(topicAlter),
			},
			trimCommand(),
			copyCommand(),
			compareCommand(),
			electCommand(),
			{
				Name: "delete", Usage: "delete topics with all their records", UsageText: "kraftgo topic delete NAME... [flags]",
				Description: example("  kraftgo topic delete orders invoices"),
				Flags: connectionFlags(&cli.BoolFlag{Name: "if-exists", Usage: "succeed where a topic does not exist"},
					&cli.BoolFlag{Name: "yes", Usage: "do not ask before a topic that brokers keep for themselves is deleted; for other topics, and in scripts, the command never asks"}),
				Action: topicDelete,
			},
			undeleteCommand(),
			restoreTopicCommand(),
		},
	}
}

func topicCreate(c *cli.Context) error {
	topics, err := readNames(c, "topic", 1, 0)
	if err != nil {
		return err
	}
	given, err := readSettingPairs(c, "config")
	if err != nil {
		return err
	}
	partitions, replicas := c.Int("partitions"), c.Int("replicas")
	if partitions == 0 || partitions < -1 || partitions > syntax.MaxPartitions {
		return fmt.Errorf("--partitions %d: want a number from 1, or -1", partitions)
	}
	if replicas == 0 || replicas < -1 || replicas > syntax.MaxReplicas {
		return fmt.Errorf("--replicas %d: want a number from 1, or -1", replicas)
	}
	configs := map[string]*string{}
	for _, p := range given {
		configs[p.key] = &p.value
	}
	return withChange(c, func(s *session) error {
		spec := operate.NewTopic{Partitions: int32(partitions), Replicas: int16(replicas), Configs: configs}
		refusals, err := s.cluster.CreateTopics(s.ctx, spec, topics...)
		if err != nil {
			return err
		}
		var errs []error
		for _, topic := range topics {
			switch err := refusals[topic]; {
			case errors.Is(err, kerr.TopicAlreadyExists) && c.Bool("if-not-exists"):
				fmt.Fprintf(c.App.Writer, "topic %s exists\n", topic)
			case err != nil:
				errs = append(errs, err)
			default:
				fmt.Fprintf(c.App.Writer, "created topic %s\n", topic)
			}
		}
		for _, p := range given {
			warnIfNotHonored(c, s, kmsg.ConfigResourceTypeTopic, p.key, p.value)
		}
		return errors.Join(errs...)
	})
}

func topicList(c *cli.Context) error {
	if _, err := readNames(c, "topic", 0, 0); err != nil {
		return err
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		topics, err := s.cluster.Topics(s.ctx)
		if err != nil {
			return err
		}
		if !c.Bool("internal") {
			topics = slices.DeleteFunc(topics, func(t operate.TopicSummary) bool { return t.Internal })
		}
		if len(topics) == 0 {
			warnOfHiddenItems(c, s, "describe topic TOPIC")
		}
		if c.Bool("details") {
			return printTopicSizes(c, s, topics)
		}
		return printData(c, topics, func(t *table) {
			t.addRow("TOPIC", "PARTITIONS", "REPLICAS")
			for _, topic := range topics {
				t.addRow(topic.Topic, topic.Partitions, topic.Replicas)
			}
		})
	})
}

func topicDescribe(c *cli.Context) error {
	topics, err := readNames(c, "topic", 1, 0)
	if err != nil {
		return err
	}
	if err := checkFormat(c); err != nil {
		return err
	}
	return withSession(c, func(s *session) error {
		out, err := s.cluster.DescribeTopics(s.ctx, topics...)
		if err != nil {
			return err
		}
		if !c.Bool("details") {
			return printData(c, out, func(t *table) { printTopics(t, out) })
		}
		detailed, err := addDetails(s, out)
		if err != nil {
			return err
		}
		return printData(c, detailed, func(t *table) {
			for i := range detailed {
				if i > 0 {
					t.startTable()
				}
				printTopics(t, out[i:i+1])
				printDetails(t, &detailed[i])
			}
		})
	})
}

func printTopics(t *table, topics []operate.TopicDescription) {
	for i, d := range topics {
		if i > 0 {
			t.startTable()
		}
		t.addRow("topic", d.Topic)
		t.addRow("id", d.ID)
		for _, key := range slices.Sorted(maps.Keys(d.Configs)) {
			t.addRow("config", key+"="+d.Configs[key])
		}
		t.startTable()
		row := []any{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "OFFLINE"}
		// These columns are only shown if a partition has eligible or last known replicas, since
		// most topics have none.
		hasEligibleOrLastKnown := slices.ContainsFunc(d.Partitions, func(p operate.PartitionDescription) bool { return len(p.Eligible)+len(p.LastKnown) > 0 })
		if hasEligibleOrLastKnown {
			row = append(row, "ELIGIBLE", "LAST KNOWN")
		}
		isTiered := slices.ContainsFunc(d.Partitions, func(p operate.PartitionDescription) bool { return p.Tiers != nil })
		if isTiered {
			row = append(row, "IN BUCKET", "ON DISK")
		}
		t.addRow(row...)
		for _, p := range d.Partitions {
			leader := any(p.Leader)
			if p.Leader < 0 {
				leader = "none"
			}
			row = append(row[:0], p.Partition, leader, p.Epoch, operate.FormatIDs(p.Replicas), operate.FormatIDs(p.InSync), operate.FormatIDs(p.Offline))
			if hasEligibleOrLastKnown {
				row = append(row, operate.FormatIDs(p.Eligible), operate.FormatIDs(p.LastKnown))
			}
			if p.Tiers != nil {
				row = append(row, p.Tiers.LocalStart-p.Tiers.Start, p.Tiers.End-p.Tiers.LocalStart)
			} else if isTiered {
				row = append(row, "-", "-")
			}
			t.addRow(row...)
		}
	}
}

func topicAlter(c *cli.Context) error {
	topics, err := readNames(c, "topic", 1, 1)
	if err != nil {
		return err
	}
	set, err := readSettingPairs(c, "config")
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for _, p := range set {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: p.key, Value: &p.value})
	}
	for _, key := range repeatedValues(c, "delete-config") {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	partitions := c.Int("partitions")
	switch {
	case c.IsSet("partitions") && (partitions < 1 || partitions > syntax.MaxPartitions):
		return fmt.Errorf("--partitions %d: want a number from 1", partitions)
	case c.IsSet("replicas") && (c.Int("replicas") < 1 || c.Int("replicas") > syntax.MaxReplicas):
		return fmt.Errorf("--replicas %d: want a number from 1", c.Int("replicas"))
	case !c.IsSet("replicas") && (c.IsSet("watch") || c.IsSet("throttle") || c.IsSet("at-a-time")):
		return errors.New("--watch, --at-a-time and --throttle need --replicas")
	case !c.IsSet("partitions") && !c.IsSet("replicas") && len(changes) == 0:
		return errors.New("nothing to alter: give --partitions, --replicas, --config or --delete-config")
	}
	return withChange(c, func(s *session) error {
		if c.IsSet("replicas") && (partitions > 0 || len(changes) > 0) { // a refusal must come before the other changes
			if _, err := s.cluster.PlanReplicas(s.ctx, topics[0], c.Int("replicas"), newMinInSync(changes)); err != nil {
				return err
			}
		}
		if err := s.cluster.AlterTopic(s.ctx, topics[0], changes, partitions); err != nil {
			return err
		}
		for _, p := range set {
			warnIfNotHonored(c, s, kmsg.ConfigResourceTypeTopic, p.key, p.value)
		}
		if c.IsSet("replicas") {
			if err := alterReplicas(c, s, topics[0]); err != nil && (partitions > 0 || len(changes) > 0) {
				return fmt.Errorf("%w. The other changes were made", err)
			} else if err != nil {
				return err
			}
		}
		fmt.Fprintf(c.App.Writer, "altered topic %s\n", topics[0])
		return nil
	})
}

// newMinInSync returns min.insync.replicas after some changes: 0 if it stays, and 1 if it is not known.
func newMinInSync(changes []kadm.AlterConfig) (n int) {
	for _, change := range changes {
		if change.Name == "min.insync.replicas" {
			n, _ = strconv.Atoi(strings.TrimSpace(*cmp.Or(change.Value, new("1")))) // the cluster refuses what is no number
			n = max(n, 1)
		}
	}
	return n
}

// alterReplicas moves the partitions of a topic to the number of replicas that --replicas has.
func alterReplicas(c *cli.Context, s *session, topic string) error {
	options, err := moveOptions(c)
	if err != nil {
		return err
	}
	plan, err := s.cluster.PlanReplicas(s.ctx, topic, c.Int("replicas"), 0)
	if err != nil {
		return err
	}
	options.IsPlanned = true
	return s.cluster.MoveReplicas(c.Context, plan.Assignments(), options, s.moveReporter(c, options))
}

func topicDelete(c *cli.Context) error {
	topics, err := readNames(c, "topic", 1, 0)
	if err != nil {
		return err
	}
	return withChange(c, func(s *session) error {
		if err := s.confirmInternal(c, topics); err != nil {
			return err
		}
		before := undeletable(s)
		refusals, err := s.cluster.DeleteTopics(s.ctx, topics...)
		if err != nil {
			return err
		}
		var errs []error
		var deleted []string
		defer func() { noteUndeletion(c, s, deleted, before) }()
		for _, topic := range topics {
			switch err := refusals[topic]; {
			case errors.Is(err, kerr.UnknownTopicOrPartition) && c.Bool("if-exists"):
			case err != nil:
				errs = append(errs, err)
			default:
				fmt.Fprintf(c.App.Writer, "deleted topic %s\n", topic)
				deleted = append(deleted, topic)
			}
		}
		return errors.Join(errs...)
	})
}
