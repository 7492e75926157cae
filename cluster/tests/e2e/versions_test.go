package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata"
)

// mixedCluster is a cluster of three nodes. One of them runs another version of kraftgo than the
// two others.
type mixedCluster struct {
	*testCluster
	// differingNode is the node that runs another version than the two others. Its version is
	// either the current or the released one.
	differingNode *process
	current       string // path of the kraftgo command of this checkout
	round         int
	recordCounts  map[string]int // number of records in each topic
}

// switchProgram restarts a node with another version of kraftgo.
func (m *mixedCluster) switchProgram(p *process, program string) {
	m.t.Helper()
	p.stop()
	p.program = program
	p.restart()
	m.waitUntilHealthy()
}

// moveController restarts the node that is the controller, until the right node is the controller.
// If toDiffering is true, the right node is the differing node. If toDiffering is false, it is one
// of the two others.
func (m *mixedCluster) moveController(toDiffering bool) {
	m.t.Helper()
	for range 20 {
		leader := m.controller()
		if (leader == m.differingNode) == toDiffering {
			return
		}
		leader.stop()
		leader.restart()
		m.waitUntilHealthy()
	}
	m.t.Fatalf("the wrong node is still the controller after 20 restarts; want broker %d to be the controller: %v", m.differingNode.brokerID, toDiffering)
}

// write produces 100 records to a topic with acks=all. The client connects to the differing node
// first.
func (m *mixedCluster) write(ctx context.Context, topic string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(m.differingNode.clientAddr), kgo.AlwaysRetryEOF(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer c.Close()
	for range 100 {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: fmt.Append(nil, m.recordCounts[topic])}).FirstErr(); err != nil {
			return err
		}
		m.recordCounts[topic]++
	}
	return nil
}

// read reads all records of all topics with a new consumer group, and commits. The client connects
// to the node p first, and has further options.
func (m *mixedCluster) read(ctx context.Context, p *process, options ...kgo.Opt) error {
	var names []string
	missing := map[string]bool{}
	for topic, count := range m.recordCounts {
		names = append(names, topic)
		for i := range count {
			missing[fmt.Sprint(topic, " ", i)] = true
		}
	}
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(p.clientAddr), kgo.AlwaysRetryEOF(), kgo.ConsumeTopics(names...), kgo.ConsumerGroup(fmt.Sprintf("round-%d-%d-%d", m.round, p.brokerID, len(options))), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer c.Close()
	for len(missing) > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d records missing: %w", len(missing), err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			what := fmt.Sprintf("%s %s", r.Topic, r.Value)
			if !missing[what] {
				err = errors.Join(err, fmt.Errorf("record %s was read twice, or was never written", what))
			}
			delete(missing, what)
		})
		if err != nil {
			return err
		}
	}
	return c.CommitUncommittedOffsets(ctx)
}

// workOff has a new share group reject the record 0 of a topic, and accept all others. It waits for
// the dead letter. The topic has a leader on each node, so leaders and coordinator differ in version.
func (m *mixedCluster) workOff(ctx context.Context, admin *kadm.Client, topic string) error {
	group, letters := "workers-"+topic, "dlq."+topic
	if _, err := admin.CreateTopic(ctx, 1, 3, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, letters); err != nil {
		return err
	}
	for _, p := range m.nodes { // a broker responds when it has the settings itself
		if _, err := withClient(p, func(ctx context.Context, c *kgo.Client) (any, error) {
			return nil, operate.NewClient(c).ChangeSettings(ctx, operate.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group},
				[]operate.SettingChange{{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "errors.deadletterqueue.topic.name", Value: &letters}})
		}); err != nil {
			return err
		}
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(m.differingNode.clientAddr), kgo.AlwaysRetryEOF(), kgo.ConsumeTopics(topic), kgo.ShareGroup(group), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer c.Close()
	for seen := map[string]bool{}; len(seen) < m.recordCounts[topic]; {
		for _, r := range c.PollFetches(ctx).Records() {
			if seen[string(r.Value)] = true; string(r.Value) == "0" {
				r.Ack(kgo.AckReject)
			} else {
				r.Ack(kgo.AckAccept)
			}
		}
		if err := errors.Join(ctx.Err(), c.FlushAcks(ctx)); err != nil {
			return fmt.Errorf("after %d records: %w", len(seen), err)
		}
	}
	m.waitUntil("the dead letter is written", func() bool {
		ends, _ := admin.ListEndOffsets(ctx, letters)
		return ends[letters][0].Offset > 0
	})
	return nil
}

// exercise uses the cluster through the differing node. It creates a topic, and
// writes records. Then it restarts the differing node, changes topics, and writes records again. At
// the end it reads all records through each node.
func (m *mixedCluster) exercise() {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	must := func(what string, err error) {
		m.t.Helper()
		if err != nil {
			m.t.Fatalf("round %d, broker %d runs another version: %s: %v", m.round, m.differingNode.brokerID, what, err)
		}
	}
	m.round++
	topic, oldTopic := fmt.Sprintf("mixed-%d", m.round), fmt.Sprintf("mixed-%d", m.round-2)
	change := func(f func(*kadm.Client) error) error {
		c, err := kgo.NewClient(kgo.SeedBrokers(m.differingNode.clientAddr), kgo.AlwaysRetryEOF())
		if err != nil {
			return err
		}
		defer c.Close()
		return f(kadm.NewClient(c))
	}
	must("create a topic", change(func(admin *kadm.Client) error {
		r, err := admin.CreateTopic(ctx, 3, 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}, topic)
		return errors.Join(err, r.Err)
	}))
	must("write", m.write(ctx, topic))
	m.differingNode.stop()
	m.differingNode.restart()
	m.waitUntilHealthy()
	must("change topics", change(func(admin *kadm.Client) error {
		altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("-1")}}, topic)
		if err != nil {
			return err
		}
		if err := altered[0].Err; err != nil {
			return err
		}
		grown, err := admin.CreatePartitions(ctx, 1, topic)
		if err = errors.Join(err, grown.Error()); err != nil || m.recordCounts[oldTopic] == 0 {
			return err
		}
		deleted, err := admin.DeleteTopics(ctx, oldTopic)
		delete(m.recordCounts, oldTopic)
		return errors.Join(err, deleted.Error())
	}))
	must("write after the restart", m.write(ctx, topic))
	for _, p := range m.nodes {
		must(fmt.Sprintf("read through broker %d", p.brokerID), m.read(ctx, p))
	}
	must("read with a group of KIP-848", m.read(ctx, m.differingNode, kgo.ServerSideBalancer()))
	must("work off a queue", change(func(admin *kadm.Client) error { return m.workOff(ctx, admin, topic) }))
}

// startMixedCluster starts three nodes of a released version, with further arguments.
func startMixedCluster(t *testing.T, older string, args ...string) *mixedCluster {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("the secret of a cluster of mixed versions"), 0o600); err != nil {
		t.Fatal(err)
	}
	settings := append([]string{"--set", "group.initial.rebalance.delay.ms=0", "--secret-file", secret}, args...)
	m := &mixedCluster{testCluster: &testCluster{t: t}, current: binary(t), recordCounts: map[string]int{}}
	first := &process{t: t, dir: filepath.Join(t.TempDir(), "n1"), program: older, args: settings}
	first.startNew("init")
	m.nodes = append(m.nodes, first)
	for range 2 {
		p := &process{t: t, dir: filepath.Join(t.TempDir(), "n"), program: older, args: settings}
		p.startNew("join", "--seed", first.gossipAddr)
		m.nodes = append(m.nodes, p)
	}
	m.waitUntilHealthy()
	return m
}

// A cluster of the last release is upgraded node by node, and then downgraded again. It works
// in every state in between. Whenever one node has another version than the two others, the test
// calls exercise twice: once with this node as the controller, and once with another controller.
func TestMixedVersions(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	older, newer := releasedBinary(t, lastRelease), binary(t)
	m := startMixedCluster(t, older)
	start := time.Now()
	// Each step gives one node another version. Afterwards, the nodes run these versions (old is
	// the released version, new is the current one):
	//
	//	step 1: new old old
	//	step 2: new new old
	//	step 3: new new new (no node differs, so exercise is not called)
	//	step 4: old new new
	//	step 5: old old new
	for _, step := range []struct {
		node    int
		program string
	}{{0, newer}, {1, newer}, {2, newer}, {0, older}, {1, older}} {
		m.switchProgram(m.nodes[step.node], step.program)
		count := map[string]int{}
		for _, p := range m.nodes {
			count[p.program]++
		}
		for _, p := range m.nodes {
			if m.differingNode = p; count[p.program] == 1 {
				break
			}
		}
		if len(count) == 1 {
			continue
		}
		for _, leads := range []bool{false, true} {
			m.moveController(leads)
			m.exercise()
			t.Logf("%s: one node runs %s, and is the controller: %v", time.Since(start).Round(time.Millisecond), filepath.Base(m.differingNode.program), leads)
		}
	}
	m.checkHeldBack(m.nodes[0], m.nodes[1])
	// All nodes run the new version, and the operator finalizes it.
	m.switchProgram(m.nodes[0], newer)
	m.switchProgram(m.nodes[1], newer)
	m.finalize()
	m.exercise()
	t.Logf("%s: the new version is finalized", time.Since(start).Round(time.Millisecond))
}

// checkHeldBack checks that the command which finalizes names the nodes that run the release, and changes nothing.
func (m *mixedCluster) checkHeldBack(a, b *process) {
	ids := fmt.Sprintf("%d, %d", a.brokerID, b.brokerID)
	finalize := []string{"cluster", "upgrade", "finalize", "-b", a.clientAddr}
	out, notes, err := runCommand(m.t, time.Minute, "", m.current, finalize...)
	if err != nil || !strings.Contains(string(notes), "hold the level back: "+ids) || !strings.Contains(string(notes), fmt.Sprint("is finalized at ", metadata.MinLevel)) {
		m.t.Errorf("finalize with older brokers: %v: %s%s\nwant exit code 0, the former level, and the ids of those brokers", err, out, notes)
	}
	_, notes, err = runCommand(m.t, time.Minute, "", m.current, append(finalize, "--all")...)
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 2 || !strings.Contains(string(notes), "older version: "+ids) {
		m.t.Errorf("finalize --all with older brokers: %v: %s\nwant exit code 2, and the ids of those brokers", err, notes)
	}
}

// finalize raises the finalised level of the feature kraftgo.version to the highest one that the
// new version knows.
func (m *mixedCluster) finalize() {
	m.t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(m.differingNode.clientAddr), kgo.AlwaysRetryEOF())
	if err != nil {
		m.t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	if r, err := kadm.NewClient(c).UpdateFeatures(ctx, false, kadm.FeatureUpdate{Feature: metadata.VersionFeature, MaxVersionLevel: metadata.MaxLevel, UpgradeType: 1}); err != nil {
		m.t.Fatalf("finalize the new version: %v (%+v)", err, r)
	}
}
