//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// scaleCommand measures a cluster of many real nodes on this machine: idle, and then with the death of a
// broker and of the controller.
func scaleCommand(args []string) (err error) {
	flags := flag.NewFlagSet("scale", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	nodes := flags.Int("nodes", 36, "how many nodes the cluster has")
	partitions := flags.Int("partitions", 3600, "how many idle partitions it has, with three replicas each")
	if err := flags.Parse(args); err != nil {
		return err
	}
	// Two nodes die, and a partition must keep its three replicas.
	if *nodes < 5 || *partitions < 1 {
		return errors.New("-nodes must be at least 5, and -partitions at least 1")
	}
	dir, err := os.MkdirTemp("", "scale-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	begin := time.Now()
	b, err := startKraftgoCluster(*binary, dir+"/data", *nodes)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop()) }()
	fmt.Printf("| %d nodes, %d partitions with three replicas | |\n|---|---|\n", *nodes, *partitions)
	fmt.Printf("| the nodes start and join, one after the other | %.1f s |\n", since(begin))
	share, _, err := measureIdle(b, *partitions, 3, 30*time.Second, 20*time.Second)
	anonymous, memoryErr := b.memory("Anonymous")
	if err := errors.Join(err, memoryErr, checkIdlePartitions(b, *partitions)); err != nil {
		return err
	}
	fmt.Printf("| an idle node | %.1f %% of a core, %d MB of anonymous memory |\n", 100*share/float64(*nodes), anonymous/int64(*nodes)/1e6)

	f := failover{partitions: *nodes, rate: 10}
	for i, e := range outages[:2] {
		topic := fmt.Sprint("busy-", i)
		kill := e.bySignal(func(id int32, s syscall.Signal) error {
			if !e.controller {
				id = int32(*nodes) // it is no voter, so the quorum outlasts both deaths
			}
			if err := checkLeads(b, id, topic); err != nil {
				return err
			}
			return syscall.Kill(b.pids[id-1], s) // the nodes have joined in the order of their ids
		})
		gap, verdict, err := f.measureOutage(b, topic, e, kill)
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if !verdict.OK() {
			return fmt.Errorf("%s: %v", e.name, verdict)
		}
		fmt.Printf("| %s: the longest pause of a partition | %.2f s |\n", e.name, gap.Seconds())
	}
	return nil
}

// checkLeads returns an error unless a broker leads a partition of a topic. Its death would otherwise pause none.
func checkLeads(b *broker, id int32, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.addr, ",")...))
	if err != nil {
		return err
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(context.Background(), topic)
	if err == nil && !slices.ContainsFunc(topics[topic].Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader == id }) {
		err = fmt.Errorf("broker %d leads no partition of %s", id, topic)
	}
	return err
}
