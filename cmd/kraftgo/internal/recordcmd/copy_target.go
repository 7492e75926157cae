package recordcmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// This file makes sure that the target of a copy keeps the records as long as their source.

// effectiveSettings returns the values of a topic's settings, with the defaults of its cluster.
func effectiveSettings(s *connection.Session, topic string) (map[string]string, error) {
	settings, err := s.Cluster.Settings(s.Ctx, operate.Resource{Type: kmsg.ConfigResourceTypeTopic, Name: topic})
	values := map[string]string{}
	for _, setting := range settings {
		if setting.Value != nil {
			values[setting.Name] = *setting.Value
		}
	}
	return values, err
}

// createTarget creates a topic with the partitions, the number of replicas and the settings of the source.
func createTarget(c *cli.Context, from, to *connection.Session, source *operate.TopicDescription, topic string) error {
	detail, err := from.Cluster.Topic(from.Ctx, source.Topic)
	if err != nil {
		return err
	}
	wanted := from.Cluster.ReplicaCounts(from.Ctx, detail)[source.Topic]
	if wanted < moves.GrownReplicas && moves.FindGrowth(from.Ctx, from.Cluster).Covers(wanted) {
		wanted = moves.GrownReplicas
	}
	spec := operate.NewTopic{Partitions: int32(len(source.Partitions))}
	if spec.Configs, err = targetSettings(from, to, source, topic); err != nil {
		return err
	}
	replicas, err := createWithReplicas(to, spec, wanted, topic)
	if err == nil {
		output.PrintNote(c, "kraftgo: created topic %s with the partitions and settings of %s, and %s", topic, source.Topic, replicas)
	}
	return err
}

// targetSettings returns the settings of a new target: the overrides of the source, and those of its defaults
// that decide which records a topic accepts and keeps, and differ in the target's cluster.
func targetSettings(from, to *connection.Session, source *operate.TopicDescription, topic string) (map[string]*string, error) {
	effective, err := effectiveSettings(from, source.Topic)
	if err != nil {
		return nil, err
	}
	settings := map[string]*string{}
	for name, value := range source.Configs {
		settings[name] = &value
	}
	// The answer has no settings after an error, or without the permission to describe them.
	trial, _ := to.Admin.ValidateCreateTopics(to.Ctx, int32(len(source.Partitions)), -1, settings, topic)
	for name, value := range effective {
		k := config.Lookup(config.Topic, name)
		if k == nil || k.Mirror != config.CopyValue || settings[name] != nil || hindersCopy(name, value) {
			continue
		}
		byDefault, isKnown := trial[topic].Configs[name]
		// Without the defaults, only settings that every version of Kafka has are safe to name.
		if isKnown && byDefault.MaybeValue() != value || !isKnown && operate.CanDeleteRecords(name) {
			settings[name] = &value
		}
	}
	return settings, nil
}

// hindersCopy reports whether a setting makes a topic replace or refuse the old timestamps of copies.
func hindersCopy(name, value string) bool {
	return name == "message.timestamp.type" && value == "LogAppendTime" ||
		name == "message.timestamp.before.max.ms" && value != strconv.FormatInt(math.MaxInt64, 10)
}

// createWithReplicas creates a topic with the wanted replicas, or with as many as its cluster can have. It
// returns words about them, for the user.
func createWithReplicas(to *connection.Session, spec operate.NewTopic, wanted int, topic string) (replicas string, _ error) {
	create := func(count int) error {
		spec.Replicas = int16(count)
		refusals, err := to.Cluster.CreateTopics(to.Ctx, spec, topic)
		return cmp.Or(err, refusals[topic])
	}
	if g := moves.FindGrowth(to.Ctx, to.Cluster); g.Replicas > 0 && !g.IsAssumed && wanted >= g.Replicas && wanted <= moves.GrownReplicas {
		return fmt.Sprintf("%s, which %s to %d as brokers join", plural.Count(g.Replicas, "replica"), plural.Pick(g.Replicas, "grows", "grow"), moves.GrownReplicas), create(-1)
	}
	for count := wanted; ; count-- {
		switch err := create(count); {
		case errors.Is(err, kerr.InvalidReplicationFactor) && count > 1:
		case count < wanted:
			return fmt.Sprintf("%s instead of %d, since its cluster has too few brokers", plural.Count(count, "replica"), wanted), err
		default:
			return plural.Count(count, "replica"), err
		}
	}
}

// checkTargetKeepsRecords refuses an existing target that deletes records which the source keeps.
func checkTargetKeepsRecords(c *cli.Context, from, to *connection.Session, source *operate.TopicDescription, target kadm.TopicDetail) error {
	ofSource, err := effectiveSettings(from, source.Topic)
	if err != nil {
		return err
	}
	ofTarget, err := effectiveSettings(to, target.Topic)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // a copy needs only Write on its target
		output.PrintNote(c, "warning: this user may not describe the settings of %s, so it is not known whether that topic keeps the records", target.Topic)
		return nil
	}
	if err != nil {
		return err
	}
	has, needs := compareKeeping(keeping{ofSource, len(source.Partitions)}, keeping{ofTarget, len(target.Partitions)})
	if len(has) == 0 {
		return nil
	}
	return exit.Refuse("nothing was copied: with %s, topic %s would delete records that %s keeps. Give it %s with 'kraftgo config set', or allow that with --force",
		strings.Join(has, " and "), target.Topic, source.Topic, strings.Join(needs, " "))
}

// keeping is what decides which records a topic keeps.
type keeping struct {
	settings   map[string]string
	partitions int
}

func (k keeping) hasPolicy(policy string) bool {
	return slices.Contains(config.SplitList(k.settings["cleanup.policy"]), policy)
}

// limit returns a retention that is in force, or -1.
func (k keeping) limit(name string) int64 {
	n, err := strconv.ParseInt(k.settings[name], 10, 64)
	if err != nil || !k.hasPolicy("delete") {
		return -1
	}
	return n
}

// compareKeeping returns the settings with which a target deletes more than its source, and the values that it needs instead.
func compareKeeping(source, target keeping) (has, needs []string) {
	add := func(name, value string) {
		has = append(has, name+"="+target.settings[name])
		need := name + "=" + operate.SettingChange{Name: name, Value: &value, HasUnit: true}.Text()
		if !source.hasPolicy("delete") {
			need = "cleanup.policy=" + source.settings["cleanup.policy"] // no retention is needed with it
		}
		if !slices.Contains(needs, need) {
			needs = append(needs, need)
		}
	}
	if target.hasPolicy("compact") && !source.hasPolicy("compact") {
		add("cleanup.policy", source.settings["cleanup.policy"])
	}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		needed := source.limit(name)
		if name == "retention.bytes" && needed > 0 { // it is for each partition
			share := math.Ceil(float64(needed) * float64(source.partitions) / float64(target.partitions))
			needed = int64(min(share, 1<<62))
		}
		if allowed := target.limit(name); allowed >= 0 && (needed < 0 || allowed < needed) {
			add(name, strconv.FormatInt(needed, 10))
		}
	}
	return has, needs
}
