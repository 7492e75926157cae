package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// overlappedTopics are written at the same time, so that writes of the write-ahead log overlap.
var overlappedTopics = []string{"logged0", "logged1", "logged2", "logged3"}

// storeWithTransfer fills two nodes with what level 6 has added, and kills the first during a leader
// transfer. That node has the only vote. Writes overlap only if s.dir is on a slow disk.
func (s *sites) storeWithTransfer() {
	s.storeQuarantinedReplica()
	s.command("config", "set", "brokers", "cluster.voters=1", "cluster.balance.enable=false",
		"cluster.topic.policy.max.partitions=10", "cluster.topic.policy.configs=retention.ms=1h..|-1", "cluster.topic.policy.protected=logged*")
	for _, topic := range overlappedTopics {
		s.command("topic", "create", topic, "--partitions", "1")
	}
	s.storeShareGroup()
	s.command("topic", "create", "moving", "--partitions", "1")
	s.nodes = append(s.nodes, s.start("join", "second", siteHost, "--seed", s.nodes[0].gossip))
	s.writeNumbered("moving", 0, 99)
	s.preferSecond("moving")
	s.writeOverlapping() // so late that no checkpoint syncs their segments
	s.killDuringTransfer("moving")
}

// storeQuarantinedReplica starts the first node with metadata from before the topic stray, whose 100
// records it has.
func (s *sites) storeQuarantinedReplica() {
	metadata := filepath.Join(s.dir, "first", "metadata")
	snapshot := filepath.Join(s.dir, "snapshot")
	start := func(command string) {
		s.nodes = []*node{s.start(command, "first", siteHost, "--set", "auto.leader.rebalance.enable=false")}
		s.address = s.nodes[0].client
		s.connect()
	}
	start("init")
	must(s.nodes[0].end(syscall.SIGTERM), exec.Command("cp", "-a", metadata, snapshot).Run())
	start("start")
	s.command("topic", "create", "stray", "--partitions", "1")
	s.writeNumbered("stray", 0, 100)
	must(s.nodes[0].end(syscall.SIGTERM), os.RemoveAll(metadata), os.Rename(snapshot, metadata))
	start("start")
	s.awaitProblem("replicas-set-aside")
}

// preferSecond makes the second broker an in-sync follower and the preferred leader of a topic.
func (s *sites) preferSecond(topic string) {
	admin := kadm.NewClient(s.client)
	for _, replicas := range [][]int32{{1, 2}, {2, 1}} {
		var moves kadm.AlterPartitionAssignmentsReq
		moves.Assign(topic, 0, replicas)
		moved, err := admin.AlterPartitionAssignments(s.ctx, moves)
		must(err, moved.Error())
		s.await(topic+" has both replicas", func() bool {
			topics, _ := admin.ListTopics(s.ctx, topic) // await asks again
			return len(topics[topic].Partitions[0].ISR) == 2
		})
	}
}

// writeOverlapping writes 100 records to each of overlappedTopics, with a connection for each.
func (s *sites) writeOverlapping() {
	errs := make([]error, len(overlappedTopics))
	var writers sync.WaitGroup
	for i, topic := range overlappedTopics {
		c, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.ProducerLinger(0))
		must(err)
		writers.Go(func() {
			for n := range 100 {
				errs[i] = errors.Join(errs[i], c.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, " ", n)}).FirstErr())
			}
		})
	}
	writers.Wait()
	must(errs...)
}

// killDuringTransfer writes a last record with acks=1, which the suspended second broker lacks. So the
// transfer to that broker cannot end.
func (s *sites) killDuringTransfer(topic string) {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.address), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	must(err, s.nodes[1].process.Process.Signal(syscall.SIGSTOP))
	must(c.ProduceSync(s.ctx, &kgo.Record{Topic: topic, Value: fmt.Append(nil, topic, " 99")}).FirstErr())
	ctx, cancel := context.WithTimeout(s.ctx, 300*time.Millisecond)
	defer cancel()
	if result, err := kadm.NewClient(c).ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}}); ctx.Err() == nil {
		must(fmt.Errorf("the election has ended with %v (%v), want it to wait", result, err))
	}
	must(s.nodes[0].end(syscall.SIGKILL))
}
