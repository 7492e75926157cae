package e2e

import (
	"context"
	"io"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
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

// orderedQueue is the topic and the group of one library. Two programs have four members each.
type orderedQueue struct {
	t       *testing.T
	options workers.Options
	program []string  // nil: franz-go, in this process
	login   []kgo.Opt // of franz-go
	effects workers.Effects
	kill    [2]func()
}

// restart ends one of the programs, if it runs, and starts it again.
func (q *orderedQueue) restart(i int) {
	if q.kill[i] != nil {
		q.kill[i]()
	}
	if q.program != nil {
		p := launch.ForTest(q.t, q.options.Group, exec.Command(q.program[0], slices.Concat(q.program[1:], q.options.Args())...))
		go q.effects.Follow(p.Out)
		q.kill[i] = func() {
			select {
			case <-p.Exited:
				q.t.Errorf("the program of %s has ended by itself", q.options.Group)
			default:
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
	q.kill[i] = func() { cancel(); running.Wait() }
	q.t.Cleanup(q.kill[i])
}

// Members of Java, librdkafka and franz-go work on ordered queues at their defaults, while brokers and members are
// killed and restarted, and connections are cut. The work on the records of a key must stay in order, and never overlap.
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
	for name, program := range map[string][]string{
		"java":       {"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", compileJava(t, "java44", "Workers.java"), "Workers"},
		"librdkafka": {filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python"), clientSource(t, "librdkafka", "workers.py")},
		"franz-go":   nil,
	} {
		if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, name); err != nil {
			t.Fatal(err)
		}
		waitUntilInSync(t, admin, name)
		setGroupSettings(t, client, name, "kraftgo.share.ordering=key", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=5000", "share.delivery.count.limit=10")
		q := &orderedQueue{t: t, program: program}
		q.options = workers.Options{Bootstrap: bootstrap, Topic: name, Group: name, Mode: workers.Share, Members: 4, WorkMillis: 40, FirstWorkMillis: 300}
		q.restart(0)
		q.restart(1)
		queues = append(queues, q)
	}
	endWriter := writeKeys(t, kgoOptions(t, a.clients), seed, queues...)
	a.disturb(chaos.Bind(a, orderedFaults(queues)), seconds, func(int) { pauseFor(t, time.Duration(a.random.IntN(8000))*time.Millisecond) })
	written := endWriter()
	for _, q := range queues {
		for deadline := time.Now().Add(2 * time.Minute); q.effects.Records() < written && time.Now().Before(deadline); {
			pauseFor(t, 100*time.Millisecond)
		}
		q.kill[0]()
		q.kill[1]()
		t.Logf("%s: %d records, %d effects", q.options.Group, written, len(q.effects.Sorted()))
		if err := q.effects.CheckOrder(); err != nil || q.effects.Records() != written {
			t.Errorf("%s has done %d of %d records; the order: %v", q.options.Group, q.effects.Records(), written, err)
		}
	}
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
				q.restart(i % 2)
			}
			return func() {}
		},
	}
}

// writeKeys writes the same records with twenty keys to all queues. The result ends that, and returns their number.
func writeKeys(t *testing.T, options []kgo.Opt, seed uint64, queues ...*orderedQueue) (end func() int) {
	c, err := kgo.NewClient(append(options, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(250*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	written, first := 0, kgo.AbortingFirstErrPromise(c)
	running.Go(func() {
		for random := rand.New(rand.NewPCG(seed, 2)); backoff.Sleep(ctx, 200*time.Millisecond); {
			for range 10 {
				key := []byte(strconv.Itoa(random.IntN(20)))
				for _, q := range queues {
					c.Produce(t.Context(), &kgo.Record{Topic: q.options.Topic, Key: key}, first.Promise())
				}
				written++
			}
		}
	})
	return func() int {
		cancel()
		running.Wait()
		if err := first.Err(); err != nil {
			t.Fatal(err)
		}
		return written
	}
}
