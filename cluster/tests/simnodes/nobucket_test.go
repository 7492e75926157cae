//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata/condition"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/wire"
)

// denyOneNode takes the access to the bucket from one node, in a third of the runs and with "no
// bucket" in SIM_MENU. In half of these, the node may still read.
func (b *simBackup) denyOneNode() (end func()) {
	random := rand.New(rand.NewPCG(b.seed, 41))
	if random.IntN(3) > 0 && len(fromMenu([]string{"no bucket"})) == 0 {
		return func() {}
	}
	x, mayRead := b.nodes[random.IntN(len(b.nodes))], random.IntN(2) == 0
	b.note("node %d has no access to the bucket; it may read: %t", x.number, mayRead)
	return x.denyBucket(mayRead)
}

func (x *simNode) denyBucket(mayRead bool) (undo func()) {
	x.isDeniedWrites.Store(true)
	x.isDeniedReads.Store(!mayRead)
	return func() {
		x.isDeniedWrites.Store(false)
		x.isDeniedReads.Store(false)
	}
}

// restartWith restarts a node with a setting.
func (x *simNode) restartWith(name, value string) {
	x.stop()
	x.disk.settings[name] = value
	x.start(asMember)
}

// bucketLacks are the ways in which a node can lack the bucket. Each returns a part of the reason
// that the health must give.
var bucketLacks = map[string]func(h *historyRun, x *simNode) (why string, undo func()){
	"no address": func(_ *historyRun, x *simNode) (string, func()) {
		x.restartWith(config.BucketURL, config.NoBucket)
		return "--bucket and --bucket-key-file", func() { x.restartWith(config.BucketURL, "s3://simulated") }
	},
	"no permission": func(_ *historyRun, x *simNode) (string, func()) { return errDenied.Error(), x.denyBucket(false) },
	"only reads":    func(_ *historyRun, x *simNode) (string, func()) { return errDenied.Error(), x.denyBucket(true) },
	"another bucket": func(h *historyRun, x *simNode) (string, func()) {
		return "give all nodes the same address", x.useBucket(h.bucketIn(&store.Memory{}))
	},
	"another key": func(h *historyRun, x *simNode) (string, func()) {
		b := h.bucketIn(h.store)
		b.Keys, _ = bucket.ParseKeys([]byte(strings.Repeat("o", 32)))
		return "give it the key file", x.useBucket(b)
	},
}

// useBucket restarts a node with a bucket of its own.
func (x *simNode) useBucket(b *bucket.Bucket) (undo func()) {
	restart := func(b *bucket.Bucket) {
		x.stop()
		x.ownBucket = b
		x.start(asMember)
	}
	restart(b)
	return func() { restart(nil) }
}

func (h *historyRun) awaitCondition(x *simNode, want condition.Set) {
	h.awaitNoProblem(2*time.Minute, fmt.Sprintf("node %d has the conditions [%s]", x.number, want), func() string {
		if got := control.AllConditions(h.newest())[wire.BrokerID(x.number)]; got != want {
			return fmt.Sprintf("it has [%s]", got)
		}
		return ""
	})
}

func (h *historyRun) awaitUndeleteRisk(isWanted func(risk string) bool) {
	h.await("a deletion gets the right promise", func(ctx context.Context, client *kgo.Client) string {
		if risk := health.UndeleteRisk(ctx, operate.NewClient(client)); !isWanted(risk) {
			return fmt.Sprintf("the risk is %q", risk)
		}
		return ""
	})
}

// foundReplicated is found for a cluster whose one topic has three replicas, and is not tiered.
func (h *historyRun) foundReplicated() {
	h.openBucket = func(x *simNode) *bucket.Bucket { return h.bucketIn(nodeBucket{Bucket: h.store, node: x}) }
	h.startNodes()
	h.createHistoryTopic(untieredTopic)
	h.awaitInSync()
	h.write(3)
	h.awaitExactPoint()
}

func TestANodeWithoutTheBucketLeadsNothingAndIsReported(t *testing.T) {
	for name, lack := range bucketLacks {
		t.Run(name, func(t *testing.T) {
			runHistory(t, func(h *historyRun) {
				h.foundReplicated()
				x := h.nodes[2]
				why, undo := lack(h, x)
				h.write(3)
				h.awaitCondition(x, condition.NoBucket)
				h.awaitHealth("broker 3 cannot use the bucket")
				h.awaitUndeleteRisk(func(risk string) bool { return strings.Contains(risk, why) })
				h.write(3)
				h.check()
				h.pause(time.Minute)
				h.wantLogged("it gets no leadership that another broker can have", 1)

				undo()
				h.awaitCondition(x, 0)
				h.awaitWell()
				h.awaitUndeleteRisk(func(risk string) bool { return risk == "" })
			})
		})
	}
}

func TestAControllerWithoutTheBucketStepsDown(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundReplicated()
		defer h.controller().denyBucket(false)()
		h.write(3)
		h.check()
	})
}

// foundWithInterval is foundReplicated with another time between points. The nodes start at different
// times, as after a rolling restart, so their probes of the bucket are not in step.
func (h *historyRun) foundWithInterval(interval time.Duration) {
	h.settings[config.BucketInterval] = fmt.Sprint(interval.Milliseconds())
	h.settings[config.BucketWindow] = fmt.Sprint(time.Hour.Milliseconds())
	h.foundReplicated()
	h.pause(2 * time.Second)
	h.nodes[2].restartWith(config.BucketURL, "s3://simulated")
	h.awaitInSync()
}

func (h *historyRun) wantNoBucketDemotion() {
	h.wantLogged("it gets no leadership that another broker can have", 0)
}

func TestAnOutageOfTheBucketDemotesNoNode(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundWithInterval(30 * time.Second)
		h.store.SetFault("fails", 1)
		h.pause(170 * time.Second)
		h.store.SetFault("", 0)
		h.awaitWell()
		h.pause(time.Minute)
		h.wantNoBucketDemotion()
	})
}

// leaderBesidesController returns a node that is not the controller, and leads a partition.
func (h *historyRun) leaderBesidesController() *simNode {
	for _, p := range h.newest().Topic(untieredTopic).Partitions {
		if x := h.nodes[p.Leader-1]; x != h.controller() {
			return x
		}
	}
	h.must(errors.New("the controller leads all partitions; want another leader"))
	return nil
}

func TestOneFailedWriteBetweenDistantPointsDemotesNoNode(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundWithInterval(150 * time.Second)
		h.write(1)
		undo := h.leaderBesidesController().denyBucket(true)
		h.awaitStatus("a point is inconsistent", func(s backupstatus.Status) bool { return len(s.WhyLoose) > 0 })
		h.pause(31 * time.Second) // until the next probe has written
		undo()
		h.pause(2 * time.Minute)
		h.wantNoBucketDemotion()
	})
}

func TestALostAccessIsFoundBetweenDistantPoints(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundWithInterval(150 * time.Second)
		x := h.leaderBesidesController()
		h.awaitExactPoint()
		defer x.denyBucket(false)()
		h.pause(30 * time.Second)
		h.awaitCondition(x, condition.NoBucket)
	})
}

// A key file is empty for a moment while an operator rewrites it.
func TestAKeyFileThatIsBrieflyUnreadableDemotesNoNode(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundReplicated()
		x := h.nodes[2]
		x.lacksKeyFile.Store(true)
		h.pause(3 * time.Second)
		x.lacksKeyFile.Store(false)
		h.pause(5 * time.Second)
		h.wantNoBucketDemotion()

		x.lacksKeyFile.Store(true)
		h.awaitCondition(x, condition.NoBucket)
	})
}

func TestABackupEndsNodeByNodeAndLeavesNoDemotion(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.foundReplicated()
		for i, x := range h.nodes {
			x.restartWith(config.BucketURL, config.NoBucket)
			h.awaitInSync()
			if i == 0 {
				h.awaitCondition(x, condition.NoBucket)
			}
		}
		h.awaitStatus("the backup ends", func(s backupstatus.Status) bool { return !s.IsOn })
		h.awaitCondition(h.nodes[0], 0)
		h.awaitWell()
	})
}
