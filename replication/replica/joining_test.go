package replica

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/wire"
)

// A follower outside the ISR syncs its copy before the fetch with which it may join, also if the
// topic's records need no sync. It does not wait for syncs before or after that, nor in the ISR.
func TestACopyIsSyncedBeforeItJoinsTheISR(t *testing.T) {
	for inSync, want := range map[bool][]wire.Offset{false: {0, 0, 0, 3, 3}, true: {0, 0, 0, 0, 0}} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := newTestPartition(t, Settings{Durability: replication.Replicated})
			o := p.log.Options()
			o.Replicated = true
			if err := p.log.SetOptions(o); err != nil {
				t.Fatal(err)
			}
			p.Follow(2, 1, inSync, false)
			ctx, cancel := context.WithCancel(t.Context())
			leader := &slowLeader{scriptedLeader: scriptedLeader{topic: p.ID.Topic, onEnd: cancel}, highWatermark: 3, log: p.log}
			for at := range wire.Offset(5) {
				leader.records = append(leader.records, oneRecord(t, at, 1))
			}
			set := newFetcherSet(ctx, p.env, leader, FetchOptions{}, slog.New(slog.DiscardHandler))
			set.assign(p)
			<-ctx.Done()
			set.close()
			if !slices.Equal(leader.durable, want) {
				t.Errorf("in sync %t: at the fetches from offsets 0 to 4, the log was synced up to %v, want %v", inSync, leader.durable, want)
			}
		})
	}
}
