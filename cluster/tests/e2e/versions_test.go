package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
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
	isOfLevel1    bool   // the released version is the first one
	isOfLevel3    bool   // the released version has share groups, and groups of KIP-848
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

// configure changes settings that the first released version does not know. A controller of a later
// version must accept them, and a controller of the first version must refuse them. After that,
// brokers of the released version must work with metadata that has these settings.
func (m *mixedCluster) configure(ctx context.Context, admin *kadm.Client, topic string) error {
	wantSuccess := !m.isOfLevel1 || m.controller().program == m.current
	ofTopic, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "local.retention.ms", Value: kadm.StringPtr("-2")}}, topic)
	if err != nil {
		return err
	}
	ofBrokers, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "num.io.threads", Value: kadm.StringPtr("8")}, {Name: "num.replica.fetchers", Value: kadm.StringPtr("2")}})
	if err != nil {
		return err
	}
	if err := errors.Join(ofTopic[0].Err, ofBrokers[0].Err); (err == nil) != wantSuccess {
		return fmt.Errorf("change new settings: want success %v, got error %v", wantSuccess, err)
	}
	return nil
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

// exercise uses the cluster through the differing node. It creates a topic, changes settings, and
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
	must("change settings that the released version does not know", change(func(admin *kadm.Client) error { return m.configure(ctx, admin, topic) }))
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
	if m.isOfLevel3 {
		must("read with a group of KIP-848", m.read(ctx, m.differingNode, kgo.ServerSideBalancer()))
		must("work off a queue", change(func(admin *kadm.Client) error { return m.workOff(ctx, admin, topic) }))
	}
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

// A cluster of a released version is upgraded node by node, and then downgraded again. It works
// in every state in between. Whenever one node has another version than the two others, the test
// calls exercise twice: once with this node as the controller, and once with another controller.
func TestMixedVersions(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	forReleasesFrom(t, releaseOfLevel1, testMixedVersions)
}

func testMixedVersions(t *testing.T, release string) {
	older, newer := releasedBinary(t, release), binary(t)
	m := startMixedCluster(t, older)
	m.isOfLevel1 = release == releaseOfLevel1
	m.isOfLevel3 = release != releaseOfLevel1 && release != releaseOfLevel2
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
	// All nodes run the new version, and the operator finalizes it. From then on, nodes encrypt the
	// connections between them, also nodes that start later.
	m.switchProgram(m.nodes[0], newer)
	m.switchProgram(m.nodes[1], newer)
	m.finalize()
	// When a node begins to refuse plain connections, it creates the file "encrypted".
	for _, p := range m.nodes {
		wait.Until(t, fmt.Sprintf("broker %d refuses plain connections", p.brokerID), func() bool {
			_, err := os.Stat(filepath.Join(p.dir, "encrypted"))
			return err == nil
		})
	}
	m.exercise()
	t.Logf("%s: the new version is finalized", time.Since(start).Round(time.Millisecond))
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
