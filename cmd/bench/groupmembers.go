package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// measureRebalances lets one more member join and leave a group of KIP-848 with three partitions for
// each member. Each partition has one record, and nobody commits, so each new owner consumes it.
func measureRebalances(b *broker, members, rounds int) (string, error) {
	writer, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return "", err
	}
	defer writer.Close()
	var records []*kgo.Record
	for p := range int32(3 * members) {
		records = append(records, &kgo.Record{Topic: "t", Partition: p})
	}
	if err := writer.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
		return "", err
	}
	g := &benchGroup{addr: b.addr, readers: slices.Repeat([]int{-1}, len(records))}
	defer g.close()
	for range members {
		err = errors.Join(err, g.join())
	}
	err = errors.Join(err, g.awaitEven())
	var joins, leaves []float64
	for i := 0; err == nil && i < 2*rounds; i++ {
		pause(time.Second + rand.N(2*time.Second)) // the change comes at any point between two heartbeats
		begin := time.Now()
		if i%2 == 0 {
			err = errors.Join(g.join(), g.awaitEven())
			joins = append(joins, 1000*since(begin))
			continue
		}
		g.leave()
		err = g.awaitEven()
		leaves = append(leaves, 1000*since(begin))
	}
	return fmt.Sprintf("ms until all partitions are consumed: after a join %s, after a leave %s", formatSpread(joins), formatSpread(leaves)), err
}

// benchGroup is a group whose members are numbered from 0 on.
type benchGroup struct {
	addr    string
	members []*kgo.Client
	mu      sync.Mutex
	readers []int // by partition: the member that has consumed its record last; -1: none
}

func (g *benchGroup) join() error {
	c, err := kgo.NewClient(kgo.SeedBrokers(g.addr), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(100*time.Millisecond)) // the client fetches new partitions only when its last fetch has ended
	if err != nil {
		return err
	}
	number := len(g.members)
	g.members = append(g.members, c)
	go func() {
		for f := c.PollFetches(context.Background()); !f.IsClientClosed(); f = c.PollFetches(context.Background()) {
			g.mu.Lock()
			f.EachRecord(func(r *kgo.Record) { g.readers[r.Partition] = number })
			g.mu.Unlock()
		}
	}()
	return nil
}

func (g *benchGroup) leave() {
	g.members[len(g.members)-1].Close()
	g.members = g.members[:len(g.members)-1]
}

func (g *benchGroup) close() {
	for len(g.members) > 0 {
		g.leave()
	}
}

// awaitEven waits until the present members have consumed all partitions, in equal shares.
func (g *benchGroup) awaitEven() error {
	return retryFor(2*time.Minute, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		shares := make([]int, len(g.members))
		for _, reader := range g.readers {
			if reader < 0 || reader >= len(shares) {
				return errors.New("no member consumes a partition")
			}
			shares[reader]++
		}
		if slices.Max(shares) > slices.Min(shares)+1 {
			return errors.New("the shares of the members are not even")
		}
		return nil
	})
}

// measureIdleMembers measures the CPU of a broker with members in groups of 100, which send nothing
// but the heartbeats that it asks for.
func measureIdleMembers(b *broker, members int, length time.Duration) (string, error) {
	var beats atomic.Int64
	var ended atomic.Bool
	done := make(chan error, 1)
	go func() {
		done <- inLoops(b.addr, members, func(i int, c *rawConn) error {
			time.Sleep(rand.N(length / 3))
			return beatUntil(c, i, &beats, &ended)
		})
	}()
	pause(2 * length)
	before, err := b.cpu()
	beatsBefore, begin := beats.Load(), time.Now()
	pause(length)
	after, afterErr := b.cpu()
	result := fmt.Sprintf("%d members: %.2f cores, %.0f heartbeats/s", members, (after-before)/since(begin), float64(beats.Load()-beatsBefore)/since(begin))
	ended.Store(true)
	return result, errors.Join(err, afterErr, <-done)
}

// beatUntil is member number i. It acknowledges each assignment at once. It does not wait with
// pause, which would take a second file descriptor for each member.
func beatUntil(c *rawConn, i int, beats *atomic.Int64, ended *atomic.Bool) error {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Version, q.Group, q.MemberID, q.RebalanceTimeoutMillis = 1, fmt.Sprint("g", i/100), fmt.Sprint("member-", i), 60_000
	q.SubscribedTopicNames, q.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for !ended.Load() {
		var a kmsg.ConsumerGroupHeartbeatResponse
		if err := c.request(q, &a); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(a.ErrorCode); kerr.IsRetriable(err) {
			time.Sleep(time.Second)
			continue
		} else if err != nil {
			return err
		}
		beats.Add(1)
		q.MemberEpoch, q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.Topics = a.MemberEpoch, -1, nil, nil
		if a.Assignment == nil {
			time.Sleep(time.Duration(a.HeartbeatIntervalMillis) * time.Millisecond)
			continue
		}
		q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range a.Assignment.Topics {
			q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
	return nil
}
