//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
)

// workLoad is a row of 'bench workers'. All its records are written at once, when the members wait.
type workLoad struct {
	name, text                  string
	records, keys, members      int
	workMillis, firstWorkMillis int
	mode                        string
	settings                    []string // of the group
	limit                       time.Duration
	// The topic has partitions, or one with 0. With isLopsided, all records go to the first.
	partitions int32
	isLopsided bool
}

// spreadPartitions is the size of a topic in an ordinary deployment.
const spreadPartitions = 12

// spreadLoad is an ordered queue of that size, with 10 ms of work for each record.
func spreadLoad(name, text string, keys, members int, isLopsided bool) workLoad {
	return workLoad{name, "12 partitions: " + text, min(400*members, 300*keys), keys, members, 10, 10, workers.Share, []string{orderByKey}, 20 * time.Second, spreadPartitions, isLopsided}
}

const orderByKey = "kraftgo.share.ordering=key"

var workLoads = []workLoad{
	{"burst", "unordered: 12,000 records, 32 members, 10 ms each", 12_000, 1000, 32, 10, 10, workers.Share, nil, 20 * time.Second, 0, false},
	{"keys", "12,000 records, 1,000 keys, 32 members, 10 ms each", 12_000, 1000, 32, 10, 10, workers.Share, []string{orderByKey}, 20 * time.Second, 0, false},
	{"hot", "one key, 32 members, 10 ms each", 300, 1, 32, 10, 10, workers.Share, []string{orderByKey}, 20 * time.Second, 0, false},
	{"fast", "10,000 keys, 4 members, no work", 300_000, 10_000, 4, 0, 0, workers.Share, []string{orderByKey}, 20 * time.Second, 0, false},
	{"slow", "as the second, but one member needs 100 ms", 12_000, 1000, 32, 10, 100, workers.Share, []string{orderByKey}, 20 * time.Second, 0, false},
	{"failing", "as the second, but for a minute, while one key with 1 % of the records fails", 200_000, 1000, 32, 10, 10, workers.Failing,
		[]string{orderByKey, "share.delivery.count.limit=10", "kraftgo.share.retry.delay.ms=7000"}, time.Minute, 0, false},
	spreadLoad("spread1", "1,000 keys, 1 member", 1000, 1, false),
	spreadLoad("spread3", "1,000 keys, 3 members", 1000, 3, false),
	spreadLoad("spread32", "1,000 keys, 32 members", 1000, 32, false),
	spreadLoad("lopsided1", "the backlog is in one, 1 member", 1000, 1, true),
	spreadLoad("lopsided18", "the backlog is in one, 18 members", 1000, 18, true),
	spreadLoad("spreadhot", "one key, 1 member", 1, 1, false),
}

// workersCommand measures queues on three brokers. It fails if an ordered queue breaks its order.
func workersCommand(args []string) error {
	flags := flag.NewFlagSet("workers", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	libraries := flags.String("libraries", "java44,librdkafka,franz-go", "the clients")
	var all []string
	for _, l := range workLoads {
		all = append(all, l.name)
	}
	for _, e := range workEvents {
		all = append(all, e.name)
	}
	rows := flags.String("rows", strings.Join(all, ","), "the loads and events")
	runs := flags.Int("runs", 3, "how often each load is measured")
	if err := flags.Parse(args); err != nil {
		return err
	}
	names := strings.Split(*rows, ",")
	loads := slices.DeleteFunc(slices.Clone(workLoads), func(l workLoad) bool { return !slices.Contains(names, l.name) })
	events := slices.DeleteFunc(slices.Clone(workEvents), func(e workEvent) bool { return !slices.Contains(names, e.name) })
	if *binary == "" || *runs < 1 || len(loads)+len(events) != len(names) {
		return fmt.Errorf("want -kraftgo, which 'just bench workers' gives, -runs above 0, and -rows from %s", flags.Lookup("rows").DefValue)
	}
	return inTempDir("", func(dir string) (err error) {
		w := workBench{binary: *binary}
		if w.nodes, err = startNodes(*binary, dir+"/data", numberedDirs(dir+"/data", 3)); err != nil {
			return err
		}
		w.broker = brokerOf(w.nodes)
		defer func() { err = errors.Join(err, w.broker.stop()) }()
		if w.client, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(w.broker.addr, ",")...)); err != nil {
			return err
		}
		defer w.client.Close()
		fmt.Println("| load | library | queue, records/s | one member of a consumer group, records/s | median ratio | brokers' CPU, us/record |\n|---|---|---|---|---|---|")
		for library := range strings.SplitSeq(*libraries, ",") {
			if w.program, err = prepareLibrary(library, "Workers", dir); err != nil {
				return err
			}
			for _, l := range loads {
				if err := w.printRow(l, library, *runs); err != nil {
					return fmt.Errorf("%s with %s: %w", l.name, library, err)
				}
			}
			for _, e := range events {
				if err := w.printWaits(e, library, *runs); err != nil {
					return fmt.Errorf("%s with %s: %w", e.name, library, err)
				}
			}
		}
		return nil
	})
}

type workBench struct {
	binary  string
	nodes   []*node
	broker  *broker
	client  *kgo.Client
	program []string
	topic   string // of the last run, and the name of its share group
	topics  int
}

func (w *workBench) printRow(l workLoad, library string, runs int) error {
	var rates, costs []float64
	for range runs {
		rate, cost, err := w.measureQueue(l)
		if err != nil {
			return err
		}
		rates, costs = append(rates, rate), append(costs, cost)
	}
	// Only one member of a consumer group can have a partition.
	l.mode, l.members, l.firstWorkMillis, l.limit = workers.Consumer, 1, l.workMillis, 2*time.Second
	alone, _, err := w.work(l, w.topic+"-consumer", func() error { return nil })
	if err != nil {
		return err
	}
	slices.Sort(rates)
	slices.Sort(costs)
	fmt.Printf("| %s | %s | %.0f | %.0f | %.2f | %.0f |\n", l.text, library, rates, alone, rates[runs/2]/alone, costs[runs/2]*1e6)
	return nil
}

// measureQueue returns the records per second of a new share group, and the brokers' CPU time for each.
func (w *workBench) measureQueue(l workLoad) (rate, cost float64, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	if err := w.createQueue(ctx, max(l.partitions, 1), l.settings...); err != nil {
		return 0, 0, err
	}
	var before float64
	rate, effects, err := w.work(l, w.topic, func() (err error) {
		if err = w.awaitMembers(ctx, l.members); err == nil {
			before, err = w.broker.cpu()
		}
		return cmp.Or(err, w.write(ctx, l))
	})
	after, cpuErr := w.broker.cpu()
	if err = errors.Join(err, cpuErr); err == nil && slices.Contains(l.settings, orderByKey) {
		err = effects.CheckOrder()
	}
	return rate, (after - before) / float64(effects.Records()), err
}

// createQueue creates the next topic, and gives its group some settings.
func (w *workBench) createQueue(ctx context.Context, partitions int32, settings ...string) error {
	w.topics++
	w.topic = fmt.Sprint("work-", w.topics)
	if _, err := kadm.NewClient(w.client).CreateTopic(ctx, partitions, 3, nil, w.topic); err != nil {
		return err
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: w.topic}
	for _, s := range append(slices.Clip(settings), "share.auto.offset.reset=earliest") {
		name, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	response, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

func (w *workBench) awaitMembers(ctx context.Context, members int) error {
	defer pause(2 * time.Second) // until the last one fetches
	return retryFor(time.Minute, func() error {
		groups, err := kadm.NewClient(w.client).DescribeShareGroups(ctx, w.topic)
		if n := len(groups[w.topic].Members); err == nil && n != members {
			err = fmt.Errorf("the group has %d members, want %d", n, members)
		}
		return err
	})
}

// write writes records of 100 bytes with random keys.
func (w *workBench) write(ctx context.Context, l workLoad) error {
	random, values, first := rand.New(rand.NewPCG(1, 1)), randomValues(100), kgo.AbortingFirstErrPromise(w.client)
	var keys []string
	for i, hash := 0, kgo.StickyKeyPartitioner(nil).ForTopic(w.topic); len(keys) < l.keys; i++ {
		if key := strconv.Itoa(i); !l.isLopsided || hash.Partition(&kgo.Record{Key: []byte(key)}, int(l.partitions)) == 0 {
			keys = append(keys, key)
		}
	}
	for i := range l.records {
		key := keys[random.IntN(l.keys)]
		if l.mode == workers.Failing && i%100 == 0 {
			key = workers.Failing
		}
		w.client.Produce(ctx, &kgo.Record{Topic: w.topic, Key: []byte(key), Value: values[i%len(values)]}, first.Promise())
	}
	return cmp.Or(w.client.Flush(ctx), first.Err())
}

// work runs the program until it has done all records, or for the load's limit. The rate is that from the beginning of
// the first record's work to the end of the last one's.
func (w *workBench) work(l workLoad, group string, prepare func() error) (rate float64, effects *workers.Effects, err error) {
	o := workers.Options{Bootstrap: w.broker.addr, Topic: w.topic, Group: group, Mode: l.mode, Members: l.members, WorkMillis: l.workMillis, FirstWorkMillis: l.firstWorkMillis}
	effects = new(workers.Effects)
	var messages strings.Builder
	p, err := w.startProgram(o, effects, &messages)
	if err != nil {
		return 0, effects, err
	}
	if err = prepare(); err == nil {
		err = retryFor(time.Minute, func() error {
			if effects.Records() == 0 {
				return errors.New("no member has got a record")
			}
			return nil
		})
	}
	for begin := time.Now(); err == nil && effects.Records() < l.records && time.Since(begin) < l.limit; {
		pause(20 * time.Millisecond)
	}
	if err = errors.Join(err, p.Kill()); err != nil {
		return 0, effects, fmt.Errorf("%w\n%s", err, &messages)
	}
	done := effects.Sorted()
	end := slices.MaxFunc(done, func(a, b workers.Effect) int { return a.End.Compare(b.End) }).End
	return float64(effects.Records()) / end.Sub(done[0].Begin).Seconds(), effects, nil
}

func (w *workBench) startProgram(o workers.Options, effects *workers.Effects, messages io.Writer) (*launch.Process, error) {
	cmd := exec.Command(w.program[0], slices.Concat(w.program[1:], o.Args())...)
	cmd.Stderr = messages
	p, err := launch.Start(cmd)
	if err == nil {
		go effects.Follow(p.Out)
	}
	return p, err
}

// franzWorkersCommand is the program for franz-go.
func franzWorkersCommand(args []string) error {
	var o workers.Options
	if _, err := fmt.Sscan(strings.Join(args, " "), &o.Bootstrap, &o.Topic, &o.Group, &o.Mode, &o.Members, &o.WorkMillis, &o.FirstWorkMillis); err != nil {
		return fmt.Errorf("%w; 'bench workers' runs this command", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return workers.RunFranz(ctx, o, os.Stdout, kgo.SeedBrokers(strings.Split(o.Bootstrap, ",")...))
}
