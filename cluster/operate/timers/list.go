package timers

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Timer is a pending record. Its key, id and value may be shortened.
type Timer struct {
	Partition int32
	admincall.Timer
}

// Query selects timers.
type Query struct {
	Partitions   []int32   // nil: all
	Key, ID      []byte    // nil: any
	From, Before time.Time // of the due time; zero: any
	Limit        int
}

// maxConcurrentPages keeps a list of many partitions from taking a broker's processors.
const maxConcurrentPages = 8

// List returns the first timers of a query, in the order of their due times. hasMore says that there are further ones.
func List(ctx context.Context, c *operate.Client, topic string, q Query) (list []Timer, hasMore bool, _ error) {
	cursors, err := openCursors(ctx, c, topic, q)
	if err != nil {
		return nil, false, err
	}
	for {
		var first *cursor
		for _, cur := range cursors {
			if err := cur.fill(ctx); err != nil {
				return nil, false, err
			}
			if len(cur.unread) > 0 && (first == nil || cur.unread[0].Due < first.unread[0].Due) {
				first = cur
			}
		}
		if first == nil || len(list) == q.Limit {
			return list, first != nil, nil
		}
		list = append(list, Timer{int32(first.query.Partition), first.unread[0]})
		first.unread = first.unread[1:]
	}
}

// Find returns the timer at a position, with its whole key and id.
func Find(ctx context.Context, c *operate.Client, topic string, partition int32, at schedule.Position) (Timer, error) {
	detail, err := lookUp(ctx, c, topic, []int32{partition})
	if err != nil {
		return Timer{}, err
	}
	cur := newCursor(c, detail.Partitions[partition], admincall.TimerQuery{Query: schedule.Query{From: at, Before: at.Due + 1}, Limit: 1, IsWhole: true})
	if err := cur.fill(ctx); err != nil {
		return Timer{}, err
	}
	if len(cur.unread) == 0 || cur.unread[0].Position != at {
		return Timer{}, operate.Refuse("the record at offset %d of partition %d is no longer pending: it was delivered, replaced or canceled", at.Offset, partition)
	}
	return Timer{partition, cur.unread[0]}, nil
}

// lookUp returns a topic. It is an error if that lacks one of the partitions, or has the name of an ordinary topic.
func lookUp(ctx context.Context, c *operate.Client, topic string, partitions []int32) (kadm.TopicDetail, error) {
	detail, err := c.Topic(ctx, topic)
	if err != nil {
		return detail, err
	}
	if !operate.MayBeSchedule(topic) {
		return detail, operate.RefuseOrdinaryTopic(topic)
	}
	for _, p := range partitions {
		if _, ok := detail.Partitions[p]; !ok {
			return detail, operate.Refuse("topic %s has no partition %d: it has %d", topic, p, len(detail.Partitions))
		}
	}
	return detail, nil
}

// openCursors returns a filled cursor for each partition of a query.
func openCursors(ctx context.Context, c *operate.Client, topic string, q Query) ([]*cursor, error) {
	detail, err := lookUp(ctx, c, topic, q.Partitions)
	if err != nil {
		return nil, err
	}
	partitions := slices.DeleteFunc(detail.Partitions.Sorted(), func(p kadm.PartitionDetail) bool {
		return q.Partitions != nil && !slices.Contains(q.Partitions, p.Partition)
	})
	// Timers are mostly spread evenly, so a partition's first page has a little more than its share.
	const minPageTimers = 8
	page := admincall.TimerQuery{Query: schedule.Query{Key: q.Key}, ID: q.ID, Limit: min(q.Limit/max(len(partitions), 1), admincall.MaxPageTimers) + minPageTimers}
	if !q.From.IsZero() {
		page.From.Due = wire.Timestamp(q.From.UnixMilli())
	}
	if !q.Before.IsZero() {
		page.Before = max(wire.Timestamp(q.Before.UnixMilli()), 1) // 0 would stand for any time
	}
	// The first failure ends the other requests, each of which might wait for the same leader.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var firstErr error
	var failOnce sync.Once
	var cursors []*cursor
	var calls sync.WaitGroup
	turns := make(chan struct{}, maxConcurrentPages)
	for _, p := range partitions {
		cur := newCursor(c, p, page)
		cursors = append(cursors, cur)
		turns <- struct{}{}
		calls.Go(func() {
			defer func() { <-turns }()
			if err := cur.fill(ctx); err != nil {
				failOnce.Do(func() { firstErr = err })
				cancel()
			}
		})
	}
	calls.Wait()
	return cursors, firstErr
}

// cursor reads the timers of one partition.
type cursor struct {
	client  *operate.Client
	leader  int32
	query   admincall.TimerQuery // for the next page
	unread  []admincall.Timer
	isAtEnd bool
}

func newCursor(c *operate.Client, p kadm.PartitionDetail, q admincall.TimerQuery) *cursor {
	q.Topic, q.Partition = p.Topic, wire.Partition(p.Partition)
	return &cursor{client: c, leader: p.Leader, query: q}
}

// fill requests pages until the cursor has an unread timer, or is at its end.
func (cur *cursor) fill(ctx context.Context) error {
	for len(cur.unread) == 0 && !cur.isAtEnd {
		page, err := cur.requestPage(ctx)
		doing := "list the timers of " + operate.TopicPartition{Topic: cur.query.Topic, Partition: int32(cur.query.Partition)}.String()
		switch {
		case errors.Is(err, admincall.ErrAbsent), errors.Is(err, kerr.InvalidTopicException):
			return operate.RefuseOrdinaryTopic(cur.query.Topic)
		case errors.Is(err, kerr.OffsetNotAvailable):
			return operate.Refuse("%s: its leader still loads them; try again, or see 'kraftgo cluster health'", doing)
		case err != nil:
			return operate.WrapError(doing, err)
		}
		cur.unread, cur.isAtEnd = page.Timers, page.Next == nil
		if page.Next != nil {
			cur.query.From = *page.Next
			cur.query.Limit = min(2*cur.query.Limit, admincall.MaxPageTimers) // the partition has more than its share
		}
	}
	return nil
}

// requestPage follows the partition's leader for a few seconds.
func (cur *cursor) requestPage(ctx context.Context) (page admincall.TimerPage, err error) {
	for deadline := time.Now().Add(operate.SlowResponseTimeout); ; {
		err = kerr.LeaderNotAvailable
		if cur.leader != operate.NoBroker {
			page, err = operate.CallBroker(ctx, cur.client, cur.leader, admincall.Timers, cur.query)
		}
		code, isCode := errors.AsType[*kerr.Error](err)
		isFinal := err == nil || errors.Is(err, admincall.ErrAbsent) || isCode && !code.Retriable
		if isFinal || time.Now().After(deadline) || !backoff.Sleep(ctx, operate.RetryPause) {
			return page, err
		}
		if detail, err := cur.client.Topic(ctx, cur.query.Topic); err == nil {
			if p, ok := detail.Partitions[int32(cur.query.Partition)]; ok {
				cur.leader = p.Leader
			}
		}
	}
}
