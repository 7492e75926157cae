package node

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/cluster/node/hooks"
)

// A sole voter may be elected just before its start fails. Until raft's call returns, the metadata
// log stays locked.
func TestAnElectionDoesNotOutlastAFailedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(Config{Log: slog.New(slog.DiscardHandler)}, hooks.Hooks{})
		returned := make(chan struct{}, 1)
		go func() {
			n.onLeadership(2)
			returned <- struct{}{}
		}()
		synctest.Wait()
		if len(returned) > 0 {
			t.Fatal("the election was dropped while the node starts")
		}
		n.run.cancel()
		synctest.Wait()
		if len(returned) == 0 {
			t.Fatal("raft still waits for a node whose start has failed")
		}
	})
}
