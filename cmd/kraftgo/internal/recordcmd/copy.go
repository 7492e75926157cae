package recordcmd

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/analysis"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/producing"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/metadata/config"
)

const copyHelp = `Example:

  kraftgo topic copy orders orders-copy
  kraftgo topic copy orders orders --to-server backup:9092 --from -1d
  kraftgo topic copy orders failed --value '/"status": *"failed"/'
  kraftgo topic copy orders orders --to-server backup:9092 --follow --group orders-to-backup

Records keep their key, value, headers and timestamp. If TARGET does not exist, it is created with the partitions and the
settings of SOURCE, including the defaults of its cluster that decide which records are kept. If TARGET exists, and its
retention or cleanup policy would delete records that SOURCE keeps, the copy needs --force.

If both topics have the same number of partitions, records keep their partition, unless the keys in TARGET have another hash.
Otherwise the key chooses it, by the hash of the keys in TARGET, or else in SOURCE. With --partitioner HASH, a key always
chooses the partition by that hash. ` + cmdline.PartitionerHelp + `

The copy ends at the end of SOURCE as it is now; with --follow it continues. With --group, the next run with the same
group resumes where this one ended. After a failure, the next run may copy some records again.

PLACE, TEXT and /EXPRESSION/ are as in 'kraftgo consume'.`

// CopyCommand returns 'kraftgo topic copy'.
func CopyCommand() *cli.Command {
	return &cli.Command{
		Name: "copy", Usage: "copy records to another topic, also in another cluster", UsageText: "kraftgo topic copy SOURCE TARGET [flags]", Description: copyHelp,
		Flags: connection.Flags(
			&cli.StringFlag{Name: "to-server", Usage: "the cluster of TARGET, `HOST:PORT`, or a comma-separated list", DefaultText: "that of SOURCE"},
			&cli.StringFlag{Name: "to-command-config", Usage: "read Kafka's client properties for the cluster of TARGET from `FILE`"},
			&cli.StringFlag{Name: "from", Usage: "begin at `PLACE`: start, end, offset:N or a time", DefaultText: "start"},
			&cli.StringFlag{Name: "until", Usage: "`PLACE` at which to end: end, offset:N or a time", DefaultText: "end"},
			&cli.IntSliceFlag{Name: "partition", Usage: "only partition `N`; may be repeated"},
			cmdline.PartitionerFlag(),
			&cli.BoolFlag{Name: "follow", Usage: "keep copying new records until Ctrl-C"},
			&cli.StringFlag{Name: "group", Usage: "read as a member of `GROUP`, and commit to it"},
			&cli.IntFlag{Name: "count", Usage: "end after `N` records", DefaultText: "no limit"},
			&cli.StringFlag{Name: "key", Usage: "only records with this key: `TEXT` or /EXPRESSION/"},
			&cli.StringFlag{Name: "value", Usage: "only records whose value contains `TEXT`, or matches /EXPRESSION/"},
			cmdline.RepeatedFlag("header", "only records with the header `NAME=TEXT` or NAME=/EXPRESSION/"),
			&cli.BoolFlag{Name: "force", Usage: "copy even if TARGET keeps fewer records than SOURCE"},
			&cli.StringFlag{Name: "isolation", Value: "read_committed", Usage: "`LEVEL`: read_uncommitted also copies records of aborted transactions"}),
		Action: topicCopy,
	}
}

func topicCopy(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "topic", 2, 2)
	if err != nil {
		return err
	}
	if c.Bool("follow") {
		if c.IsSet("until") {
			return errors.New("--follow and --until: give only one of them")
		}
	} else if !c.IsSet("until") {
		if err := c.Set("until", "end"); err != nil {
			return err
		}
	}
	if !c.IsSet("from") {
		if err := c.Set("from", "start"); err != nil {
			return err
		}
	}
	run, err := newConsumeRun(c, names[:1], time.Now())
	if err != nil {
		return err
	}
	target, err := connection.ClientSettings(c)
	if err == nil && c.IsSet("to-server") {
		target, err = connection.TargetSettings(c)
	} else if c.IsSet("to-command-config") {
		err = errors.New("--to-command-config needs --to-server")
	}
	if err != nil {
		return err
	}
	if names[0] == names[1] && !c.IsSet("to-server") {
		return fmt.Errorf("%s would be copied to itself: name another topic, or another cluster with --to-server", names[0])
	}
	run.openSink = func(ctx context.Context, from *connection.Session) (recordSink, error) {
		sink, err := newCopySink(ctx, c, from, target, names[0], names[1])
		if err != nil {
			return nil, err
		}
		sink.mustAwait = run.group != ""
		return sink, nil
	}
	run.wantsAll = run.group == "" // a second run would copy the same records again
	return run.do(c)
}

// copySink produces records to another topic.
type copySink struct {
	client         *kgo.Client
	topic          string
	keepsPartition bool
	partitioner    records.Partitioner // if it hashes a key, that wins over keepsPartition
	placer         *analysis.KeyPlacer // the partitioner, if it follows the keys of the target; otherwise nil
	hasRefused     bool                // the placer has refused a record, and no later one may overtake it
	// mustAwait says that flush waits until all records are acknowledged, because their offsets are
	// committed next.
	mustAwait bool
	refusals  refusalWatcher
	limit     *producing.Limit

	ctx    context.Context // ends when nothing was acknowledged for copyTimeout
	cancel func()
	mu     struct {
		sync.Mutex
		failure    error // of the first record that failed
		underWay   int   // records that were sent and are not acknowledged
		stallTimer *time.Timer
	}
}

// newCopySink connects to the cluster of the target, and creates the topic there if it does not
// exist. The session from is for the cluster of the source.
func newCopySink(ctx context.Context, c *cli.Context, from *connection.Session, target connection.Settings, source, topic string) (*copySink, error) {
	partitioner, err := cmdline.ReadPartitioner(c)
	if err != nil {
		return nil, err
	}
	described, err := from.Cluster.DescribeTopics(from.Ctx, source)
	if err != nil {
		return nil, err
	}
	if delivered := described[0].Configs[config.ScheduleTarget]; delivered != "" {
		return nil, exit.Refuse("%s is a schedule topic. A copy would not know which of its records were delivered, and would deliver all of them again. "+
			"Copy its target %s for the delivered records. A mirror also copies pending timers: see 'kraftgo manual mirrors'", source, delivered)
	}
	to, err := connection.OpenWith(ctx, target, connection.ReachTimeout)
	if err != nil {
		return nil, err
	}
	defer to.Close()
	detail, err := to.Cluster.Topic(to.Ctx, topic)
	// The address of --to-server may be in the cluster of SOURCE. If a topic were copied to itself
	// with --follow, it would grow for ever.
	if err == nil && detail.ID != (kadm.TopicID{}) && base64.RawURLEncoding.EncodeToString(detail.ID[:]) == described[0].ID {
		return nil, fmt.Errorf("%s would be copied to itself: --to-server is in the cluster of SOURCE; name another topic, or another cluster", topic)
	}
	count := len(detail.Partitions)
	isNew := errors.Is(err, kerr.UnknownTopicOrPartition)
	if isNew {
		count = len(described[0].Partitions)
		err = createTarget(c, from, to, &described[0], topic)
	} else if err == nil && !c.Bool("force") {
		err = checkTargetKeepsRecords(c, from, to, &described[0], detail)
	}
	if err != nil {
		return nil, err
	}
	out := &copySink{topic: topic, keepsPartition: count == len(described[0].Partitions), partitioner: partitioner}
	out.limit = producing.FindLimit(to.Ctx, to.Client, topic)
	// The placer needs the client, so the client gets it indirectly.
	byKey := records.Partitioner(func(key []byte, partitions int) (int32, bool) {
		if out.partitioner == nil {
			return records.AnyPartition, false
		}
		return out.partitioner(key, partitions)
	})
	options := []kgo.Opt{
		kgo.RecordPartitioner(byKey), kgo.UnknownTopicRetries(unknownTopicRetries),
		kgo.ProducerBatchCompression(kgo.Lz4Compression(), kgo.NoCompression()), kgo.WithHooks(&outageReporter{c: c}),
		out.limit.Option(),
	}
	options = append(options, producing.WatchResponses(to.Client, out.refusals.noteResponse, out.limit.NoteResponse)...)
	out.ctx, out.cancel = context.WithCancel(context.Background())
	out.mu.stallTimer = time.AfterFunc(copyTimeout, func() {
		out.fail(exit.Refuse("copy to %s: nothing was acknowledged for %s", topic, copyTimeout))
		out.cancel()
	})
	out.mu.stallTimer.Stop()
	out.client, err = kgo.NewClient(append(target.Options, options...)...)
	if err != nil || isNew || partitioner != nil {
		return out, err
	}
	out.placer = placeInTarget(ctx, c, from.Client, out.client, source, topic, out.keepsPartition)
	if out.placer != nil {
		out.partitioner = out.placer.Partition
	}
	return out, nil
}

func (s *copySink) close() {
	s.mu.stallTimer.Stop()
	s.client.Close()
	s.cancel()
}

const (
	// copyTimeout is how long the copy waits while nothing is acknowledged.
	copyTimeout = time.Minute
	// unknownTopicRetries is how often the client asks again for a topic that was just created.
	unknownTopicRetries = 20
)

// add implements [recordSink].
func (s *copySink) add(r *kgo.Record) {
	record := &kgo.Record{Topic: s.topic, Partition: records.AnyPartition, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	if s.keepsPartition && !s.partitioner.Hashes(r.Key) {
		record.Partition = r.Partition
	}
	partition, offset := r.Partition, r.Offset
	if err := s.placer.Check(record); err != nil {
		s.hasRefused = true
		s.fail(exit.Refuse("copy to %s: offset %d in partition %d of the source: %w", s.topic, offset, partition, err))
	}
	if s.hasRefused {
		return
	}
	s.countUnderWay(1)
	// This call may wait until the client has room for the record. It does not end when the user
	// interrupts the run: a record that was read is also copied.
	s.client.Produce(s.ctx, record, func(_ *kgo.Record, err error) {
		s.countUnderWay(-1)
		if err != nil {
			place := fmt.Sprintf("offset %d in partition %d of the source", offset, partition)
			s.refusals.noteFailure(record, err, "%s", place)
			s.fail(exit.Refuse("copy to %s: %w", s.topic, s.limit.Explain("the record at "+place, record, err)))
		}
	})
}

// countUnderWay counts a record that is sent (1), or that was acknowledged or has failed (-1). The
// timer for copyTimeout runs while records are under way, and starts again with each -1.
func (s *copySink) countUnderWay(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.mu.underWay
	switch s.mu.underWay += change; {
	case s.mu.underWay == 0:
		s.mu.stallTimer.Stop()
	case before == 0 || change < 0:
		s.mu.stallTimer.Reset(copyTimeout)
	}
}

// fail notes why a record could not be copied. Only the first reason counts.
func (s *copySink) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.failure == nil {
		s.mu.failure = err
	}
}

// flush implements [recordSink].
func (s *copySink) flush() error {
	if s.mustAwait {
		return s.finish()
	}
	return s.explainFailure()
}

// explainFailure returns why the first record has failed, or nil if none has.
func (s *copySink) explainFailure() error {
	s.mu.Lock()
	failure := s.mu.failure
	s.mu.Unlock()
	cluster := operate.NewClient(s.client)
	if reason := s.refusals.explain(failure); reason != nil {
		if mirror, _ := mirrors.OfTopic(s.ctx, cluster, s.topic); mirror == "" {
			// The client may still be failing the records before the invalid one.
			_ = s.client.Flush(s.ctx) // the refusal matters more than its error
			return s.refusals.withCulprit(exit.Refuse("copy to %s: %w", s.topic, reason))
		}
	}
	return mirrors.ExplainRefusedWrite(s.ctx, cluster, s.topic, failure)
}

// finish implements [recordSink]. It waits until all records are acknowledged or have failed.
func (s *copySink) finish() error {
	err := s.client.Flush(s.ctx)
	return cmp.Or(s.explainFailure(), err)
}
