package topiccmd

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

func detailsFlag(usage string) cli.Flag { return &cli.BoolFlag{Name: "details", Usage: usage} }

// sizedTopic is an entry of 'topic list --details'.
type sizedTopic struct {
	operate.TopicSummary
	operate.TopicSize
}

// printTopicSizes prints topics with their sizes.
func printTopicSizes(c *cli.Context, s *connection.Session, topics []operate.TopicSummary) error {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Topic
	}
	sizes := map[string]operate.TopicSize{}
	if len(names) > 0 { // no names would mean all topics
		partitions, err := s.Cluster.PartitionSizes(s.Ctx, names...)
		if err != nil {
			return err
		}
		warnOfUnknownDisks(c, partitions)
		sizes = operate.SumTopicSizes(partitions)
	}
	s.StopNotice()
	out := []sizedTopic{}
	for _, t := range topics {
		out = append(out, sizedTopic{t, sizes[t.Topic]})
	}
	err := output.PrintData(c, out, func(t *output.Table) {
		t.AddRow("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "BYTES", "FIRST", "LAST")
		for _, topic := range out {
			records, bytes := output.SumText(topic.Records, topic.Missing > 0), output.SumText(topic.Bytes, topic.MissingBytes > 0)
			t.AddRow(topic.Topic, topic.Partitions, topic.Replicas, records, bytes, timeText(topic.First), timeText(topic.Last))
		}
	})
	incomplete := slices.DeleteFunc(names, func(name string) bool { return sizes[name].Missing == 0 })
	if err != nil || len(incomplete) == 0 {
		return err
	}
	return exit.Refuse("the figures of %s lack partitions whose leader does not answer, and 'kraftgo cluster health' may show why", operate.FormatNames(incomplete))
}

// timeText returns a time in the local zone; "" if it is not known.
func timeText(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Local().Format(time.RFC3339)
}

// detailedTopic is an entry of 'topic describe --details'.
type detailedTopic struct {
	operate.TopicDescription
	Settings    []operate.Setting       `json:"settings"` // those that differ from their defaults; nil: unknown
	Sizes       []operate.PartitionSize `json:"sizes"`
	Problems    []string                `json:"problems"`
	Directories []replicaDirectory      `json:"directories"`
}

// replicaDirectory is the log directory of a replica.
type replicaDirectory struct {
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Path      string `json:"path"`
}

// addDetails looks up the details of described topics.
func addDetails(c *cli.Context, s *connection.Session, topics []operate.TopicDescription) ([]detailedTopic, error) {
	var names []string
	for _, t := range topics {
		names = append(names, t.Topic)
	}
	sizes, err := s.Cluster.PartitionSizes(s.Ctx, names...)
	if err != nil {
		return nil, err
	}
	warnOfUnknownDisks(c, sizes)
	partitions := kadm.TopicsSet{}
	for at := range sizes {
		partitions.Add(at.Topic, at.Partition)
	}
	dirs := map[string][]replicaDirectory{}
	for _, r := range moves.ReplicaDirs(s.Ctx, s.Cluster, partitions) {
		dirs[r.Topic] = append(dirs[r.Topic], replicaDirectory{r.Partition, r.Broker, r.Path})
	}
	problems, err := health.ProblemsOfTopics(s.Ctx, s.Cluster, topics...)
	if err != nil {
		return nil, err
	}
	out := []detailedTopic{}
	for _, t := range topics {
		d := detailedTopic{TopicDescription: t, Settings: []operate.Setting{}, Problems: []string{}, Directories: []replicaDirectory{}}
		if t.Configs == nil {
			d.Settings = nil
		}
		for _, setting := range t.AllSettings {
			if setting.Source != "default" {
				d.Settings = append(d.Settings, setting)
			}
		}
		for _, p := range t.Partitions {
			d.Sizes = append(d.Sizes, sizes[operate.TopicPartition{Topic: t.Topic, Partition: p.Partition}])
		}
		d.Directories = append(d.Directories, dirs[t.Topic]...)
		for _, p := range problems[t.Topic] {
			d.Problems = append(d.Problems, p.Text)
		}
		out = append(out, d)
	}
	return out, nil
}

// printDetails prints the details of a topic, below its description.
func printDetails(t *output.Table, d *detailedTopic) {
	t.StartTable()
	t.AddRow("PARTITION", "START", "END", "RECORDS", "BYTES", "FIRST", "LAST")
	for _, p := range d.Sizes {
		t.AddRow(p.Partition, output.NumberText(p.Start), output.NumberText(p.End), output.NumberText(p.Records), output.NumberText(p.Bytes), timeText(p.First), timeText(p.Last))
	}
	if d.Settings != nil {
		t.StartTable()
		t.AddRow("SETTING", "VALUE", "FROM")
	}
	for _, s := range d.Settings {
		t.AddRow(s.Name, output.ValueText(s), s.Source)
	}
	if len(d.Directories) > 0 {
		t.StartTable()
		t.AddRow("PARTITION", "BROKER", "DIRECTORY")
		for _, r := range d.Directories {
			t.AddRow(r.Partition, r.Broker, r.Path)
		}
	}
	if len(d.Problems) > 0 {
		t.StartTable()
		for _, p := range d.Problems {
			t.AddRow("problem", p)
		}
	}
}
