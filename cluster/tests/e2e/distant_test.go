package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/tests/support/tcpproxy"
)

const (
	distantName       = "distant" // of the topic and the group
	distantPartitions = 6
)

// distantGroup is a node of its own, and a group whose members reach it through a proxy. The test
// itself connects directly.
type distantGroup struct {
	t      *testing.T
	node   *process
	client *kgo.Client
	far    clientConfig
	tick   time.Duration // between two writes, and two looks at the group

	written atomic.Int64 // the number of records in each partition
	ids     map[string]bool

	mu   sync.Mutex
	read map[string]bool // by value
}

func distantValue(partition int, n int64) string { return fmt.Sprint(partition, "/", n) }

func startDistantGroup(t *testing.T, proxy *tcpproxy.Proxy, tick time.Duration) *distantGroup {
	near, far, proxied := port.Reserve(t), proxy.Target, proxy.Address
	g := &distantGroup{t: t, tick: tick, ids: map[string]bool{}, read: map[string]bool{}}
	g.node = startNode(t, "--secure", "--client", "SASL_SSL://"+near+",FAR://"+far, "--set", "advertised.listeners=SASL_SSL://"+near+",FAR://"+proxied,
		"--set", "listener.security.protocol.map=SASL_SSL:SASL_SSL,FAR:SASL_SSL", "--set", "offsets.topic.num.partitions=1", "--set", "admin.security.protocol=PLAINTEXT")
	admin, alice := addAlice(t, []*process{g.node}, filepath.Join(t.TempDir(), "ca.pem"))
	g.far, g.far.address = alice, proxied
	var err error
	if g.client, err = kgo.NewClient(append(kgoOptions(t, admin), kgo.DefaultProduceTopic(distantName), kgo.RecordPartitioner(kgo.ManualPartitioner()))...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.client.Close)
	if _, err := kadm.NewClient(g.client).CreateTopic(t.Context(), distantPartitions, 1, map[string]*string{"durability": new("replicated")}, distantName); err != nil {
		t.Fatal(err)
	}
	setGroupSettings(t, g.client, distantName, "share.auto.offset.reset=earliest")
	var writing sync.WaitGroup
	writing.Go(g.write)
	t.Cleanup(writing.Wait)
	return g
}

// write adds a record to each partition at each tick, until the test ends.
func (g *distantGroup) write() {
	for ctx, tick := g.t.Context(), time.Tick(g.tick); ctx.Err() == nil; <-tick {
		var records []*kgo.Record
		for p := range distantPartitions {
			records = append(records, &kgo.Record{Partition: int32(p), Value: []byte(distantValue(p, g.written.Load()))})
		}
		if err := g.client.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			g.t.Errorf("produce: %v", err)
			return
		}
		g.written.Add(1)
	}
}

// await waits until problem returns "", and returns how long that took. Its patience is shorter than
// that of a group with a member that holds up a rebalance.
func (g *distantGroup) await(problem func() string) time.Duration {
	g.t.Helper()
	began := time.Now()
	for p := problem(); p != ""; p = problem() {
		if time.Since(began) > 2*time.Minute {
			g.t.Fatal(p)
		}
		pauseFor(g.t, g.tick)
	}
	return time.Since(began)
}

// awaitMembers waits until the group has n members, and with isSettled until they have their shares.
func (g *distantGroup) awaitMembers(n int, isSettled bool) {
	g.t.Helper()
	g.await(func() string {
		groups, err := groups.DescribeMany(g.t.Context(), operate.NewClient(g.client), distantName)
		if err != nil {
			return err.Error()
		}
		settled := 0
		for _, m := range groups[0].Members {
			if g.ids[m.Member] = true; len(m.Assignment[distantName]) == distantPartitions/n {
				settled++
			}
		}
		if len(groups[0].Members) != n || isSettled && (settled != n || groups[0].State != "Stable") {
			return fmt.Sprintf("the group is %+v, want %d members with equal shares", groups[0], n)
		}
		return ""
	})
}

// awaitRead waits until the members have read all that is written so far, and one more record of each
// partition.
func (g *distantGroup) awaitRead() time.Duration {
	g.t.Helper()
	n := g.written.Load()
	return g.await(func() string {
		g.mu.Lock()
		defer g.mu.Unlock()
		for ; n >= 0; n-- {
			for p := range distantPartitions {
				if !g.read[distantValue(p, n)] {
					return fmt.Sprintf("no member has read offset %d of partition %d", n, p)
				}
			}
		}
		return ""
	})
}

// distantMember starts a member that calls process with each value, and returns a function that ends it.
type distantMember func(t *testing.T, to clientConfig, protocol string, process func(value string)) (end func())

func startKgoMember(t *testing.T, to clientConfig, protocol string, process func(string)) func() {
	options := append(kgoOptions(t, to), kgo.ConsumeTopics(distantName))
	c, err := kgo.NewClient(append(options, map[string][]kgo.Opt{
		"classic": {kgo.ConsumerGroup(distantName)}, "consumer": {kgo.ConsumerGroup(distantName), kgo.ServerSideBalancer()}, "share": {kgo.ShareGroup(distantName)},
	}[protocol]...)...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { process(string(r.Value)); r.Ack(kgo.AckAccept) })
		}
		c.Close()
	})
	t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

var distantClients = map[string]func(*testing.T) distantMember{
	"kgo": func(t *testing.T) distantMember {
		skipUnlessSelected(t, "kgo")
		return startKgoMember
	},
	"java44": func(t *testing.T) distantMember {
		path := compileJava(t, "java44", "Member.java")
		return func(t *testing.T, to clientConfig, protocol string, process func(string)) func() {
			file := writeFile(t, filepath.Join(t.TempDir(), "properties"), javaOptions(t, to))
			return startMemberProgram(t, []string{"java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Member", to.address, distantName, distantName, protocol, file}, process)
		}
	},
	"librdkafka": func(t *testing.T) distantMember {
		python := filepath.Join(requireClient(t, "librdkafka"), "venv", "bin", "python")
		return func(t *testing.T, to clientConfig, protocol string, process func(string)) func() {
			return startMemberProgram(t, []string{python, clientSource(t, "librdkafka", "member.py"), to.address, distantName, distantName, protocol, librdkafkaJSON(t, to)}, process)
		}
	},
}

// churn lets members join and leave until the time is over. It returns how many have joined, how long
// each had to wait for its first record, and how long partitions went unread after each leave.
func (g *distantGroup) churn(d time.Duration, start func(process func(string)) (end func())) (started int, joins, leaves []time.Duration) {
	var ends []func()
	random := rand.New(rand.NewPCG(1, 0))
	for began := time.Now(); time.Since(began) < d || len(leaves) == 0; {
		if len(ends) == 3 || len(ends) == 2 && random.IntN(2) == 0 {
			i := random.IntN(len(ends))
			ends[i]()
			ends = slices.Delete(ends, i, i+1)
			g.awaitMembers(len(ends), false)
			leaves = append(leaves, g.awaitRead())
		} else {
			var hasRead atomic.Bool
			started, ends = started+1, append(ends, start(func(value string) {
				hasRead.Store(true)
				g.mu.Lock()
				defer g.mu.Unlock()
				g.read[value] = true
			}))
			g.awaitMembers(len(ends), false)
			took := g.await(func() string { return map[bool]string{false: "a new member gets no record"}[hasRead.Load()] })
			if started > 1 { // the first one causes no rebalance
				joins = append(joins, took)
			}
		}
		// The next change would give an unread partition another chance.
		g.awaitMembers(len(ends), true)
		g.awaitRead()
		pauseFor(g.t, time.Duration(random.Int64N(int64(5*time.Second))))
	}
	return started, joins, leaves
}

var fencedMembers = regexp.MustCompile(`(?m)^kafka_network_requestmetrics_errors_total\{error="(UNKNOWN_MEMBER_ID|FENCED_MEMBER_EPOCH)",request="\w*(Heartbeat|JoinGroup|SyncGroup)"\} [^0].*`)

// checkSessions checks that the node has removed or fenced no member, and that none has come back with
// another id.
func (g *distantGroup) checkSessions(started int) {
	response, err := http.Get("http://" + g.node.adminAddr + "/metrics")
	if err != nil {
		g.t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil || !regexp.MustCompile(`errors_total\{error="NONE",request="\w*Heartbeat"`).Match(metrics) {
		g.t.Fatalf("the metrics count no heartbeats: %v, %.200s", err, metrics)
	}
	for _, line := range fencedMembers.FindAll(metrics, -1) {
		g.t.Errorf("members had to join again: %s", line)
	}
	if len(g.ids) != started || strings.Contains(g.node.stderr.String(), "a member was removed") {
		g.t.Errorf("%d members were started, and the group has had %v; want that none is removed", started, slices.Sorted(maps.Keys(g.ids)))
	}
}

// Members join and leave for DISTANT_SECONDS, over SASL_SSL and a link with a long round trip, on which
// single responses are held for 1.2 s. No partition goes unread, and no member loses its session. The
// link "near" has no delay, and gives the times of rebalances in the manual.
func TestDistantGroups(t *testing.T) {
	tier.Second(t)
	seconds := envInt("DISTANT_SECONDS", 0)
	if seconds == 0 {
		t.Skip("set DISTANT_SECONDS to run it")
	}
	runCase := func(t *testing.T, member distantMember, protocol, link string) {
		delays, tick := tcpproxy.Options{}, 10*time.Millisecond
		if ms, err := strconv.Atoi(strings.TrimSuffix(link, "ms")); err == nil {
			delays.RoundTrip, delays.Hold, tick = time.Duration(ms)*time.Millisecond, 1200*time.Millisecond, 250*time.Millisecond
		}
		proxy := tcpproxy.Start(t, port.Reserve(t), delays)
		g := startDistantGroup(t, proxy, tick)
		started, joins, leaves := g.churn(time.Duration(seconds)*time.Second, func(process func(string)) func() { return member(t, g.far, protocol, process) })
		g.checkSessions(started)
		if delays.Hold > 0 && proxy.Held.Load() == 0 {
			t.Error("no response was held, so the run means nothing")
		}
		times := func(all []time.Duration) string {
			slices.Sort(all)
			return fmt.Sprintf("median %.2f s, at most %.2f s", all[len(all)/2].Seconds(), all[len(all)-1].Seconds())
		}
		t.Logf("%s: %d joins (%s), %d leaves (%s); %d connections, %d responses held", t.Name(), len(joins), times(joins), len(leaves), times(leaves), proxy.Connections.Load(), proxy.Held.Load())
	}
	// The cases mostly wait, so all run at once, whatever -parallel says.
	runAll := func(t *testing.T, names []string, run func(t *testing.T, name string)) {
		var running sync.WaitGroup
		for _, name := range names {
			running.Go(func() { t.Run(name, func(t *testing.T) { run(t, name) }) })
		}
		running.Wait()
	}
	runAll(t, slices.Sorted(maps.Keys(distantClients)), func(t *testing.T, client string) {
		member := distantClients[client](t)
		runAll(t, []string{"classic", "consumer", "share"}, func(t *testing.T, protocol string) {
			runAll(t, []string{"near", "0ms", "250ms", "600ms"}, func(t *testing.T, link string) { runCase(t, member, protocol, link) })
		})
	})
}
