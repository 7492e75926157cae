package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// metadataCluster is a cluster of many nodes, each in its own network namespace. Workers change its
// metadata while faults occur.
type metadataCluster struct {
	*testbed
	testCluster
	secret         string
	addressChanges int            // number of times that a node got a new address
	controllers    map[int]string // the controller of each term
	topics         []*topicHistory
	topicsMu       sync.Mutex
}

// newMetadataCluster starts a cluster of count nodes, and waits until it is healthy.
func newMetadataCluster(t *testing.T, count int, seed uint64) *metadataCluster {
	a, secret := newEmptyTestbed(t, seed)
	c := &metadataCluster{testbed: a, secret: secret, controllers: map[int]string{}}
	c.testCluster.t = t
	for i := 1; i <= count; i++ {
		c.connect(i)
		p := &process{t: t, dir: filepath.Join(t.TempDir(), "data"), commandPrefix: []string{"nsenter", "--net=/run/netns/" + c.namespace(i)}, args: []string{"--secret-file", secret, "--set", "cluster.replica.rebuild.ms=0"}}
		c.testCluster.nodes = append(c.testCluster.nodes, p)
		c.testbed.nodes = c.testCluster.nodes
		if i == 1 {
			p.start("init", c.listeners(c.address(i))...)
		} else {
			p.start("join", append(c.listeners(c.address(i)), "--seed", c.address(1)+":9094")...)
		}
		t.Cleanup(func() {
			p.kill()
			if t.Failed() {
				t.Logf("broker %d wrote:\n%s", p.brokerID, p.stderr)
			}
		})
	}
	c.waitUntilHealthy()
	return c
}

// listeners returns the arguments for a node with this IP address.
func (c *metadataCluster) listeners(host string) []string {
	at := func(port int) string { return fmt.Sprintf("%s:%d", host, port) }
	return []string{"--client", at(9092), "--internal", at(9093), "--gossip", at(9094), "--admin", "127.0.0.1:9644"}
}

func (c *metadataCluster) process(i int) *process { return c.testCluster.nodes[i] }
func (c *metadataCluster) count() int             { return len(c.testCluster.nodes) }

var controllerLine = regexp.MustCompile(`msg="this node is the controller" term=(\d+)`)

// checkTerms reads the log lines that the present process of a node has written. They show in which
// terms this node was the controller. The test fails if another node was the controller in one of
// these terms.
func (c *metadataCluster) checkTerms(i int) {
	c.testbed.t.Helper()
	p := c.process(i)
	who := fmt.Sprintf("node %d, broker %d", i+1, p.brokerID)
	for _, m := range controllerLine.FindAllStringSubmatch(p.stderr.String(), -1) {
		term, err := strconv.Atoi(m[1])
		if err != nil {
			c.testbed.t.Fatal(err)
		}
		if other, ok := c.controllers[term]; ok && other != who {
			c.testbed.t.Errorf("in term %d, both %s and %s were the controller", term, who, other)
		}
		c.controllers[term] = who
	}
}

// host returns the present IP address of a node.
func host(p *process) string { return p.clientAddr[:len(p.clientAddr)-len(":9092")] }

// setPartitioned disconnects some nodes from the others if cut is true, and connects them again if
// cut is false.
func (c *metadataCluster) setPartitioned(some []int, cut bool) {
	word := map[bool]string{true: "add", false: "del"}[cut]
	for i := range c.count() {
		for j := range c.count() {
			if slices.Contains(some, i) != slices.Contains(some, j) {
				c.mustRun("ip", "-n", c.namespace(i+1), "route", word, "blackhole", host(c.process(j)))
			}
		}
	}
}

// randomNodes returns the indexes of one or more random nodes, at most limit.
func (c *metadataCluster) randomNodes(limit int) []int {
	return c.random.Perm(c.count())[:1+c.random.IntN(limit)]
}

// metadataFaults has the faults by name. Each function causes its fault, on node i or on random
// nodes, and returns the function that undoes it.
var metadataFaults = map[string]func(c *metadataCluster, i int) (undo func()){
	"kill -9": func(c *metadataCluster, i int) func() { return c.endNodes([]int{i}, (*process).kill) },
	"kill -9 of several": func(c *metadataCluster, _ int) func() {
		return c.endNodes(c.randomNodes(c.count()-1), (*process).kill)
	},
	"SIGTERM": func(c *metadataCluster, i int) func() { return c.endNodes([]int{i}, (*process).stop) },
	"SIGSTOP": func(c *metadataCluster, _ int) func() {
		some := c.randomNodes(3)
		for _, i := range some {
			_ = c.process(i).cmd.Process.Signal(syscall.SIGSTOP)
		}
		return func() {
			for _, i := range some {
				_ = c.process(i).cmd.Process.Signal(syscall.SIGCONT)
			}
		}
	},
	"partition": func(c *metadataCluster, _ int) func() {
		some := c.randomNodes(c.count() - 1)
		c.setPartitioned(some, true)
		return func() { c.setPartitioned(some, false) }
	},
	"cable": func(c *metadataCluster, i int) func() { // as if the network cable of node i was unplugged
		link := fmt.Sprintf("%sv%d", c.name, i+1)
		c.mustRun("ip", "link", "set", link, "down")
		return func() { c.mustRun("ip", "link", "set", link, "up") }
	},
	"one-way": func(c *metadataCluster, i int) func() { // packets from node i to node j are lost, and those from j to i are not
		j := (i + 1 + c.random.IntN(c.count()-1)) % c.count()
		to := host(c.process(j))
		c.mustRun("ip", "-n", c.namespace(i+1), "route", "add", "blackhole", to)
		return func() { c.mustRun("ip", "-n", c.namespace(i+1), "route", "del", "blackhole", to) }
	},
	"moved": func(c *metadataCluster, i int) func() { // the node stops, and starts again with another IP address
		p := c.process(i)
		p.kill()
		c.checkTerms(i)
		c.addressChanges++
		next := fmt.Sprintf("%s.%d", c.network, 20+c.addressChanges%200) // above the addresses with which the nodes began
		c.mustRun("ip", "-n", c.namespace(i+1), "addr", "del", host(p)+"/24", "dev", "eth0")
		c.mustRun("ip", "-n", c.namespace(i+1), "addr", "add", next+"/24", "dev", "eth0")
		return func() { p.start("start", c.listeners(next)...) }
	},
	"wiped": func(c *metadataCluster, i int) func() { // the node loses its data, and a new one joins in its place
		// The quorum has three voters, and a wiped voter never comes back. If two voters were wiped
		// before the first has a replacement, the quorum would lose its majority for good. So wait
		// until all three voters are there.
		c.waitUntilHealthy()
		p := c.process(i)
		p.kill()
		c.checkTerms(i)
		if err := os.RemoveAll(p.dir); err != nil {
			c.testbed.t.Fatal(err)
		}
		old, others := p.brokerID, c.others(p)
		return func() {
			seed := others[c.random.IntN(len(others))]
			p.start("join", append(c.listeners(host(p)), "--seed", seed.gossipAddr)...)
			c.waitUntil(fmt.Sprintf("broker %d is unregistered", old), func() bool {
				_, err := withClient(seed, func(ctx context.Context, k *kgo.Client) (any, error) {
					r := kmsg.NewPtrUnregisterBrokerRequest()
					r.BrokerID = old
					a, err := r.RequestWith(ctx, k)
					if err != nil {
						return nil, err
					}
					return nil, kerr.ErrorForCode(a.ErrorCode)
				})
				return err == nil || errors.Is(err, kerr.BrokerIDNotRegistered)
			})
			c.waitUntilHealthy()
		}
	},
}

// endNodes ends the processes of some nodes with the given function. The returned function restarts
// them, at the same time: see restartTogether.
func (c *metadataCluster) endNodes(some []int, end func(*process)) func() {
	var all sync.WaitGroup
	for _, i := range some {
		all.Go(func() { end(c.process(i)) })
	}
	all.Wait()
	for _, i := range some {
		c.checkTerms(i)
	}
	return func() {
		var nodes []*process
		for _, i := range some {
			nodes = append(nodes, c.process(i))
		}
		restartTogether(nodes...)
	}
}

// topicHistory has the changes that a worker has requested for one topic. If the worker got no
// response to a request, the cluster may have made the change, or may make it later. mayExist,
// mayBeDeleted and possibleRetentions record such changes. The other fields record acknowledged
// changes.
type topicHistory struct {
	name                                     string
	created, mayExist, deleted, mayBeDeleted bool
	retention                                string
	possibleRetentions                       []string
}

// changeTopics creates, alters and deletes topics through random nodes until stop is closed.
func (c *metadataCluster) changeTopics(worker int, stop chan struct{}) {
	random := rand.New(rand.NewPCG(uint64(worker), 7))
	var mine []*topicHistory
	for i := 0; ; i++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(50+random.IntN(300)) * time.Millisecond):
		}
		p := c.process(random.IntN(c.count()))
		withAdmin := func(f func(ctx context.Context, a *kadm.Client) error) error {
			k, err := kgo.NewClient(kgo.SeedBrokers(p.clientAddr), kgo.RetryTimeout(8*time.Second), kgo.DialTimeout(time.Second))
			if err != nil {
				return err
			}
			defer k.Close()
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			return f(ctx, kadm.NewClient(k))
		}
		if len(mine) == 0 || random.IntN(2) == 0 {
			topic := &topicHistory{name: fmt.Sprintf("w%d-%d", worker, i)}
			c.topicsMu.Lock()
			c.topics = append(c.topics, topic)
			c.topicsMu.Unlock()
			err := withAdmin(func(ctx context.Context, a *kadm.Client) error {
				_, err := a.CreateTopic(ctx, int32(1+random.IntN(3)), int16(1+random.IntN(3)), nil, topic.name)
				return err
			})
			if err == nil {
				topic.created = true
				mine = append(mine, topic)
			} else {
				topic.mayExist = true
			}
			continue
		}
		k := random.IntN(len(mine))
		topic := mine[k]
		if random.IntN(3) == 0 {
			mine = slices.Delete(mine, k, k+1)
			err := withAdmin(func(ctx context.Context, a *kadm.Client) error {
				_, err := a.DeleteTopic(ctx, topic.name)
				return err
			})
			topic.deleted, topic.mayBeDeleted = err == nil, err != nil
			continue
		}
		value := strconv.Itoa(100_000 + i)
		err := withAdmin(func(ctx context.Context, a *kadm.Client) error {
			r, err := a.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: &value}}, topic.name)
			if err == nil {
				err = r[0].Err
			}
			return err
		})
		if err == nil {
			topic.retention = value
		} else {
			topic.possibleRetentions = append(topic.possibleRetentions, value)
		}
	}
}

// checkTopics checks that the metadata of one node has all acknowledged changes of topics. It
// returns the number of these changes. All changes of the retention of one topic count as one.
func (c *metadataCluster) checkTopics(p *process) (acknowledged int) {
	t := c.testbed.t
	listed, err := withClient(p, func(ctx context.Context, k *kgo.Client) (kadm.TopicDetails, error) {
		return kadm.NewClient(k).ListTopics(ctx)
	})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, topic := range c.topics {
		if listed.Has(topic.name) {
			names = append(names, topic.name)
		}
	}
	configs, err := withClient(p, func(ctx context.Context, k *kgo.Client) (kadm.ResourceConfigs, error) {
		return kadm.NewClient(k).DescribeTopicConfigs(ctx, names...)
	})
	if err != nil {
		t.Fatal(err)
	}
	retention := map[string]string{}
	for _, r := range configs {
		for _, e := range r.Configs {
			if e.Key == "retention.ms" && e.Source == kmsg.ConfigSourceDynamicTopicConfig {
				retention[r.Name] = e.MaybeValue()
			}
		}
	}
	for _, topic := range c.topics {
		exists := listed.Has(topic.name)
		switch {
		case topic.deleted && exists:
			t.Errorf("topic %s exists, although its deletion was acknowledged", topic.name)
		case topic.created && !topic.deleted && !topic.mayBeDeleted && !exists:
			t.Errorf("topic %s does not exist, although its creation was acknowledged", topic.name)
		case exists && topic.created && retention[topic.name] != topic.retention && !slices.Contains(topic.possibleRetentions, retention[topic.name]):
			t.Errorf("topic %s has retention.ms %q, want the acknowledged %q or one of %q", topic.name, retention[topic.name], topic.retention, topic.possibleRetentions)
		}
		for _, changed := range []bool{topic.created, topic.deleted, topic.retention != ""} {
			if changed {
				acknowledged++
			}
		}
	}
	return acknowledged
}

// metadataState is the response of /debug/metadata. A heartbeat has the hash of the broker's
// metadata, and the controller compares it with the hash of its own metadata. DifferingHashes
// counts the heartbeats in which the two hashes differed.
type metadataState struct {
	Index           int64  `json:"index"`
	Hash            string `json:"hash"`
	DifferingHashes int64  `json:"other"`
}

// waitForSameMetadata waits until all nodes have applied the metadata up to the same index. It
// fails the test if their hashes differ then.
func (c *metadataCluster) waitForSameMetadata() {
	c.waitUntil("all nodes have applied the metadata up to the same index", func() bool {
		var all []metadataState
		for i := range c.count() {
			out, err := exec.Command("nsenter", "--net=/run/netns/"+c.namespace(i+1), "curl", "-s", "-m", "2", "http://127.0.0.1:9644/debug/metadata").Output()
			if err != nil {
				return false
			}
			var s metadataState
			if err := json.Unmarshal(out, &s); err != nil {
				c.testbed.t.Fatalf("%v: %s", err, out)
			}
			if s.DifferingHashes != 0 {
				c.testbed.t.Fatalf("node %d has got %d heartbeats with a hash that differs from its own, want 0", i+1, s.DifferingHashes)
			}
			all = append(all, s)
		}
		for _, s := range all[1:] {
			if s.Index != all[0].Index {
				return false
			}
			if s.Hash != all[0].Hash {
				c.testbed.t.Fatalf("at index %d, nodes have the hashes %s and %s, want the same", s.Index, all[0].Hash, s.Hash)
			}
		}
		return true
	})
}

// withWorkers calls a function while four workers run changeTopics.
func (c *metadataCluster) withWorkers(causeFaults func()) {
	stop := make(chan struct{})
	var workers sync.WaitGroup
	for w := range 4 {
		workers.Go(func() { c.changeTopics(w, stop) })
	}
	causeFaults()
	close(stop)
	workers.Wait()
}

// checkAfterFaults checks the cluster after the last fault, which was undone at the time
// lastFaultEnd.
func (c *metadataCluster) checkAfterFaults(lastFaultEnd time.Time, faults int) {
	t := c.testbed.t
	t.Helper()
	c.waitUntilHealthy()
	healTime := time.Since(lastFaultEnd)
	c.waitForSameMetadata()
	for i := range c.count() {
		c.checkTerms(i)
		select {
		case <-c.process(i).exited:
			t.Errorf("the process of node %d has ended by itself", i+1)
		default:
		}
	}
	acknowledged := c.checkTopics(c.process(c.random.IntN(c.count())))
	t.Logf("the cluster was healthy %s after the last fault; %d faults %v, %d terms, %d topics requested, %d changes acknowledged", healTime.Round(time.Millisecond), faults, c.faultCounts, len(c.controllers), len(c.topics), acknowledged)
	if healTime > 15*time.Second {
		t.Errorf("the cluster was healthy %s after the last fault, want at most 15 s", healTime)
	}
	if acknowledged < 10*max(1, faults) {
		t.Errorf("%d changes were acknowledged, want at least %d to test anything", acknowledged, 10*max(1, faults))
	}
}

// chaosOptions returns the duration of the test and the seed. The duration is the value of the
// environment variable with the given name. The test is skipped if this variable is not set, or if
// the test does not run as root.
func chaosOptions(t *testing.T, variable string) (seconds int, seed uint64) {
	t.Helper()
	if seconds = envInt(variable, 0); seconds == 0 || os.Getuid() != 0 {
		t.Skip("needs root, and " + variable)
	}
	return seconds, chaos.Seed(t)
}

// Random faults affect seven nodes while topics are created, altered and deleted. Processes end or
// are suspended, nodes lose their data or get new addresses, and networks break. No term has two
// controllers. At the end, the metadata has every acknowledged change and is the same on all nodes,
// and the cluster is healthy within 15 seconds of the last fault. The test needs root, and runs for
// METADATA_CHAOS_SECONDS.
func TestMetadataChaos(t *testing.T) {
	tier.Second(t)
	seconds, seed := chaosOptions(t, "METADATA_CHAOS_SECONDS")
	c := newMetadataCluster(t, 7, seed)
	all := chaos.Bind(c, metadataFaults)
	faults := 0
	var lastFaultEnd time.Time
	c.withWorkers(func() {
		c.faultCounts = chaos.Run(t, chaos.Plan{
			Faults: all, Schedule: chaos.AtRandom(c.random, all.Names(), c.count(), 300*time.Millisecond), Duration: time.Duration(seconds) * time.Second,
			AfterRound: func(int) {
				faults++
				pauseFor(t, time.Duration(c.random.IntN(2500))*time.Millisecond)
			},
		})
		lastFaultEnd = time.Now()
	})
	c.checkAfterFaults(lastFaultEnd, faults)
}

// When a long network partition ends, the gossip of each side has forgotten the nodes of the other
// side. The cluster still recovers by itself. The test needs root. LONG_PARTITION_SECONDS is the
// duration of the partition.
func TestLongPartition(t *testing.T) {
	tier.Second(t)
	seconds, seed := chaosOptions(t, "LONG_PARTITION_SECONDS")
	c := newMetadataCluster(t, 5, seed)
	some := c.randomNodes(c.count() - 1)
	var lastFaultEnd time.Time
	c.withWorkers(func() {
		pauseFor(t, 2*time.Second)
		c.setPartitioned(some, true)
		t.Logf("nodes %v (numbered from 0) are disconnected from the others for %d s", some, seconds)
		pauseFor(t, time.Duration(seconds)*time.Second)
		c.setPartitioned(some, false)
		c.faultCounts["long partition"]++
		lastFaultEnd = time.Now()
		pauseFor(t, 5*time.Second)
	})
	c.checkAfterFaults(lastFaultEnd, 1)
}
