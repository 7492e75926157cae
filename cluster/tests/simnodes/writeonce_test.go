//go:build synctests

package simnodes

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

// withKeyFile gives the nodes a key file that can change, and returns the function that changes it.
// Each letter stands for a key.
func (h *historyRun) withKeyFile() (write func(letters string)) {
	var file atomic.Pointer[bucket.Keys]
	write = func(letters string) {
		var text string
		for _, letter := range letters {
			text += strings.Repeat(string(letter), 32) + "\n"
		}
		keys, err := bucket.ParseKeys([]byte(text))
		h.must(err)
		file.Store(&keys)
	}
	write("nk")
	h.keys = *file.Load() // for the checks
	write("k")
	h.openBucket = func(*simNode) *bucket.Bucket {
		return &bucket.Bucket{Store: h.store, Address: "simulated", Keys: *file.Load(), TargetBytes: h.targetBytes}
	}
	return write
}

func (h *historyRun) objects(folder string) []string {
	listed, err := h.bucketIn(&h.store.Now).Listed(context.Background(), folder)
	h.must(err)
	return slices.Sorted(maps.Keys(listed))
}

func TestAKeyRotatesInAWriteOnceBucket(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		writeKeys := h.withKeyFile()
		h.settings[config.BucketWindow] = "3600000"
		h.store.Now.IsWriteOnce.Store(true)
		h.found()
		h.write(3)
		h.awaitExactPoint()

		writeKeys("nk")
		h.write(3)
		h.check()

		h.store.Now.IsWriteOnce.Store(false)
		h.must(h.store.Now.Delete(context.Background(), "keys/"+h.keys[0].ID))
		h.wait(time.Minute, "the lost marker is written again", func() bool { return len(h.objects("keys/")) == 1 })
	})
}

func TestATakeOverOfAWriteOnceBucketIsRefusedWithTheReason(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.settings[config.BucketWindow] = "3600000"
		h.store.Now.IsWriteOnce.Store(true)
		h.found()
		h.write(3)
		h.awaitExactPoint()

		heir := &dataSimulation{simulation: &simulation{
			t: h.t, random: h.random, net: h.net, root: h.root, hashes: map[wire.Index]metadata.Hash{}, controllers: map[wire.Term]wire.UUID{},
		}}
		defer heir.finish()
		heir.openBucket = h.openBucket
		heir.settings = maps.Clone(h.settings)
		maps.Copy(heir.settings, map[string]string{config.RestoreURL: h.settings[config.BucketURL], config.RestoreTakeOver: "true", config.RestoreNodes: "1"})
		x := heir.newNode(1)
		x.host = "10.0.2.1"
		x.disk = heir.newDisk(5*time.Millisecond, maps.Clone(h.nodes[0].disk.settings))
		heir.nodes = []*simNode{x}
		x.start(asFounder)
		heir.wait(2*time.Minute, "the restore ends", x.ready)
		heir.wait(time.Minute, "the health has the reason", func() bool { return strings.Contains(heir.healthProblem(), "the take-over is refused") })
		h.write(3)
		h.check()

		h.store.Now.IsWriteOnce.Store(false)
		h.awaitStatus("the original stops after the end of the policy", func(s backupstatus.Status) bool { return strings.Contains(s.Problem, "taken it over") })
	})
}
