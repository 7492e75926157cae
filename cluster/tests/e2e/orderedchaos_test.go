package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/workers"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// orderedQueue is the topic and the group of one library. Two programs have two members each.
type orderedQueue struct {
	t       *testing.T
	options workers.Options
	program []string  // nil: franz-go, in this process
	login   []kgo.Opt // of franz-go
	effects workers.Effects
	end     [2]func(isClean bool)

	mu        sync.Mutex
	writtenAt map[workers.Record]time.Time
}

const (
	orderedKeys = 100
	orderedLock = 5 * time.Second
)

// restart ends one of the programs, if it runs, and starts it again.
func (q *orderedQueue) restart(i int, isClean bool) {
	if q.end[i] != nil {
		q.end[i](isClean)
	}
	if q.program != nil {
		p := launch.ForTest(q.t, q.options.Group, exec.Command(q.program[0], slices.Concat(q.program[1:], q.options.Args())...))
		go q.effects.Follow(p.Out)
		q.end[i] = func(isClean bool) {
			select {
			case <-p.Exited:
				q.t.Errorf("the program of %s has ended by itself", q.options.Group)
			default:
				if isClean {
					_ = p.Stop(syscall.SIGTERM, time.Minute) // Java's exit code tells of the signal
				}
				_ = p.Kill()
			}
		}
		return
	}
	ctx, cancel := context.WithCancel(q.t.Context())
	in, out := io.Pipe()
	var running sync.WaitGroup
	running.Go(func() { q.effects.Follow(in) })
	running.Go(func() {
		defer out.Close()
		if err := workers.RunFranz(ctx, q.options, out, append(slices.Clip(q.login), kgo.SeedBrokers(strings.Split(q.options.Bootstrap, ",")...))...); err != nil {
			q.t.Error(err)
		}
	})
	q.end[i] = func(bool) { cancel(); running.Wait() }
	q.t.Cleanup(func() { cancel(); running.Wait() })
}

// Members of Java, librdkafka and franz-go work on ordered queues with 12 partitions at their defaults, which are
// compacted for half of the seeds. Brokers and members are killed and replaced, and connections are cut. The work on the records of a key must stay
// in order and never overlap, and no key may wait without a cause.
// No process is suspended, since a member whose lock has ended may break that.
//
// The test needs root, and runs for ORDERED_CHAOS_SECONDS. CHAOS_SEED and CHAOS_FAULTS are as for TestChaos.
func TestOrderedChaos(t *testing.T) {
	tier.Second(t)
	seconds, seed := chaosOptions(t, "ORDERED_CHAOS_SECONDS")
	a := newTestbed(t, seed, false, "group.share.min.record.lock.duration.ms=1000")
	client := newMirrorClient(t, a.admin)
	admin, bootstrap := kadm.NewClient(client), a.address(1)+":9092,"+a.address(2)+":9092,"+a.address(3)+":9092"
	var queues []*orderedQueue
	programs := map[string][]string{
		"java":       {"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", compileJava(t, "java44", "Workers.java"), "Workers"},
		"librdkafka": {filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"), clientSource(t, "librdkafka", "workers.py")},
		"franz-go":   nil,
	}
	for i, name := range slices.Sorted(maps.Keys(programs)) {
		topic, settings := name, map[string]*string{}
		if (seed+uint64(i))%2 == 1 {
			topic, settings = name+"-compact", map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("5000"), "min.cleanable.dirty.ratio": new("0")}
		}
		if _, err := admin.CreateTopic(t.Context(), 12, 3, settings, topic); err != nil {
			t.Fatal(err)
		}
		waitUntilInSync(t, admin, topic)
		setGroupSettings(t, client, topic, "kraftgo.share.ordering=key", "share.auto.offset.reset=earliest", fmt.Sprint("share.record.lock.duration.ms=", orderedLock.Milliseconds()))
		q := &orderedQueue{t: t, program: programs[name], writtenAt: map[workers.Record]time.Time{}}
		q.options = workers.Options{Bootstrap: bootstrap, Topic: topic, Group: topic, Mode: workers.Share, Members: 2, WorkMillis: 10, FirstWorkMillis: 100}
		q.restart(0, false)
		q.restart(1, false)
		queues = append(queues, q)
	}
	for _, q := range queues {
		eventually(t, "the members have joined", func() error {
			groups, err := admin.DescribeShareGroups(t.Context(), q.options.Group)
			if n := len(groups[q.options.Group].Members); err == nil && n < 2*q.options.Members {
				err = fmt.Errorf("%s has %d members", q.options.Group, n)
			}
			return err
		})
	}
	endWriter := writeKeys(t, kgoOptions(t, a.clients), seed, queues...)
	var causes []workers.Cause
	a.disturb(noteCauses(chaos.Bind(a, orderedFaults(queues)), &causes), seconds, func(int) { pauseFor(t, time.Duration(a.random.IntN(30_000))*time.Millisecond) })
	endWriter()
	for _, q := range queues {
		q.check(causes)
	}
}

// check ends the programs when they have finished.
func (q *orderedQueue) check(causes []workers.Cause) {
	name, isCompacted := q.options.Group, strings.HasSuffix(q.options.Topic, "compact")
	for deadline := time.Now().Add(2 * time.Minute); len(q.effects.Unfinished(q.writtenAt, isCompacted)) > 0 && time.Now().Before(deadline); {
		pauseFor(q.t, 100*time.Millisecond)
	}
	q.end[0](false)
	q.end[1](false)
	q.t.Logf("%s: %d records, %d done, %d effects", name, len(q.writtenAt), q.effects.Records(), len(q.effects.Sorted()))
	if left, err := q.effects.Unfinished(q.writtenAt, isCompacted), q.effects.CheckOrder(); err != nil || len(left) > 0 {
		q.t.Errorf("%s has not done %d of %d records; the order: %v", name, len(left), len(q.writtenAt), err)
	}
	// The patience is for a busy machine, and for the libraries' own pauses before they reconnect, of up to 10 s.
	if err := q.effects.CheckProgress(q.writtenAt, causes, 2*q.options.Members, 12*time.Second); err != nil {
		q.t.Errorf("%s: %v; the causes: %v", name, err, causes)
	}
}

// noteCauses makes faults note for how long keys may wait. A deployment and a rolling restart are no causes.
func noteCauses(faults chaos.Faults, causes *[]workers.Cause) chaos.Faults {
	for name, cause := range faults {
		if name == "deployment" || name == "rolling restart" {
			continue
		}
		faults[name] = func(node int) func() {
			from, undo := time.Now(), cause(node)
			return func() {
				undo()
				*causes = append(*causes, workers.Cause{Name: name, Span: workers.Span{From: from, Until: time.Now().Add(orderedLock)}})
			}
		}
	}
	return faults
}

func orderedFaults(queues []*orderedQueue) map[string]func(*testbed, int) func() {
	return map[string]func(*testbed, int) func(){
		"kill -9": faults["kill -9"], "kill -9 of all": faults["kill -9 of all"],
		"rolling restart": func(a *testbed, _ int) func() {
			for _, n := range a.nodes {
				n.stop()
				n.restart()
				pauseFor(a.t, 2*time.Second)
			}
			return func() {}
		},
		"cut connections": func(a *testbed, i int) func() {
			rule := func(action string) {
				a.mustRun("ip", "netns", "exec", a.namespace(i+1), "iptables", action, "INPUT", "-p", "tcp", "--dport", "9092", "-j", "REJECT", "--reject-with", "tcp-reset")
			}
			rule("-A")
			return func() { rule("-D") }
		},
		"end of members": func(_ *testbed, i int) func() {
			for _, q := range queues {
				q.restart(i%2, false)
			}
			return func() {}
		},
		"deployment": func(a *testbed, _ int) func() {
			for i := range 2 {
				for _, q := range queues {
					q.restart(i, true)
				}
				pauseFor(a.t, 10*time.Second)
			}
			return func() {}
		},
	}
}

// writeKeys writes the same records to all queues. The result ends that.
func writeKeys(t *testing.T, options []kgo.Opt, seed uint64, queues ...*orderedQueue) (end func()) {
	c, err := kgo.NewClient(append(options, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(250*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var producing sync.WaitGroup
	running.Go(func() {
		for random := rand.New(rand.NewPCG(seed, 2)); backoff.Sleep(ctx, 200*time.Millisecond); {
			for range 5 {
				key := []byte(strconv.Itoa(random.IntN(orderedKeys)))
				for _, q := range queues {
					producing.Add(1)
					c.Produce(t.Context(), &kgo.Record{Topic: q.options.Topic, Key: key, Value: key}, func(r *kgo.Record, err error) {
						defer producing.Done()
						if err != nil {
							t.Errorf("write to %s: %v", r.Topic, err)
						}
						q.mu.Lock()
						defer q.mu.Unlock()
						q.writtenAt[workers.Record{Key: string(key), Offset: r.Offset}] = time.Now()
					})
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		producing.Wait()
	}
}
