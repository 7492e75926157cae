package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/format"
)

// mirrorBench measures how topics are copied from one broker of Apache Kafka to one node of kraftgo.
type mirrorBench struct {
	binary, jars, dir            string
	pairs, megabytes, partitions int
	idle                         time.Duration
	source                       *broker
}

func mirrorCommand(args []string) (err error) {
	var m mirrorBench
	home, err := kafkaHome()
	if err != nil {
		return err
	}
	flags := flag.NewFlagSet("mirror", flag.ContinueOnError)
	flags.StringVar(&m.binary, "kraftgo", "", "path of the kraftgo binary")
	script := flags.String("peer", "cluster/e2e/peer", "path of the script that runs Apache Kafka")
	flags.StringVar(&m.jars, "jars", filepath.Join(home, "..", "connect", "jars"), "directory with the jars of MirrorMaker 2, which 'cluster/e2e/clients/install connect' makes")
	flags.IntVar(&m.pairs, "pairs", 3, "how often each figure is measured")
	flags.IntVar(&m.megabytes, "mb", 2000, "megabytes of the records of 1 KiB that are copied; those of 100 B have a quarter of that")
	flags.IntVar(&m.partitions, "partitions", 10_000, "how many idle partitions, in topics of 100")
	flags.DurationVar(&m.idle, "idle", time.Minute, "how long idle partitions are measured")
	only := flags.String("only", "rate,delay,cutover,idle", "the measurements")
	if err := flags.Parse(args); err != nil {
		return err
	}
	measurements := map[string]func() error{"rate": m.measureRates, "delay": m.measureDelays, "cutover": m.measureCutOver, "idle": m.measureIdle}
	names := strings.Split(*only, ",")
	if slices.ContainsFunc(names, func(name string) bool { return measurements[name] == nil }) {
		return fmt.Errorf("-only %s: want some of rate, delay, cutover and idle", *only)
	}
	if m.dir, err = os.MkdirTemp("", "mirror-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(m.dir)) }()
	if m.source, err = startKafka(*script, m.dir, 1, -1); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.source.stop(), os.RemoveAll(filepath.Join(home, "run"))) }()
	fmt.Print("Figures are minimum / **median** / maximum. The ratio is the mirror's figure divided by the other of the same pair.\n\n| what | mirror | other | ratio |\n|---|---|---|---|\n")
	for _, name := range names {
		if err := measurements[name](); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// mirrorTarget is a new node of kraftgo. Its pids include that of MirrorMaker, if that copies to it.
type mirrorTarget struct {
	*broker
	client *kgo.Client
	dir    string
}

// withTarget starts a node, calls f, and removes the node.
func (m *mirrorBench) withTarget(f func(t *mirrorTarget) error) (err error) {
	t := &mirrorTarget{}
	if t.dir, err = os.MkdirTemp(m.dir, ""); err != nil {
		return err
	}
	if t.broker, err = startKraftgoCluster(m.binary, t.dir+"/data", 1); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.stop(), os.RemoveAll(t.dir)) }()
	if t.client, err = kgo.NewClient(kgo.SeedBrokers(t.addr), kgo.MetadataMinAge(10*time.Millisecond)); err != nil {
		return err
	}
	defer t.client.Close()
	return f(t)
}

const benchMirror = "bench"

func (m *mirrorBench) startMirror(t *mirrorTarget, topics string) error {
	_, err := operate.NewClient(t.client).CreateMirror(context.Background(), benchMirror, operate.MirrorOptions{Servers: []string{m.source.addr}, Topics: topics}, nil, false)
	return err
}

// mirrorMakerSettings has larger batches and buffers than the defaults, with which MirrorMaker is
// much slower.
const mirrorMakerSettings = `clusters=a,b
a->b.enabled=true
b->a.emit.heartbeats.enabled=false
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
tasks.max=2
b.producer.batch.size=524288
a.consumer.max.poll.records=5000
a.consumer.receive.buffer.bytes=-1
b.producer.send.buffer.bytes=-1
replication.factor=1
offset-syncs.topic.replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
`

// startMirrorMaker starts MirrorMaker 2, which ends with the target.
func (m *mirrorBench) startMirrorMaker(t *mirrorTarget, topic, compression string) error {
	file := filepath.Join(t.dir, "mm2.properties")
	text := fmt.Sprintf("%sa.bootstrap.servers=%s\nb.bootstrap.servers=%s\na->b.topics=%s\nb.producer.compression.type=%s\n", mirrorMakerSettings, m.source.addr, t.addr, topic, compression)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return err
	}
	cmd := exec.Command("java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", filepath.Join(m.jars, "*"), "org.apache.kafka.connect.mirror.MirrorMaker", file)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	stopNode := t.stop
	t.pids, t.stop = append(t.pids, cmd.Process.Pid), func() error {
		return errors.Join(cmd.Process.Signal(syscall.SIGKILL), ignoreExit(cmd.Wait()), stopNode())
	}
	return nil
}

// waitForRecords waits until the topics have at least n records together, and returns how many they have.
func (t *mirrorTarget) waitForRecords(n int, topics ...string) (have int, err error) {
	err = retryFor(10*time.Minute, func() error {
		ends, err := kadm.NewClient(t.client).ListEndOffsets(context.Background(), topics...)
		have = 0
		ends.Each(func(o kadm.ListedOffset) { have += int(max(o.Offset, 0)) })
		if have >= n {
			return nil
		}
		pause(25 * time.Millisecond * time.Duration(len(topics)))
		return errors.Join(fmt.Errorf("%d of %d records have arrived", have, n), err)
	})
	return have, err
}

// besideMirrorMaker lets the mirror and MirrorMaker copy a topic in turn, and prints a row for each
// of the figures that measure returns. The function topic is called before each run.
func (m *mirrorBench) besideMirrorMaker(rows []string, compression string, topic func() (string, error), measure func(t *mirrorTarget, topic string) ([]float64, error)) error {
	var runs [2][][]float64
	for i := range 2 * m.pairs {
		side := (i + 1) / 2 % 2 // the mirror, MirrorMaker twice, the mirror twice, and so on
		name, err := topic()
		if err != nil {
			return err
		}
		others, err := m.source.othersShare(2 * time.Second)
		if err != nil {
			return err
		}
		err = m.withTarget(func(t *mirrorTarget) (err error) {
			if side == 0 {
				err = m.startMirror(t, name)
			} else {
				err = m.startMirrorMaker(t, name, compression)
			}
			if err != nil {
				return err
			}
			figures, err := measure(t, name)
			runs[side] = append(runs[side], figures)
			fmt.Fprintf(os.Stderr, "%s, %s: %.4g; before it, other processes used %.0f %% of the CPUs\n", name, []string{"mirror", "MirrorMaker"}[side], figures, 100*others)
			return err
		})
		if err != nil {
			return err
		}
	}
	printPairs(rows, runs)
	return nil
}

// printPairs prints a row for each figure. The indexes of runs are the side, the pair and the figure.
func printPairs(rows []string, runs [2][][]float64) {
	for figure, row := range rows {
		var ours, others, ratios []float64
		for pair := range runs[0] {
			a, b := runs[0][pair][figure], runs[1][pair][figure]
			ours, others, ratios = append(ours, a), append(others, b), append(ratios, a/b)
		}
		fmt.Printf("| %s | %s | %s | %s |\n", row, formatSpread(ours), formatSpread(others), formatSpread(ratios))
	}
}

// measureRates copies topics that are complete. The first quarter of each is not measured, so that
// the start of MirrorMaker and most of the work of Java's compiler do not count.
func (m *mirrorBench) measureRates() error {
	for _, load := range []struct {
		size, megabytes int
		compression     string
	}{{1024, m.megabytes, "none"}, {100, m.megabytes / 4, "lz4"}} {
		topic, records := fmt.Sprint("rate-", load.size), load.megabytes*1e6/load.size
		if _, err := m.source.run(-1, "produce", "-topic", topic, "-partitions", "12", "-size", strconv.Itoa(load.size), "-records", strconv.Itoa(records), "-compression", load.compression, "-values", "20000"); err != nil {
			return err
		}
		syscall.Sync() // else the first run shares the disk with Kafka's records
		what := fmt.Sprintf("beside MirrorMaker, records of %d B, compression %s: ", load.size, load.compression)
		rows := []string{what + "thousand records/s", what + "CPU per record, us"}
		err := m.besideMirrorMaker(rows, load.compression, func() (string, error) { return topic, nil }, func(t *mirrorTarget, topic string) ([]float64, error) {
			first, err := t.waitForRecords(records/4, topic)
			if err != nil || first >= records {
				return nil, errors.Join(err, errors.New("no part of the copying could be measured; a larger -mb may help"))
			}
			begin := time.Now()
			before, beforeErr := t.cpu()
			_, err = t.waitForRecords(records, topic)
			after, afterErr := t.cpu()
			measured := float64(records - first)
			return []float64{measured / since(begin) / 1e3, (after - before) / measured * 1e6}, errors.Join(err, beforeErr, afterErr)
		})
		if err := errors.Join(err, m.source.deleteTopic(topic)); err != nil {
			return err
		}
	}
	return nil
}

// measureDelays measures the time from a producer at the source to a consumer at the target.
func (m *mirrorBench) measureDelays() error {
	const what = "beside MirrorMaker, 20,000 records/s of 1 KiB, from producer to consumer of the copy: "
	topic := func() (string, error) {
		m.source.topics++
		name := fmt.Sprint("delay-", m.source.topics)
		_, err := m.source.run(-1, "produce", "-topic", name, "-partitions", "12", "-size", "1024", "-records", "200000") // to warm up
		return name, err
	}
	return m.besideMirrorMaker([]string{what + "p50, ms", what + "p99, ms", what + "longest, ms"}, "none", topic, func(t *mirrorTarget, topic string) ([]float64, error) {
		if _, err := t.waitForRecords(200_000, topic); err != nil {
			return nil, err
		}
		r, err := m.source.run(-1, "e2e", "-topic", topic, "-copied-to", t.addr, "-size", "1024", "-rate", "20000", "-seconds", "20")
		return []float64{r.P50, r.P99, r.Max}, errors.Join(err, m.source.deleteTopic(topic))
	})
}

// fillPartitions creates topics of 100 partitions, and writes a record to each partition.
func fillPartitions(addr, prefix string, partitions int) (topics []string, err error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	for i := range (partitions + 99) / 100 {
		topics = append(topics, fmt.Sprint(prefix, i))
		if _, err := kadm.NewClient(c).CreateTopic(ctx, 100, 1, nil, topics[i]); err != nil {
			return nil, err
		}
		var records []*kgo.Record
		for p := range int32(100) {
			records = append(records, &kgo.Record{Topic: topics[i], Partition: p, Value: make([]byte, 100)})
		}
		if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return nil, err
		}
	}
	return topics, nil
}

func (m *mirrorBench) measureCutOver() error {
	topics, err := fillPartitions(m.source.addr, "quiet-", 1000)
	var seconds []float64
	for i := 0; i < m.pairs && err == nil; i++ {
		err = m.withTarget(func(t *mirrorTarget) error {
			if err := m.startMirror(t, "quiet-.*"); err != nil {
				return err
			}
			if _, err := t.waitForRecords(1000, topics...); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			begin := time.Now()
			s, err := operate.NewClient(t.client).CutOver(ctx, benchMirror, operate.CutOverOptions{})
			seconds = append(seconds, since(begin))
			if err == nil && len(s.Topics) != len(topics) {
				err = fmt.Errorf("%d of %d topics were cut over: %q", len(s.Topics), len(topics), s.Refusals)
			}
			return err
		})
	}
	if err == nil {
		fmt.Printf("| cut-over of 1,000 quiet partitions, s | %s | | |\n", formatSpread(seconds))
	}
	return err
}

// waitForCheckpoint waits until n partitions have a recovery point above 0. A node begins the
// checkpoint a minute after a write, and is not idle until it has synced the files of each log.
func (t *mirrorTarget) waitForCheckpoint(n int) error {
	return retryFor(15*time.Minute, func() error {
		pause(time.Second)
		b, err := os.ReadFile(filepath.Join(t.dir, "data1", "logs", format.RecoveryPointFile))
		if err != nil {
			return err
		}
		points, err := format.ParseLogOffsets(b)
		if have := len(slices.DeleteFunc(points, func(p format.LogOffset) bool { return p.Offset == 0 })); have < n {
			return errors.Join(fmt.Errorf("%d of %d partitions have a checkpoint", have, n), err)
		}
		return err
	})
}

// measureIdle measures two nodes at the same time: one mirrors the topics, and the other has the
// same topics and records from a producer.
func (m *mirrorBench) measureIdle() error {
	topics, err := fillPartitions(m.source.addr, "idle-", m.partitions)
	var runs [2][][]float64
	measure := func(mirrored, plain *mirrorTarget) error {
		if err := m.startMirror(mirrored, "idle-.*"); err != nil {
			return err
		}
		_, fillErr := fillPartitions(plain.addr, "idle-", m.partitions)
		if _, err := mirrored.waitForRecords(100*len(topics), topics...); err != nil || fillErr != nil {
			return errors.Join(err, fillErr)
		}
		if err := errors.Join(mirrored.waitForCheckpoint(100*len(topics)), plain.waitForCheckpoint(100*len(topics))); err != nil {
			return err
		}
		var errs []error
		cpu := func(t *mirrorTarget) float64 { used, err := t.cpu(); errs = append(errs, err); return used }
		before, begin := []float64{cpu(mirrored), cpu(plain)}, time.Now()
		pause(m.idle)
		for side, t := range []*mirrorTarget{mirrored, plain} {
			share := (cpu(t) - before[side]) / since(begin)
			pss, err := t.resident()
			runs[side], errs = append(runs[side], []float64{100 * share, float64(pss) / 1e6}), append(errs, err)
		}
		return errors.Join(errs...)
	}
	for i := 0; i < m.pairs && err == nil; i++ {
		err = m.withTarget(func(mirrored *mirrorTarget) error {
			return m.withTarget(func(plain *mirrorTarget) error { return measure(mirrored, plain) })
		})
	}
	if err == nil {
		what := fmt.Sprintf("%d idle partitions, beside the same without a mirror: ", 100*len(topics))
		printPairs([]string{what + "CPU, % of one core", what + "memory (Pss), MB"}, runs)
	}
	return err
}
