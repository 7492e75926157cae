//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareOutage says what the broker that is killed is for a share consumer.
type shareOutage struct {
	name                    string
	isLeader, isCoordinator bool
}

var shareOutages = []shareOutage{
	{"the leader", true, false},
	{"the leader, which is the group's coordinator", true, true},
	{"the group's coordinator", false, true},
}

// measureFailovers prints for how long a share consumer gets no records after a broker's death.
func (s *shareBench) measureFailovers() error {
	fmt.Print("\nThree brokers, files on the disk. A consumer takes five records every 10 ms, and after an error asks for the leader every 10 ms. The figure of a run is its longest pause between two deliveries. " +
		"Kafka keeps the state of a partition at a further coordinator, which may be any broker.\n\n| kill -9 of | brokers | runs | ms: min / median / max |\n|---|---|---|---|\n")
	for _, outage := range shareOutages {
		for _, name := range []string{"kraftgo", "kafka"} {
			var pauses []float64
			for run := range map[string]int{"kraftgo": s.runs, "kafka": s.kafkaRuns}[name] {
				err := inTempDir("", func(dir string) error {
					longest, err := s.measureFailover(dir, name, outage, int32(run%3+1))
					pauses = append(pauses, float64(longest.Milliseconds()))
					return err
				})
				if err != nil {
					return fmt.Errorf("%s, %s: %w", name, outage.name, err)
				}
			}
			if len(pauses) > 0 {
				low, middle, high := spread(pauses)
				fmt.Printf("| %s | %s | %d | %.0f / **%.0f** / %.0f |\n", outage.name, name, len(pauses), low, middle, high)
			}
		}
	}
	return nil
}

// measureFailover starts a cluster, and kills the broker with the id victim while a consumer reads.
func (s *shareBench) measureFailover(dir, name string, outage shareOutage, victim int32) (longest time.Duration, err error) {
	var b *broker
	if name == "kafka" {
		b, err = startKafka(s.script, dir, 3, -1, "min.insync.replicas=2")
	} else {
		b, err = startKraftgoCluster(s.binary, dir+"/data", 3, setFlags("min.insync.replicas=2")...)
	}
	if err != nil {
		return 0, err
	}
	defer func() {
		if stopErr := b.stop(); !errors.Is(stopErr, os.ErrProcessDone) {
			err = errors.Join(err, stopErr)
		}
	}()
	q, err := fillQueue(b, "queue", 3, 30_000)
	if err != nil {
		return 0, err
	}
	defer q.client.Close()
	group, partition, err := q.placeConsumer(outage, victim)
	if err == nil {
		_, err = q.join(group, 1)
	}
	if err != nil {
		return 0, err
	}
	addrs := strings.Split(b.addr, ",") // brokers of both kinds are numbered from 1 on, in this order
	survivor, err := dialRaw(addrs[victim%3])
	if err != nil {
		return 0, err
	}
	defer survivor.conn.Close()
	// The victim is killed after 200 deliveries, and the run ends after 400.
	deliveries, last := 0, time.Now()
	var killErr error
	consume := func(_ int, c *rawConn) error {
		session := shareSession{conn: c, topic: q.id, group: group, member: memberID(0), partitions: []int32{partition}, maxRecords: 5, isExact: true}
		var held []heldRange
		for ; deliveries < 400 && since(last) < 90; pause(10 * time.Millisecond) {
			next, n, err := session.fetch(held)
			if held = next; err != nil {
				return err
			}
			if n == 0 {
				continue
			}
			if deliveries++; deliveries > 200 {
				longest = max(longest, time.Since(last))
			}
			if last = time.Now(); deliveries == 200 {
				killErr = syscall.Kill(b.pids[victim-1], syscall.SIGKILL)
			}
		}
		return nil
	}
	for ; deliveries < 400; pause(10 * time.Millisecond) {
		if since(last) > 90 {
			return 0, errors.Join(errors.New("no delivery for 90 s"), err)
		}
		var leader int32
		if leader, err = q.leader(survivor, partition); err == nil {
			err = inLoops(addrs[leader-1], 1, consume)
		}
	}
	return longest, killErr
}

// leader asks a broker for the leader of a partition.
func (q *queue) leader(c *rawConn, partition int32) (int32, error) {
	var response kmsg.MetadataResponse
	if err := c.request(&kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &q.name}}}, &response); err != nil {
		return 0, err
	}
	for _, p := range response.Topics[0].Partitions {
		if p.Partition == partition && p.Leader > 0 {
			return p.Leader, nil
		}
	}
	return 0, errors.New("the partition has no leader")
}

// placeConsumer returns a group and a partition for which the victim is what the outage says. It
// waits until all replicas are in sync.
func (q *queue) placeConsumer(outage shareOutage, victim int32) (group string, partition int32, err error) {
	ctx, admin, tried := context.Background(), kadm.NewClient(q.client), 0
	err = retryFor(time.Minute, func() error {
		tried++
		group = fmt.Sprint("group-", tried)
		if found := admin.FindGroupCoordinators(ctx, group)[group]; found.Err != nil || (found.NodeID == victim) != outage.isCoordinator {
			return errors.Join(errors.New("no group has a suitable coordinator"), found.Err)
		}
		topics, err := admin.ListTopicsWithInternal(ctx)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < 3 {
				err = fmt.Errorf("the replicas of %s are not in sync", p.Topic)
			}
		})
		partitions := topics[q.name].Partitions.Sorted()
		i := slices.IndexFunc(partitions, func(p kadm.PartitionDetail) bool { return (p.Leader == victim) == outage.isLeader })
		if i < 0 {
			return errors.Join(errors.New("no partition has a suitable leader"), err)
		}
		partition = partitions[i].Partition
		return err
	})
	return group, partition, err
}
