//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// growthCommand measures how long one node takes for some work when it has a usual number of
// topics, and when it has ten and thirty times as many. With ten times as many, the work should
// take at most ten times as long, and should not delay other clients.
func growthCommand(args []string) error {
	flags := flag.NewFlagSet("growth", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	most := flags.Int("most", 30, "the largest multiple of the usual size")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if _, err := os.Stat(*binary); err != nil {
		return fmt.Errorf("-kraftgo: %w", err)
	}
	fmt.Printf("ratio: the time that the work took, divided by the time that it took at the previous size\n%-48s %8s %10s %8s %14s\n", "work", "size", "took", "ratio", "others waited")
	return inTempDir("", func(dir string) (err error) {
		n := &growingNode{binary: *binary, dir: dir, previousSeconds: map[string]float64{}}
		if err := n.start("init"); err != nil {
			return err
		}
		for _, times := range []int{1, 10, 30} {
			if times <= *most && err == nil {
				err = n.measureTopics(times * usualTopics)
			}
		}
		n.client.Close()
		return errors.Join(err, n.node.stop())
	})
}

const usualTopics = 1000

// growingNode is the node that is measured while it gets more and more topics.
type growingNode struct {
	binary, dir     string
	node            *broker
	client          *kgo.Client
	admin           *kadm.Client
	created         int                // number of topics created so far
	previousSeconds map[string]float64 // seconds that the work of each row took at the previous size
}

// start starts the node with a command, init or start, and connects the client.
func (g *growingNode) start(command string) (err error) {
	if g.client != nil {
		g.client.Close()
	}
	g.node, err = startKraftgo(g.binary, g.dir+"/data", -1, command, "--set", "offsets.topic.num.partitions=1", "--set", "max.connections.per.ip=20000", "--set", "max.connections=20000")
	if err != nil {
		return err
	}
	g.client, err = kgo.NewClient(kgo.SeedBrokers(g.node.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))
	g.admin = kadm.NewClient(g.client)
	return err
}

// measureRow calls the function do while another client writes and commits. It prints a row with
// the duration of this call, and how much longer than usual the other client had to wait.
func (g *growingNode) measureRow(work string, size int, do func() error) error {
	usualWait, err := g.runBesideClient(func() error { pause(time.Second); return nil })
	if err != nil {
		return err
	}
	var took float64
	waited, err := g.runBesideClient(func() error {
		start := time.Now()
		err := do()
		took = since(start)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", work, err)
	}
	g.printRow(work, size, took, fmt.Sprintf("%.0f ms more", max(0, waited-usualWait)*1e3))
	return nil
}

// printRow prints a row: the time that the work took, and its ratio to the time at the previous
// size.
func (g *growingNode) printRow(work string, size int, took float64, waited string) {
	times := "-"
	if last := g.previousSeconds[work]; last > 0 {
		times = fmt.Sprintf("%.1f", took/last)
	}
	g.previousSeconds[work] = took
	fmt.Printf("%-48s %8d %8.0f ms %8s %14s\n", work, size, took*1e3, times, waited)
}

// runBesideClient calls the function do while another client writes a record and commits an offset
// every few milliseconds. It returns the longest time in seconds that one such write and commit
// took.
func (g *growingNode) runBesideClient(do func() error) (longest float64, err error) {
	const topic = "beside"
	if _, err := g.admin.CreateTopic(context.Background(), 1, 1, nil, topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return 0, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(g.node.addr), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return 0, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, 1, -1)
	step := func() error {
		return errors.Join(client.ProduceSync(context.Background(), kgo.StringRecord("x")).FirstErr(), admin.CommitAllOffsets(context.Background(), "beside", offsets))
	}
	if err := step(); err != nil { // it opens the connections, which is not measured
		return 0, err
	}
	var over atomic.Bool
	var stepErr error
	var writing sync.WaitGroup
	writing.Go(func() {
		for !over.Load() && stepErr == nil {
			start := time.Now()
			stepErr = step()
			longest = max(longest, since(start))
			pause(2 * time.Millisecond)
		}
	})
	err = do()
	over.Store(true)
	writing.Wait()
	return longest, errors.Join(err, stepErr)
}

// measureTopics measures a node with the given number of topics, which have one partition and one
// record each.
func (g *growingNode) measureTopics(size int) error {
	ctx := context.Background()
	for ; g.created < size; g.created += 500 {
		names := make([]string, 500)
		for i := range names {
			names[i] = fmt.Sprintf("t%d", g.created+i)
		}
		if r, err := g.admin.CreateTopics(ctx, 1, 1, nil, names...); err != nil || r.Error() != nil {
			return errors.Join(err, r.Error())
		}
		for _, name := range names {
			g.client.Produce(ctx, &kgo.Record{Topic: name, Value: []byte("x")}, nil)
		}
		if err := g.client.Flush(ctx); err != nil {
			return err
		}
	}
	create := func() error {
		_, err := g.admin.CreateTopic(ctx, 1, 1, nil, fmt.Sprintf("new-%d", time.Now().UnixNano()))
		return err
	}
	if err := g.measureRow("a new topic beside others", size, create); err != nil {
		return err
	}
	retention := strconv.Itoa(1_000_000_000 + size) // another value each time
	err := g.measureRow("a setting for all topics, and a new topic", size, func() error {
		_, err := g.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "log.retention.ms", Value: kadm.StringPtr(retention)}})
		return errors.Join(err, create())
	})
	if err != nil {
		return err
	}
	err = g.measureRow("kraftgo reassign plan --spread", size, func() error {
		out, err := exec.Command(g.binary, "reassign", "plan", "--spread", "-b", g.node.addr).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		return err
	})
	if err != nil {
		return err
	}
	start := time.Now()
	if err := g.node.stop(); err != nil {
		return err
	}
	g.printRow("stop", size, since(start), "")
	for _, work := range []string{"start after a stop", "start after a kill"} {
		start = time.Now()
		if err := g.start("start"); err != nil {
			return err
		}
		g.printRow(work, size, since(start), "")
		if work == "start after a stop" {
			for i := range size { // so that all topics have something to recover
				g.client.Produce(ctx, &kgo.Record{Topic: fmt.Sprintf("t%d", i), Value: []byte("x")}, nil)
			}
			if err := errors.Join(g.client.Flush(ctx), g.node.signal(syscall.SIGKILL)); err != nil {
				return err
			}
			_ = g.node.stop() // the process was killed: only wait for it
		}
	}
	return nil
}
