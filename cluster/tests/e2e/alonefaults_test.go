package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lastingFault is a fault of TestLeftAlone.
type lastingFault struct {
	name string
	// report is a pattern for the beginning of a line of [aloneCluster.problems]. ID stands for the broker with the fault.
	report    string
	stopsLoad bool
	cause     func(c *aloneCluster, node int) (undo func())
}

var lastingFaults = []lastingFault{
	{name: "slow disk", report: `broker-slow ID: .*disk`, cause: (*aloneCluster).slowDisk},
	{name: "hung disk", report: `\S+ ID: .*disk`, cause: func(c *aloneCluster, i int) func() { return freeze(c.t, c.mounts[i]) }},
	{name: "wrong clock", report: `clock-far-off ID:`, cause: func(c *aloneCluster, i int) func() { return c.nodes[i].stepClock(3 * time.Hour) }},
	{name: "power loss", report: `broker-(fenced|unreachable) ID:`, cause: testbedFault("power loss")},
	{name: "power loss of all", report: noHealthReport, stopsLoad: true, cause: testbedFault("power loss of all")},
	{name: "flood", report: `memory-at-bound .*alice`, cause: func(c *aloneCluster, _ int) func() { return c.flood() }},
	{name: "full disk", report: `disk-full ID:`, cause: (*aloneCluster).fillDisk},
	{name: "bucket away", report: `backup-failing`, cause: func(c *aloneCluster, _ int) func() { return c.proxy.Silence() }},
}

func testbedFault(name string) func(*aloneCluster, int) func() {
	return func(c *aloneCluster, i int) func() { return faults[name](&c.testbed, i) }
}

// chooseLastingFaults returns those of CHAOS_FAULTS, or else all in random order.
func chooseLastingFaults(t *testing.T, seed uint64) (chosen []lastingFault) {
	names := os.Getenv("CHAOS_FAULTS")
	if names == "" {
		for _, i := range rand.New(rand.NewPCG(seed, 2)).Perm(len(lastingFaults)) {
			chosen = append(chosen, lastingFaults[i])
		}
		return chosen
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(lastingFaults, func(f lastingFault) bool { return f.name == name })
		if i < 0 {
			t.Fatalf("CHAOS_FAULTS has %q, want names from lastingFaults", name)
		}
		chosen = append(chosen, lastingFaults[i])
	}
	return chosen
}

// suffer causes a fault on a random node for at least a duration. It returns when the cluster has recovered.
func (c *aloneCluster) suffer(f lastingFault, duration time.Duration, load *aloneLoad) {
	node := c.random.IntN(len(c.nodes))
	broker := strconv.Itoa(int(c.nodes[node].brokerID))
	report := regexp.MustCompile("(?m)^" + strings.ReplaceAll(f.report, "ID", broker) + ".*")
	c.logf("%s begins, with broker %s", f.name, broker)
	begin := time.Now()
	undo := f.cause(c, node)
	isNamed := c.awaitReport(report, 6*time.Minute) // a silent bucket may show only when the newest point is five minutes old
	namedAfter := time.Since(begin)
	if !f.stopsLoad {
		load.awaitProgress()
	}
	pauseFor(c.t, duration-time.Since(begin))
	if isNamed {
		c.awaitReport(report, 30*time.Second) // the report lasts as long as the fault
	}

	end := time.Now()
	undo()
	c.awaitWell()
	c.logf("figures: %s: named (%t) after %.0f s, ended after %.0f s, well %.0f s later",
		f.name, isNamed, namedAfter.Seconds(), end.Sub(begin).Seconds(), time.Since(end).Seconds())
	load.awaitProgress()
}

// flood is an application that takes a new transactional id for each piece of work, and often connects anew.
func (c *aloneCluster) flood() (end func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	options := append(kgoOptions(c.t, c.clients), kgo.ClientID("careless"), kgo.RequestRetries(0))
	var asked, granted atomic.Int64
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for ctx.Err() == nil {
				client, err := kgo.NewClient(options...)
				if err != nil {
					c.t.Error(err)
					return
				}
				for range 500 {
					if takeTransactionalID(ctx, client, fmt.Sprint("careless-", asked.Add(1))) == nil {
						granted.Add(1)
					}
				}
				client.Close()
			}
		})
	}
	c.t.Cleanup(workers.Wait)
	return func() {
		cancel()
		workers.Wait()
		c.logf("the flood has asked for %d ids, and got %d", asked.Load(), granted.Load())
	}
}
