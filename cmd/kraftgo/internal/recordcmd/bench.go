package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/signal"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/loadtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

const benchHelp = "\n\nWithout TOPIC, a topic is created for the measurement, and deleted after it.\nCtrl-C ends the measurement early, with the result so far."

// BenchCommand returns 'kraftgo size'.
func BenchCommand() *cli.Command {
	size := &cli.IntFlag{Name: "size", Value: 1024, Usage: "`BYTES` of a record's value"}
	duration := &cli.DurationFlag{Name: "duration", Value: 10 * time.Second, Usage: "how long, a `TIME` as 30s or 5m"}
	records := &cli.Int64Flag{Name: "records", Usage: "end after `N` records", DefaultText: "no limit"}
	clients := &cli.IntFlag{Name: "clients", Value: 1, Usage: "`N` clients at the same time, each with its own connections"}
	partitions := &cli.IntFlag{Name: "partitions", Value: 6, Usage: "number of `PARTITIONS` of the topic that is created if you name none"}
	replicas := &cli.IntFlag{Name: "replicas", Value: -1, Usage: "the replication factor of that topic, in `REPLICAS` per partition; -1: the broker's default", DefaultText: "the broker's"}
	byPartition := &cli.BoolFlag{Name: "by-partition", Usage: "also print each partition"}
	writing := []cli.Flag{
		&cli.StringFlag{Name: "acks", Value: "all", Usage: "which `REPLICAS` must acknowledge a record: all (the in-sync replicas) or 1 (the leader)"},
		&cli.StringFlag{Name: "compression", Value: "none", Usage: "`CODEC`: none, gzip, snappy, lz4 or zstd"},
		&cli.DurationFlag{Name: "linger", Usage: "how long a batch waits for more records, a `TIME`", DefaultText: "not at all"},
	}
	common := []cli.Flag{duration, records, clients, partitions, replicas, byPartition, output.FormatFlag()}
	return &cli.Command{
		Name: "bench", Usage: "measure the throughput and latency of a cluster",
		Subcommands: []*cli.Command{
			{
				Name: "produce", Usage: "write records, and measure throughput and acknowledgement latency", UsageText: "kraftgo bench produce [TOPIC] [flags]",
				Description: cmdline.Example("  kraftgo bench produce\n  kraftgo bench produce --rate 5000 --duration 1m --by-partition") + benchHelp +
					"\n\nWithout --rate, the latencies include the wait in the client's buffer.",
				Flags: connection.Flags(slices.Concat([]cli.Flag{
					size, &cli.Float64Flag{Name: "rate", Usage: "`N` records per second", DefaultText: "as many as the cluster accepts"},
				}, writing, common)...),
				Action: func(c *cli.Context) error { return bench(c, loadtest.Produce) },
			},
			{
				Name: "consume", Usage: "read the records of a topic, and measure throughput", UsageText: "kraftgo bench consume [TOPIC] [flags]",
				Description: cmdline.Example("  kraftgo bench consume orders\n  kraftgo bench consume orders --clients 3 --format json") + benchHelp +
					"\n\nWithout TOPIC, the command first writes the records to read. This takes the whole --duration, or until --records are written.",
				Flags:  connection.Flags(slices.Concat([]cli.Flag{size}, common)...),
				Action: func(c *cli.Context) error { return bench(c, loadtest.Consume) },
			},
			{
				Name: "latency", Usage: "write and read records, and measure end-to-end latency", UsageText: "kraftgo bench latency [TOPIC] [flags]",
				Description: cmdline.Example("  kraftgo bench latency\n  kraftgo bench latency --rate 1000 --partitions 30 --by-partition") + benchHelp,
				Flags: connection.Flags(slices.Concat([]cli.Flag{
					size, &cli.Float64Flag{Name: "rate", Value: 100, Usage: "`N` records per second"},
				}, writing, common)...),
				Action: func(c *cli.Context) error { return bench(c, loadtest.EndToEnd) },
			},
		},
	}
}

// bench makes a measurement, and prints its result.
func bench(c *cli.Context, run func(context.Context, loadtest.Load) (loadtest.Result, error)) error {
	names, err := cmdline.ReadNames(c, "topic", 0, 1)
	if err != nil {
		return err
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	load, err := readLoad(c)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(c.Context, exit.EndSignals()...)
	defer stop()
	connection.NoteDefaultProfile(c)
	s, err := connection.Open(c)
	if err != nil {
		return err
	}
	defer s.Close()
	load.Options = append(s.Options[:len(s.Options):len(s.Options)], load.Options...)
	if len(names) == 1 {
		detail, err := s.Cluster.Topic(s.Ctx, names[0])
		if err != nil {
			return err
		}
		load.Topic, load.Partitions = names[0], int32(len(detail.Partitions))
	} else {
		remove, err := makeBenchTopic(c, s, &load)
		if err != nil {
			return err
		}
		defer remove()
		if c.Command.Name == "consume" {
			filling := load
			fmt.Fprintln(c.App.ErrWriter, "kraftgo: writing the records to read")
			if _, err := loadtest.Produce(ctx, filling); err != nil {
				return exit.Refuse("%w", err)
			}
		}
	}
	load.Progress = func(r loadtest.Result) {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: %s, %.0f a second\n", plural.Count(r.Records, "record"), r.PerSecond)
	}
	result, err := run(ctx, load)
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || err == nil && result.Records == 0) {
		return exit.Interrupted(errors.New("ended by a signal before anything was measured"))
	}
	if err != nil {
		return exit.Refuse("%w", err)
	}
	if result.Records == 0 {
		return exit.Refuse("there was no record in %s", load.Topic)
	}
	return output.PrintData(c, result, func(t *output.Table) { printMeasurement(t, &result, c.Bool("by-partition")) })
}

// readLoad returns the load that the flags say. Its field Options has only the options that come
// from the flags of this command. The caller adds those for the connection.
func readLoad(c *cli.Context) (loadtest.Load, error) {
	l := loadtest.Load{Clients: c.Int("clients"), Size: c.Int("size"), Rate: c.Float64("rate"), Records: c.Int64("records"), Duration: c.Duration("duration")}
	switch {
	case l.Clients < 1 || l.Clients > 1000:
		return l, fmt.Errorf("--clients %d: want 1 to 1000", l.Clients)
	case l.Size < 8 || l.Size > records.MaxLineBytes:
		return l, fmt.Errorf("--size %d: want 8 to %d bytes", l.Size, records.MaxLineBytes)
	case (c.IsSet("rate") || c.Command.Name == "latency") && !(l.Rate > 0):
		return l, fmt.Errorf("--rate %v: want more than 0", l.Rate)
	case c.IsSet("records") && l.Records < 1:
		return l, fmt.Errorf("--records %d: want a number from 1", l.Records)
	case l.Duration <= 0:
		return l, fmt.Errorf("--duration %s: want more than 0", l.Duration)
	case c.Int("partitions") < 1 || c.Int("partitions") > 1<<20:
		return l, fmt.Errorf("--partitions %d: want 1 to 1048576", c.Int("partitions"))
	case c.Int("replicas") == 0 || c.Int("replicas") < -1 || c.Int("replicas") > math.MaxInt16:
		return l, fmt.Errorf("--replicas %d: want 1 to 32767, or -1", c.Int("replicas"))
	case c.Duration("linger") < 0:
		return l, fmt.Errorf("--linger %s: want 0 or more", c.Duration("linger"))
	}
	if c.IsSet("records") && !c.IsSet("duration") {
		l.Duration = 0
	}
	if c.Command.Name == "consume" {
		return l, nil
	}
	switch acks := c.String("acks"); acks {
	case "all", "-1":
	case "1":
		l.Options = append(l.Options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	default:
		return l, fmt.Errorf("--acks %s: want all or 1", acks)
	}
	codec, ok := codecs[c.String("compression")]
	if !ok {
		return l, fmt.Errorf("--compression %s: want none, gzip, snappy, lz4 or zstd", c.String("compression"))
	}
	// The clients are made concurrently, and each would write to a shared list of codecs. So they get
	// a finished compressor. It is nil for none, and the empty list then rules out the default.
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		return l, err
	}
	l.Options = append(l.Options, kgo.WithCompressor(compressor), kgo.ProducerBatchCompression())
	l.Options = append(l.Options, kgo.ProducerLinger(c.Duration("linger")), kgo.UnknownTopicRetries(unknownTopicRetries))
	return l, nil
}

// makeBenchTopic creates a topic for a measurement, and sets the fields Topic and Partitions of l.
// It returns a function that deletes the topic.
func makeBenchTopic(c *cli.Context, s *connection.Session, l *loadtest.Load) (remove func(), err error) {
	l.Topic, l.Partitions = fmt.Sprintf("kraftgo-bench-%d", time.Now().UnixMilli()), int32(c.Int("partitions"))
	refusals, err := s.Cluster.CreateTopics(s.Ctx, operate.NewTopic{Partitions: l.Partitions, Replicas: int16(c.Int("replicas"))}, l.Topic)
	if err = errors.Join(err, refusals[l.Topic]); err != nil {
		return nil, err
	}
	return func() {
		// The measurement may have taken longer than the session's context lasts, so the session
		// needs a new context. It is one that no signal ends, so that the topic is deleted after
		// Ctrl-C too.
		s.Renew(context.Background())
		if refusals, err := s.Cluster.DeleteTopics(s.Ctx, l.Topic); errors.Join(err, refusals[l.Topic]) != nil {
			fmt.Fprintf(c.App.ErrWriter, "kraftgo: could not delete topic %s: %v\n", l.Topic, errors.Join(err, refusals[l.Topic]))
		}
	}, nil
}

func printMeasurement(t *output.Table, r *loadtest.Result, byPartition bool) {
	t.AddRow("records", r.Records)
	t.AddRow("seconds", fmt.Sprintf("%.1f", r.Seconds))
	t.AddRow("records/s", fmt.Sprintf("%.0f", r.PerSecond))
	t.AddRow("MB/s", fmt.Sprintf("%.1f", r.MBPerSec))
	hasLatency := r.Latency.Max > 0
	if hasLatency {
		for _, p := range []struct {
			name   string
			millis float64
		}{{"p50", r.Latency.P50}, {"p95", r.Latency.P95}, {"p99", r.Latency.P99}, {"p99.9", r.Latency.P999}, {"max", r.Latency.Max}} {
			t.AddRow(p.name, fmt.Sprintf("%.1f ms", p.millis))
		}
	}
	if !byPartition {
		return
	}
	t.StartTable()
	if !hasLatency {
		t.AddRow("PARTITION", "RECORDS")
		for _, p := range r.Partitions {
			t.AddRow(p.Partition, p.Records)
		}
		return
	}
	t.AddRow("PARTITION", "RECORDS", "MEAN-MS", "MAX-MS")
	for _, p := range r.Partitions {
		t.AddRow(p.Partition, p.Records, fmt.Sprintf("%.1f", p.Mean), fmt.Sprintf("%.1f", p.Max))
	}
}
