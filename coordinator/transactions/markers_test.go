package transactions

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The coordinator's metadata lacks a partition of a transaction. The marker waits until the broker
// has caught up. Then it is written if the partition is new, and left out if it is deleted.
func TestAMarkerForAnUnknownPartitionWaitsForTheMetadata(t *testing.T) {
	for name, wantWrites := range map[string]int32{"new": 1, "deleted": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hasController, hasCaughtUp atomic.Bool
				var writes, done atomic.Int32
				c := New(Options{
					Leader: func(wire.TopicPartition) (wire.BrokerID, bool) { return 1, hasCaughtUp.Load() && name == "new" },
					CatchUp: func(context.Context) error {
						if !hasController.Load() {
							return errors.New("no controller")
						}
						hasCaughtUp.Store(true)
						return nil
					},
					WriteMarkers: func(context.Context, wire.BrokerID, *message.WriteTxnMarkersRequest) (*message.WriteTxnMarkersResponse, error) {
						writes.Add(1)
						topic := message.WriteTxnMarkersResponseTopic{Name: "t", Partitions: []message.WriteTxnMarkersResponsePartition{{}}}
						return &message.WriteTxnMarkersResponse{Markers: []message.WriteTxnMarkersResponseMarker{{Topics: []message.WriteTxnMarkersResponseTopic{topic}}}}, nil
					},
				})
				defer c.Close()
				c.markers.add(&txn.Markers{Partitions: []wire.TopicPartition{{Topic: "t"}}}, 1, func([]wire.TopicPartition) { done.Add(1) }, func() bool { return false })
				<-time.After(time.Minute)
				if done.Load() != 0 {
					t.Fatal("the marker counts as written while the metadata may be old; want it to wait")
				}
				hasController.Store(true)
				<-time.After(time.Minute)
				if writes.Load() != wantWrites || done.Load() != 1 {
					t.Errorf("the marker was written %d times, and reported %d times; want %d and 1", writes.Load(), done.Load(), wantWrites)
				}
			})
		})
	}
}
