//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// outage is a way in which a broker is stopped, killed, suspended or made to hang.
type outage struct {
	name       string
	signal     syscall.Signal
	controller bool // the broker is the controller; false: it is another one
	diskHangs  bool // the broker's disk hangs, and no signal is sent; needs root, and is measured with kraftgo only
}

var outages = []outage{
	{name: "kill -9 of a broker", signal: syscall.SIGKILL},
	{name: "kill -9 of the controller", signal: syscall.SIGKILL, controller: true},
	{name: "SIGTERM of a broker", signal: syscall.SIGTERM},
	{name: "SIGTERM of the controller", signal: syscall.SIGTERM, controller: true},
	{name: "SIGSTOP of a broker", signal: syscall.SIGSTOP},
	{name: "SIGSTOP of the controller", signal: syscall.SIGSTOP, controller: true},
	{name: "hung disk of a broker", diskHangs: true},
}

// These are the timeouts of the client that writes. produceTimeout is how long a produce request
// may take at the broker. The client waits for the response to a produce request for produceTimeout
// and responseTimeout together. For any other response, it waits for responseTimeout.
//
// The timeouts are short, since the client library (franz-go) is slow to leave a suspended broker.
// It has up to five produce requests in flight, and looks for the new leader only after each of
// them has timed out on two connections. With longer timeouts, the test would measure how long this
// takes, and not how soon there is a new leader.
const produceTimeout, responseTimeout = 100 * time.Millisecond, 100 * time.Millisecond

// failover has the flags of 'bench failover', and the directory for all data.
type failover struct {
	partitions, rate int
	binary, script   string
	dir              string
	runs, kafkaRuns  int

	kafkaSettings []string // further lines for the brokers of Kafka
}

// failoverCommand measures for how long partitions accept no records after the outage of a broker,
// and prints a table with a row for each kind of outage.
func failoverCommand(args []string) error {
	f := failover{}
	flags := flag.NewFlagSet("failover", flag.ContinueOnError)
	flags.StringVar(&f.binary, "kraftgo", "", "path of the kraftgo binary")
	flags.StringVar(&f.script, "peer", "cluster/tests/e2e/peer", "path of the script that runs Apache Kafka; empty: kraftgo alone")
	flags.IntVar(&f.partitions, "partitions", 60, "how many partitions the topic has, with three replicas each")
	flags.IntVar(&f.rate, "rate", 100, "records a second to each partition")
	flags.IntVar(&f.runs, "runs", 20, "how many outages of each kind to measure")
	flags.IntVar(&f.kafkaRuns, "peer-runs", -1, "the same for Apache Kafka, whose runs take three times as long; -1: as many as -runs")
	only := flags.String("only", "", "measure only the kinds of outage whose names begin with this text")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var err error
	if f.dir, err = os.MkdirTemp("", "failover-"); err != nil {
		return err
	}
	defer os.RemoveAll(f.dir)
	brokers := []string{"kraftgo"}
	if f.script != "" {
		brokers = append(brokers, "kafka")
	}
	fmt.Printf("Three brokers, %d partitions with three replicas, acks=all, %d records a second to each partition. The figure of a run is the longest pause between two acknowledgements of a partition. The column lost has the number of records that are lost, doubled, moved to another offset, reordered or malformed.\n\n", f.partitions, f.rate)
	fmt.Print("| outage | brokers | runs | median | worst | lost | |\n|---|---|---|---|---|---|---|\n")
	for _, e := range outages {
		if !strings.HasPrefix(e.name, *only) {
			continue
		}
		for _, name := range brokers {
			if e.diskHangs && name != "kraftgo" {
				continue
			}
			if err := f.repeat(name, e); err != nil {
				return fmt.Errorf("%s, %s: %w", name, e.name, err)
			}
		}
	}
	return nil
}

// repeat measures one kind of outage as often as the flags say, each time with a new cluster. It
// then prints a row of the table. The parameter name says which brokers to measure: kraftgo or
// kafka.
func (f *failover) repeat(name string, e outage) error {
	var gaps []time.Duration
	wrongRecords, acknowledged, runs := 0, 0, f.runs
	if name == "kafka" && f.kafkaRuns >= 0 {
		runs = f.kafkaRuns
	}
	if runs == 0 {
		return nil
	}
	for i := range runs {
		gap, v, err := f.measureOnce(fmt.Sprintf("%s/%s-%d-%s", f.dir, name, i, strings.ReplaceAll(e.name, " ", "-")), name, e)
		if err != nil {
			return err
		}
		if !v.OK() {
			wrongRecords += v.Lost + v.Moved + v.Doubled + v.Reordered + v.Malformed
			fmt.Println(v)
		}
		acknowledged += v.Acked
		gaps = append(gaps, gap)
	}
	slices.Sort(gaps)
	round := func(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
	fmt.Printf("| %s | %s | %d | %s | %s | %d | of %d acknowledged |\n", e.name, name, runs, round(gaps[len(gaps)/2]), round(gaps[len(gaps)-1]), wrongRecords, acknowledged)
	return nil
}

// measureOnce causes the outage of one broker of a new cluster while a client writes. It returns
// the longest pause between two acknowledgements of a partition (gap), and how many records are
// lost or otherwise wrong (v).
func (f *failover) measureOnce(dir, name string, e outage) (gap time.Duration, v acked.Verdict, err error) {
	b, causeOutage, err := f.start(dir, name, e)
	if err != nil {
		return 0, v, err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	return f.measureOutage(b, "t", e, causeOutage)
}

// measureOutage is measureOnce for a running cluster, in which it creates the topic.
func (f *failover) measureOutage(b *broker, topic string, e outage, causeOutage outageFunc) (gap time.Duration, v acked.Verdict, err error) {
	undo := func() error { return nil }
	defer func() { err = errors.Join(err, undo()) }()
	seeds := strings.Split(b.addr, ",")
	c, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(acked.RetryPause))
	if err != nil {
		return 0, v, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(c).CreateTopic(ctx, int32(f.partitions), 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}, topic); err != nil {
		return 0, v, err
	}
	pause(2 * time.Second)
	w, err := acked.Start(acked.Options{
		Seeds: seeds, Topic: topic, Partitions: f.partitions, Rate: f.rate, ValueSize: 100,
		ClientOptions: []kgo.Opt{kgo.ProduceRequestTimeout(produceTimeout), kgo.RequestTimeoutOverhead(responseTimeout)},
	})
	if err != nil {
		return 0, v, err
	}
	pause(8 * time.Second)
	victim, err := findController(ctx, c)
	if err != nil {
		return 0, v, err
	}
	if !e.controller {
		victim = victim%int32(len(seeds)) + 1
	}
	before := time.Now()
	if undo, err = causeOutage(victim); err != nil {
		return 0, v, err
	}
	// Wait until each partition has an acknowledgement that came at least a second after the outage
	// began.
	for deadline := before.Add(90 * time.Second); w.CountSilent(before.Add(time.Second)) > 0; pause(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			return 0, v, fmt.Errorf("%d partitions take no records after 90 s", w.CountSilent(before.Add(time.Second)))
		}
	}
	pause(2 * time.Second)
	gap, _, _ = w.LongestPause(before, time.Now())
	if err := undo(); err != nil {
		return 0, v, err
	}
	undo = func() error { return nil }
	if err := w.Stop(ctx); err != nil {
		return 0, v, err
	}
	v, err = w.Check(ctx)
	return gap, v, err
}

// findController returns the id of the controller. It sends a DescribeQuorum request, since Kafka's
// metadata responses may name any broker as controller.
func findController(ctx context.Context, c *kgo.Client) (int32, error) {
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	a, err := q.RequestWith(ctx, c)
	if err != nil {
		return 0, err
	}
	if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("find the controller: want one partition in the response about the quorum, got %+v", a)
	}
	return a.Topics[0].Partitions[0].LeaderID, nil
}

// outageFunc causes the outage of the broker with the given id. The result undo ends the outage if
// that is possible, such as for a suspended process, and else does nothing.
type outageFunc func(id int32) (undo func() error, err error)

// bySignal returns an outageFunc that calls send with the outage's signal.
func (e outage) bySignal(send func(id int32, s syscall.Signal) error) outageFunc {
	return func(id int32) (func() error, error) {
		undo := func() error {
			if e.signal != syscall.SIGSTOP {
				return nil
			}
			return send(id, syscall.SIGCONT)
		}
		return undo, send(id, e.signal)
	}
}

// start starts three brokers with the ids 1 to 3, and returns the function that causes the outage
// of one of them.
func (f *failover) start(dir, name string, e outage) (*broker, outageFunc, error) {
	if name == "kafka" {
		b, err := startKafka(f.script, f.dir, 3, -1, f.kafkaSettings...)
		if err != nil {
			return nil, nil, err
		}
		return b, e.bySignal(func(id int32, s syscall.Signal) error { return syscall.Kill(b.pids[id-1], s) }), nil
	}
	dirs, disks := numberedDirs(dir, 3), []*disk(nil)
	if e.diskHangs {
		for i, d := range dirs {
			made, err := makeDisk(d)
			if err != nil {
				return nil, nil, errors.Join(err, removeDisks(disks))
			}
			disks, dirs[i] = append(disks, made), made.mount+"/data"
		}
	}
	nodes, err := startNodes(f.binary, dir, dirs)
	if err != nil {
		return nil, nil, errors.Join(err, removeDisks(disks))
	}
	b := &broker{name: name, stop: func() error { return errors.Join(stopNodes(nodes), removeDisks(disks)) }}
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.client)
	}
	b.addr = strings.Join(addresses, ",")
	if e.diskHangs {
		return b, func(id int32) (func() error, error) { return disks[id-1].thaw, disks[id-1].freeze() }, nil
	}
	return b, e.bySignal(func(id int32, s syscall.Signal) error { return nodes[id-1].cmd.Process.Signal(s) }), nil
}
