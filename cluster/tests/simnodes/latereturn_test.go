//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/wire"
)

func (x *simNode) countAside() (sum int) {
	for _, d := range x.currentProcess().Storage().Disks() {
		count, _ := d.Aside()
		sum += count
	}
	return sum
}

// checkNothingSetAside is for runs whose metadata has not forked, so that each node has its proof.
func (d *dataSimulation) checkNothingSetAside() {
	for _, x := range d.nodes {
		if count := x.countAside(); count > 0 {
			d.addFailure("a node that was merely away gets its space back: node %d has set aside %d replicas", x.number, count)
		}
	}
}

// A node loses power, and returns when it can get the metadata only as a snapshot. That lacks its
// topic, either since that was deleted, or since the only voter has returned from a stale snapshot.
func TestSimulatedHistoriesWithALateReturn(t *testing.T) {
	runSeeds(t, numberFromEnvironment("SIM_HISTORY_SEEDS", 2), func(t *testing.T, root string, seed uint64) {
		const topic = "late"
		h := newHistoryRun(t, root, seed)
		defer h.end()
		h.hasRaftFiles = false // so raft takes snapshots often
		h.openBucket = nil
		h.settings = nil
		voter, late := h.startPair()
		goBack := h.copyDisks(voter)
		h.administer(func(ctx context.Context, c *kadm.Client) error {
			_, err := c.CreateTopic(ctx, historyPartitions, 2, map[string]*string{"min.insync.replicas": new("2")}, topic)
			return err
		})
		for p := range wire.Partition(historyPartitions) {
			h.model[wire.TopicPartition{Topic: topic, Partition: p}] = &committedRecords{records: map[int64]string{}}
		}
		h.write(1 + h.random.IntN(5))
		h.endAll(true, func() {})
		isFork := seed%2 == 0
		if isFork {
			goBack()
			h.forgetMetadata()
		}
		voter.start(asMember)
		if !isFork {
			h.administer(func(ctx context.Context, c *kadm.Client) error { _, err := c.DeleteTopic(ctx, topic); return err })
		}
		h.dropRecentCommands(voter)
		late.start(asMember)
		h.awaitInSync()
		h.awaitNoProblem(time.Minute, "no node uses the topic", h.strayProblem)
		if !isFork {
			h.checkNothingSetAside()
			return
		}
		h.checkSetAside(late)
	})
}

// startPair starts a cluster of two nodes, of which only the first votes.
func (h *historyRun) startPair() (voter, other *simNode) {
	h.nodes = []*simNode{h.newNode(1), h.newNode(2)}
	for i, kind := range []startKind{asFounder, asNewNode} {
		x := h.nodes[i]
		x.disk = h.newDisk(5*time.Millisecond, map[string]string{"node.id": fmt.Sprint(x.number)})
		x.start(kind)
		h.wait(time.Minute, "a node joins", x.ready)
	}
	h.awaitInSync()
	return h.nodes[0], h.nodes[1]
}

func (h *historyRun) administer(request func(context.Context, *kadm.Client) error) {
	h.await("an admin request succeeds", func(ctx context.Context, client *kgo.Client) string {
		if err := request(ctx, kadm.NewClient(client)); err != nil {
			return err.Error()
		}
		return ""
	})
}

// dropRecentCommands restarts the only voter after raft has taken a snapshot.
func (h *historyRun) dropRecentCommands(voter *simNode) {
	h.administer(func(ctx context.Context, c *kadm.Client) (err error) {
		for i := 0; i < 100 && err == nil; i++ {
			_, err = c.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "message.max.bytes", Value: new(fmt.Sprint(1<<20 + i))}})
		}
		return err
	})
	h.pause(15 * time.Second)
	voter.stop()
	voter.start(asMember)
}

func (h *historyRun) checkSetAside(x *simNode) {
	if count := x.countAside(); count != historyPartitions {
		h.must(fmt.Errorf("a topic that the metadata has lost is kept: node %d has set aside %d replicas, want %d", x.number, count, historyPartitions))
	}
	h.await("health reports what is set aside", func(ctx context.Context, client *kgo.Client) string {
		health, err := health.Get(ctx, operate.NewClient(client))
		if !slices.ContainsFunc(health.Notes, func(p operate.Problem) bool { return p.Kind == operate.ReplicasSetAside && int(p.Broker) == x.number }) {
			return fmt.Sprint(health, err)
		}
		return ""
	})
}
