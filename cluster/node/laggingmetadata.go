package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The metadata of a broker may lag behind that of the others. If the broker got the name of a topic
// from another broker, or from a log, a topic that its image lacks may be deleted, or new.

// catchUpMetadata returns when this broker has all metadata that was committed before the call.
//
// It makes the controller commit a record, and waits for this record. An index from the controller
// would not do: a controller that was replaced, and has not noticed it yet, returns an old one. The
// record reserves a block of producer ids that stays unused.
func (n *Node) catchUpMetadata(ctx context.Context) error {
	first, err := n.connections.client.AllocateProducerIDs(ctx, n.dir.Broker)
	for err == nil {
		image := n.metadata.Image()
		if image.NextProducerID() > first {
			break
		}
		err = n.metadata.WaitPublished(ctx, image.Index()+1)
	}
	return err
}

// sharedCatchUp limits the records that clients' requests make catchUpMetadata commit. Callers that
// wait at the same time share one record.
type sharedCatchUp struct {
	catchUp func(context.Context) error
	begun   atomic.Uint64 // number of calls of catchUp so far
	turn    chan struct{} // has a token while a caller uses the fields below
	done    uint64        // number of the last call that succeeded
	next    time.Time     // when the next call may begin
}

// On average, calls of catchUp begin at least catchUpInterval apart. After a pause, catchUpBurst of
// them may begin at once.
const (
	catchUpInterval = 50 * time.Millisecond
	catchUpBurst    = 20
)

func newSharedCatchUp(catchUp func(context.Context) error) *sharedCatchUp {
	return &sharedCatchUp{catchUp: catchUp, turn: make(chan struct{}, 1)}
}

// wait returns nil after a call of catchUp has succeeded that began after the call of wait.
func (s *sharedCatchUp) wait(ctx context.Context) error {
	before := s.begun.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.done > before {
		return nil
	}
	if earliest := time.Now().Add(-catchUpBurst * catchUpInterval); s.next.Before(earliest) {
		s.next = earliest
	}
	if !backoff.Sleep(ctx, time.Until(s.next)) {
		return ctx.Err()
	}
	s.next = s.next.Add(catchUpInterval)
	call := s.begun.Add(1)
	err := s.catchUp(ctx)
	if err == nil {
		s.done = call
	}
	return err
}

// topicsAtCoordinators remembers which topics the coordinators of transactions have in their
// metadata. A transaction names its partitions without topic ids. So a coordinator that still knows
// a deleted topic would write the marker for a new topic with the same name to the deleted one. The
// zero value is ready for use, by any goroutine.
type topicsAtCoordinators struct {
	mu       sync.Mutex // no other lock is taken while this one is held
	byBroker map[wire.BrokerID]*knownTopics
}

// knownTopics has the topics that one broker is known to have in its metadata.
type knownTopics struct {
	// waiting has a token while a goroutine waits for the broker. One such call at a time leaves
	// room on the connection for the reports of followers.
	waiting    chan struct{}
	partitions map[wire.TopicID]int // the number of partitions; topicsAtCoordinators.mu protects it
}

// await returns when a coordinator's metadata has the topics as the image has them. It calls
// awaitImage, which waits until the coordinator has the image, only for the first transaction with
// a topic, and after the topic has grown.
func (c *topicsAtCoordinators) await(ctx context.Context, coordinator wire.BrokerID, image *metadata.Image, topics []message.AddPartitionsToTxnRequestTopic, awaitImage func() error) error {
	known, hasAll := c.lookup(coordinator, image, topics)
	if hasAll {
		return nil
	}
	select {
	case known.waiting <- struct{}{}:
		defer func() { <-known.waiting }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if _, hasAll = c.lookup(coordinator, image, topics); hasAll {
		return nil
	}
	if err := awaitImage(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(known.partitions) > 2*image.TopicCount() { // most of them are deleted
		clear(known.partitions)
	}
	for _, q := range topics {
		if t := image.Topic(q.Name); t != nil {
			known.partitions[t.ID] = max(known.partitions[t.ID], len(t.Partitions))
		}
	}
	return nil
}

// lookup returns what a coordinator is known to have, and whether all the topics are among that.
func (c *topicsAtCoordinators) lookup(coordinator wire.BrokerID, image *metadata.Image, topics []message.AddPartitionsToTxnRequestTopic) (known *knownTopics, hasAll bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known = c.byBroker[coordinator]; known == nil {
		if c.byBroker == nil {
			c.byBroker = map[wire.BrokerID]*knownTopics{}
		}
		known = &knownTopics{waiting: make(chan struct{}, 1), partitions: map[wire.TopicID]int{}}
		c.byBroker[coordinator] = known
	}
	return known, !slices.ContainsFunc(topics, func(q message.AddPartitionsToTxnRequestTopic) bool {
		t := image.Topic(q.Name)
		return t != nil && known.partitions[t.ID] < len(t.Partitions)
	})
}
