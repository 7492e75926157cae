package failures

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// This version ends the leader transfer in which a release was killed, and replays its overlapping
// writes. It keeps the release's policy, quarantined replica and unfinished records.
// testdata/released/transfer.go has made the archives.
func TestReleasedClustersInATransferOpen(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/transfer-killed.tar.gz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("found no archive with a transfer (%v)", err)
	}
	for _, archive := range archives {
		forEachOpening(t, archive, func(t *testing.T, o opening) {
			dir := o.dir
			logs := filepath.Join(dir, "first/logs")
			if !hasOverlappingWrites(t, logs) {
				t.Error("no group of the write-ahead log was written while another was in flight")
			}
			logged := []string{"logged0", "logged1", "logged2", "logged3"}
			for _, topic := range logged {
				loseUnsyncedHalf(t, filepath.Join(logs, topic+"-0/00000000000000000000.log"))
			}

			r := &releasedSites{t: t, ctx: nodetest.Context(t)}
			var endsInTransfer atomic.Bool
			first := startMoved(t, filepath.Join(dir, "first"), o.prepare(nil, "first", "second"), func(m *metadata.Image) {
				r.image.Store(m)
				if moving := m.Topic("moving"); moving != nil && moving.Partitions[0].Transfer == metadata.TransferTo(2) {
					endsInTransfer.Store(true)
				}
			})
			if !endsInTransfer.Load() && !o.isRecovery { // a recovery ends all transfers
				t.Error("the metadata has no transfer of moving to broker 2")
			}
			startMoved(t, filepath.Join(dir, "second"), nil, nil, first.Address().Gossip)
			r.address = first.Address().Client
			r.client = r.newClient()
			r.operate = operate.NewClient(r.client)

			r.await("leader 2, 2 in sync, transfer pending: false", func() string {
				p := first.Metadata().Image().Topic("moving").Partitions[0]
				return fmt.Sprintf("leader %d, %d in sync, transfer pending: %t", p.Leader, len(p.ISR), p.Transfer.IsPending)
			})
			for _, topic := range append(logged, "moving") {
				checkNumbered(t, first.Node, topic, topic, 100)
			}
			r.checkPolicy()
			r.checkQuarantinedReplica(logs)
			r.checkShareGroup()
			r.finishJobs()
		})
	}
}

// startMoved starts a node of an archive at new addresses.
func startMoved(t *testing.T, data string, more map[string]string, applied func(*metadata.Image), seeds ...string) *nodetest.HookedNode {
	t.Helper()
	settings := nodetest.LoopbackSettings()
	maps.Copy(settings, more)
	settings["leader.imbalance.check.interval.seconds"] = "1"
	c := cluster.Config{Data: data, Settings: settings, Seeds: seeds}
	n, err := nodetest.StartWithHooks(nodetest.Context(t), c, nodetest.Hooks{Dial: dialUnlessMoved, Applied: applied})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nodetest.StopNode(t, n.Node) })
	return n
}

// hasOverlappingWrites reads the headers of groups as storage/FORMAT.md describes them.
func hasOverlappingWrites(t *testing.T, logs string) bool {
	const blockBytes, inFlightAt = 4096, 56
	files, _ := filepath.Glob(filepath.Join(logs, "kraftgo.wal.*")) // the pattern is valid
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for block := range slices.Chunk(b, blockBytes) {
			if bytes.HasPrefix(block, []byte("KGWL")) && binary.BigEndian.Uint32(block[inFlightAt:]) != 0 {
				return true
			}
		}
	}
	return false
}

func (r *releasedSites) checkPolicy() {
	admin := kadm.NewClient(r.client)
	_, tooWide := admin.CreateTopic(r.ctx, 11, 1, nil, "wide")
	_, tooShort := admin.CreateTopic(r.ctx, 1, 1, map[string]*string{"retention.ms": new("1000")}, "short")
	_, protected := admin.DeleteTopic(r.ctx, "logged0")
	for i, err := range []error{tooWide, tooShort, protected} {
		if !errors.Is(err, kerr.PolicyViolation) {
			r.t.Errorf("request %d gets %v, want POLICY_VIOLATION", i, err)
		}
	}
}

func (r *releasedSites) checkQuarantinedReplica(logs string) {
	r.await("true", func() string {
		h, _ := health.Get(r.ctx, r.operate) // await asks again
		return fmt.Sprint(slices.ContainsFunc(h.Notes, func(p operate.Problem) bool { return p.Kind == operate.ReplicasSetAside }))
	})
	segments, _ := filepath.Glob(filepath.Join(logs, "stray-0.*-aside", "*.log")) // the pattern is valid
	if len(segments) != 1 {
		r.t.Fatalf("the quarantined replica has the segments %q, want one", segments)
	}
	if b, err := os.ReadFile(segments[0]); err != nil || bytes.Count(b, []byte("stray ")) != 100 {
		r.t.Errorf("the quarantined replica has %d records (%v), want 100", bytes.Count(b, []byte("stray ")), err)
	}
}
