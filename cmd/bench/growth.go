//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// growthCommand measures how long one node takes for some work when it has a usual number of
// topics, offsets, groups or members, and when it has ten and thirty times as many. With ten times
// as many, the work should take at most ten times as long, and should not delay other clients.
func growthCommand(args []string) error {
	flags := flag.NewFlagSet("growth", flag.ContinueOnError)
	binary := flags.String("kraftgo", "", "path of the kraftgo binary")
	only := flags.String("only", "", "make only those of the five measurements whose names have this text; the names are: topics, partitions, offsets, members of a group, groups")
	most := flags.Int("most", 30, "the largest multiple of the usual size")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if _, err := os.Stat(*binary); err != nil {
		return fmt.Errorf("-kraftgo: %w", err)
	}
	fmt.Printf("ratio: the time that the work took, divided by the time that it took at the previous size\n%-48s %8s %10s %8s %14s\n", "work", "size", "took", "ratio", "others waited")
	for _, g := range []growth{
		{"topics", 1000, (*growingNode).measureTopics}, {"partitions", 1000, (*growingNode).measurePartitions}, {"offsets", 3000, (*growingNode).measureOffsets}, {"members of a group", 100, (*growingNode).measureMembers}, {"groups", 300, (*growingNode).measureGroups},
	} {
		if !strings.Contains(g.name, *only) {
			continue
		}
		if err := g.measure(*binary, *most); err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
	}
	return nil
}

// growth is the measurement of a node that gets more and more topics, offsets, groups or members.
type growth struct {
	name      string                               // what the node gets more and more of
	usualSize int                                  // the number of them that is usual
	run       func(g *growingNode, size int) error // creates them until their number is size, and measures
}

// measure runs the measurement on a new node with the usual size, and with 10 and 30 times the
// usual size. It leaves out the multiples that are larger than the parameter most.
func (g growth) measure(binary string, most int) error {
	dir, err := os.MkdirTemp("", "growth-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	n := &growingNode{binary: binary, dir: dir, previousSeconds: map[string]float64{}}
	if err := n.start("init"); err != nil {
		return err
	}
	for _, times := range []int{1, 10, 30} {
		if times <= most && err == nil {
			err = g.run(n, times*g.usualSize)
		}
	}
	n.client.Close()
	return errors.Join(err, n.node.stop())
}

// growingNode is the node that is measured while it gets more and more topics, offsets, groups or
// members.
type growingNode struct {
	binary, dir     string
	node            *broker
	client          *kgo.Client
	admin           *kadm.Client
	created         int                // number of topics, offsets or groups created so far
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

// measurePartitions writes a record to each partition of a new topic, twice.
func (g *growingNode) measurePartitions(size int) error {
	topic := fmt.Sprint("p", size)
	const step = 10_000 // as in Kafka, one request makes no more partitions
	if _, err := g.admin.CreateTopic(context.Background(), int32(min(size, step)), 1, nil, topic); err != nil {
		return err
	}
	for count := step; count < size; count += step {
		added, err := g.admin.UpdatePartitions(context.Background(), min(count+step, size), topic)
		if err := errors.Join(err, added.Error()); err != nil {
			return err
		}
	}
	write := func() error {
		records := make([]*kgo.Record, size)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Partition: int32(i), Value: []byte("x")}
		}
		return g.client.ProduceSync(context.Background(), records...).FirstErr()
	}
	if err := g.measureRow("the first record to each new partition", size, write); err != nil {
		return err
	}
	return g.measureRow("the second record to each", size, write)
}

// measureOffsets measures a node with the given number of committed offsets. They are all in one
// partition of the offsets topic.
func (g *growingNode) measureOffsets(size int) error {
	ctx := context.Background()
	const offsetsPerGroup = 1000
	if g.created == 0 {
		if _, err := g.admin.CreateTopic(ctx, offsetsPerGroup, 1, nil, "held"); err != nil {
			return err
		}
	}
	commit := func(group string, count int32) error {
		o := kadm.Offsets{}
		for p := range count {
			o.AddOffset("held", p, 1, -1)
		}
		return g.admin.CommitAllOffsets(ctx, group, o)
	}
	for ; g.created < size; g.created += offsetsPerGroup {
		if err := commit(fmt.Sprintf("g%d", g.created), offsetsPerGroup); err != nil {
			return err
		}
	}
	if _, err := g.admin.CreateTopic(ctx, 1, 1, nil, "gone"); err != nil {
		return err
	}
	return g.measureRow("a topic deleted beside committed offsets", size, func() error {
		_, err := g.admin.DeleteTopic(ctx, "gone")
		// The coordinator deletes the topic's offsets after the response. This pause gives it time
		// for that, and is part of the printed time.
		pause(time.Second)
		return err
	})
}

// measureGroups measures a node with the given number of groups.
func (g *growingNode) measureGroups(size int) error {
	o := kadm.Offsets{}
	o.AddOffset("beside", 0, 1, -1)
	if _, err := g.admin.CreateTopic(context.Background(), 1, 1, nil, "beside"); err != nil && g.created == 0 {
		return err
	}
	for ; g.created < size; g.created++ {
		if err := g.admin.CommitAllOffsets(context.Background(), fmt.Sprintf("g%d", g.created), o); err != nil {
			return err
		}
	}
	return g.measureRow("kraftgo group list", size, func() error {
		out, err := exec.Command(g.binary, "group", "list", "-b", g.node.addr).CombinedOutput()
		if err == nil && strings.Count(string(out), "\n") < size {
			err = fmt.Errorf("kraftgo group list printed %d lines, want one for each of %d groups", strings.Count(string(out), "\n"), size)
		}
		return err
	})
}

// measureMembers makes the given number of members join one classic group, and then closes their
// connections. It measures the CPU time that the broker uses meanwhile.
func (g *growingNode) measureMembers(size int) error {
	if _, err := g.runBesideClient(func() error { return nil }); err != nil { // a commit makes the node the group coordinator
		return err
	}
	joined := make([]*groupMember, size)
	before, err := g.node.cpu()
	if err != nil {
		return err
	}
	errs := make([]error, size)
	var joining sync.WaitGroup
	for i := range joined {
		joining.Go(func() { joined[i], errs[i] = joinGroup(g.node.addr, fmt.Sprintf("many-%d", size)) })
	}
	joining.Wait()
	for _, m := range joined {
		if m != nil {
			m.close()
		}
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return fmt.Errorf("member %d: %w", i, errs[i])
	}
	after, err := g.node.cpu()
	g.printRow("members join a group: CPU", size, after-before, "")
	return err
}

// groupMember is a member of a classic group on a connection of its own.
type groupMember struct {
	conn *rawConn
}

// joinGroup joins a group on a new connection, and returns when the group is stable. If an error
// occurs after the connection was opened, joinGroup also returns the member, so that the caller can
// close the connection.
func joinGroup(addr, group string) (*groupMember, error) {
	l, err := dialRaw(addr)
	if err != nil {
		return nil, err
	}
	m := &groupMember{l}
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 3, group, "consumer", 60_000, 60_000
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = "range", (&kmsg.ConsumerMemberMetadata{Topics: []string{"beside"}}).AppendTo(nil)
	join.Protocols = append(join.Protocols, p)
	for {
		answer := kmsg.NewPtrJoinGroupResponse()
		if err := l.request(join, answer); err != nil {
			return m, err
		}
		if answer.ErrorCode != 0 {
			return m, fmt.Errorf("join: error %d", answer.ErrorCode)
		}
		join.MemberID = answer.MemberID
		sync := kmsg.NewPtrSyncGroupRequest()
		sync.Group, sync.Generation, sync.MemberID = group, answer.Generation, answer.MemberID
		for _, other := range answer.Members {
			a := kmsg.NewSyncGroupRequestGroupAssignment()
			a.MemberID, a.MemberAssignment = other.MemberID, make([]byte, 30) // as long as a real assignment; no member decodes it
			sync.GroupAssignment = append(sync.GroupAssignment, a)
		}
		synced := kmsg.NewPtrSyncGroupResponse()
		if err := l.request(sync, synced); err != nil {
			return m, err
		}
		if synced.ErrorCode == 0 {
			return m, nil
		}
		if synced.ErrorCode != 27 { // REBALANCE_IN_PROGRESS: another member has joined
			return m, fmt.Errorf("sync: error %d", synced.ErrorCode)
		}
	}
}

// close closes the member's connection. The member stays in the group until its session times out.
func (m *groupMember) close() { _ = m.conn.conn.Close() }
