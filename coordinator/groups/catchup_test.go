package groups

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard/shardtest"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A new coordinator finds an offset of the topic with the id 3, which its metadata does not have.
// It neither deletes nor hides the offset before it has caught up with the controller.
func TestAnOffsetOfAnUnknownTopicWaitsForTheMetadata(t *testing.T) {
	for name, c := range map[string]struct {
		lagging, newest wire.TopicID   // the id of the topic in the coordinator's metadata
		codeMeanwhile   wire.ErrorCode // of a fetch
		want            wire.Offset
	}{
		"new":                       {wire.TopicID{}, wire.TopicID{3}, wire.ErrNone, 7},
		"successor of another":      {wire.TopicID{2}, wire.TopicID{3}, wire.ErrCoordinatorLoadInProgress, 7},
		"deleted":                   {wire.TopicID{}, wire.TopicID{}, wire.ErrNone, -1},
		"deleted and created again": {wire.TopicID{4}, wire.TopicID{4}, wire.ErrCoordinatorLoadInProgress, -1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var hasController atomic.Bool
				store, r := openStore(t), &testCoordinator{t: t, log: &shardtest.Log{}}
				r.catchUp = func(context.Context) error {
					if !hasController.Load() {
						return errors.New("no controller")
					}
					r.presentTopic.Store(&c.newest)
					return nil
				}
				r.leadInEpoch1(store)
				r.mustCommit("g", 0, 7)
				r.c.Close()
				r.presentTopic.Store(&c.lagging)
				r.lead(store, offsetsTopicID, 2)
				defer r.c.Close()
				<-time.After(time.Minute)
				answer := make(chan message.OffsetFetchResponseGroup, 1)
				r.c.fetchGroup(&message.OffsetFetchRequestGroup{GroupID: "g"}, false, func(a message.OffsetFetchResponseGroup) { answer <- a })
				if a := <-answer; a.ErrorCode != c.codeMeanwhile || a.ErrorCode == wire.ErrNone && len(a.Topics) != 1 {
					t.Errorf("while the metadata may be old, a fetch returns %+v; want the code %s, or the offset", a, c.codeMeanwhile)
				}
				hasController.Store(true)
				<-time.After(time.Minute)
				v, err := store.Partition(kv.ConsumerOffsets, 0).Get(offsetKey("g", "t", 0))
				if got := r.fetch("g", 0); got != c.want || err != nil || (v == nil) != (c.want == -1) {
					t.Errorf("got offset %d, and the store has %x (%v); want offset %d in both", got, v, err, c.want)
				}
			})
		})
	}
}

// A coordinator that has known the topics of all its offsets deletes offsets without the controller.
func TestOffsetsOfAKnownTopicNeedNoCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &testCoordinator{t: t, log: &shardtest.Log{}, catchUp: func(context.Context) error { return errors.New("no controller") }}
		r.leadInEpoch1(openStore(t))
		defer r.c.Close()
		r.mustCommit("g", 0, 7)
		<-time.After(time.Second)
		r.presentTopic.Store(&wire.TopicID{})
		r.c.TopicsDeleted()
		<-time.After(time.Second)
		if got := r.fetch("g", 0); got != -1 {
			t.Errorf("got offset %d of the deleted topic, want -1", got)
		}
	})
}
