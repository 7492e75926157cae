package standincmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const topicsFlags = "bootstrap-server= command-config= list create describe alter delete topic= partitions= replication-factor= config=... " +
	"if-exists if-not-exists exclude-internal"

// topicsCall is one call of kafka-topics.
type topicsCall struct {
	arguments
	*connection.Session
	out   io.Writer
	shape operate.NewTopic
}

// topicActions has the flags that each action needs, and the others that it takes besides --topic.
var topicActions = map[string]struct {
	needs, takes string
	run          func(*topicsCall) error
}{
	"list":     {"", "exclude-internal", (*topicsCall).list},
	"create":   {"topic", "partitions replication-factor config if-not-exists", (*topicsCall).create},
	"describe": {"", "exclude-internal if-exists", (*topicsCall).describe},
	"alter":    {"topic partitions", "if-exists", (*topicsCall).alter},
	"delete":   {"topic", "if-exists", (*topicsCall).delete},
}

// runTopics is kafka-topics.
func runTopics(c *cli.Context, a arguments) (err error) {
	name, err := a.oneOf("list", "create", "describe", "alter", "delete")
	if err != nil {
		return err
	}
	action, call := topicActions[name], &topicsCall{arguments: a, out: c.App.Writer}
	if err := a.require(strings.Fields(action.needs)...); err != nil {
		return err
	}
	if err := a.allowOnly(name, "topic "+action.needs+" "+action.takes); err != nil {
		return err
	}
	if call.shape, err = readShape(a); err != nil {
		return err
	}
	if call.Session, err = connect(c, a); err == nil {
		defer call.Close()
		err = action.run(call)
	}
	if err != nil {
		fmt.Fprintln(call.out, "Error while executing topic command :", escape.Line(kafkaText(err, a.value("topic"))))
	}
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("TopicExistsException: %w", err) // scripts search for that name
	}
	return err
}

var errNoTopic = errors.New("no topic matches --topic; --list shows all")

// kafkaText returns Kafka's words for the errors that scripts search for, and kraftgo's for others.
func kafkaText(err error, topic string) string {
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists):
		return "Topic '" + topic + "' already exists."
	case errors.Is(err, errNoTopic):
		return "Topic '" + topic + "' does not exist as expected"
	}
	return err.Error()
}

func readShape(a arguments) (operate.NewTopic, error) {
	partitions, partitionsErr := a.count("partitions", 32)
	replicas, replicasErr := a.count("replication-factor", 16)
	shape := operate.NewTopic{Partitions: int32(partitions), Replicas: int16(replicas), Configs: map[string]*string{}}
	for _, pair := range a.flags["config"] {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return shape, fmt.Errorf("--config %q: want NAME=VALUE", pair)
		}
		shape.Configs[strings.TrimSpace(name)] = new(strings.TrimSpace(value))
	}
	return shape, errors.Join(partitionsErr, replicasErr)
}

// joinPatience is how long --create waits for enough brokers. A set-up step that waits only for the first
// one works with Kafka's tool, since the others are there by the time that Java has started.
const joinPatience = 10 * time.Second

func (t *topicsCall) create() (err error) {
	name := t.value("topic")
	repeat(t.Ctx, joinPatience, func() bool {
		var refusals map[string]error
		if refusals, err = t.Cluster.CreateTopics(t.Ctx, t.shape, name); err == nil {
			err = refusals[name]
		}
		return !errors.Is(err, kerr.InvalidReplicationFactor)
	})
	if errors.Is(err, kerr.TopicAlreadyExists) && t.has("if-not-exists") {
		return nil
	}
	if err == nil {
		fmt.Fprintf(t.out, "Created topic %s.\n", name)
	}
	return err
}

// matching returns the topics that --topic chooses. It is a regular expression, in which a comma means "or".
func (t *topicsCall) matching() (names []string, err error) {
	pattern := ".*"
	if t.has("topic") {
		pattern = strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(t.value("topic"))), `"'`)
	}
	form, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("--topic: %w", err)
	}
	form.Longest()
	topics, err := t.Cluster.Topics(t.Ctx)
	// Unlike in Kafka, a pattern such as .* does not reach the offsets of groups or the schemas for a change.
	leavesInternal := t.has("exclude-internal") || t.has("delete") || t.has("alter")
	for _, topic := range topics {
		if form.FindString(topic.Topic) == topic.Topic && (!topic.Internal || !leavesInternal) {
			names = append(names, topic.Topic)
		}
	}
	if err == nil && names == nil && t.has("topic") && !t.has("list") && !t.has("if-exists") {
		return nil, errNoTopic
	}
	return names, err
}

func (t *topicsCall) list() error {
	names, err := t.matching()
	if err == nil {
		fmt.Fprintln(t.out, escape.Text(strings.Join(names, "\n")))
	}
	return err
}

func (t *topicsCall) alter() error {
	names, err := t.matching()
	for _, name := range names {
		err = errors.Join(err, t.Cluster.AlterTopic(t.Ctx, name, nil, int(t.shape.Partitions)))
	}
	return err
}

func (t *topicsCall) delete() error {
	names, err := t.matching()
	if err != nil || names == nil {
		return err
	}
	refusals, err := t.Cluster.DeleteTopics(t.Ctx, names...)
	for _, name := range names {
		err = errors.Join(err, refusals[name])
	}
	return err
}

func (t *topicsCall) describe() error {
	names, err := t.matching()
	if err != nil || names == nil {
		return err
	}
	topics, err := t.Cluster.DescribeTopics(t.Ctx, names...)
	if err != nil {
		return err
	}
	settings, errs := t.Cluster.TopicSettings(t.Ctx, names...)
	for _, topic := range topics {
		if err := errs[topic.Topic]; err != nil {
			return err
		}
		printTopic(t.out, topic, changedSettings(settings[topic.Topic]))
	}
	return nil
}

// changedSettings returns NAME=VALUE of the settings that a topic has for itself or from its brokers.
func changedSettings(settings []operate.Setting) (pairs []string) {
	for _, setting := range settings {
		if setting.Source != "default" {
			pairs = append(pairs, setting.Name+"="+*cmp.Or(setting.Value, new("")))
		}
	}
	slices.Sort(pairs)
	return pairs
}

func printTopic(w io.Writer, topic operate.TopicDescription, settings []string) {
	name, replicas := escape.Line(topic.Topic), 0
	if len(topic.Partitions) > 0 {
		replicas = len(topic.Partitions[0].Replicas)
	}
	fmt.Fprintf(w, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
		name, topic.ID, len(topic.Partitions), replicas, escape.Line(strings.Join(settings, ",")))
	list := func(ids []int32) string { return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",") }
	for _, p := range topic.Partitions {
		leader := any(p.Leader)
		if p.Leader < 0 {
			leader = "none"
		}
		fmt.Fprintf(w, "\tTopic: %s\tPartition: %d\tLeader: %v\tReplicas: %s\tIsr: %s\tElr: %s\tLastKnownElr: %s\n",
			name, p.Partition, leader, list(p.Replicas), list(p.InSync), list(p.Eligible), list(p.LastKnown))
	}
}
