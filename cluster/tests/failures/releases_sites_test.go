package failures

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
)

// This version opens the clusters with mirrors, groups and a balancer of all released versions, with
// everything that testdata/released/sites.go has stored there, and goes on with their work.
func TestReleasedSitesOpen(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	archives, err := filepath.Glob("../../../testdata/released/*/sites-*.tar.gz")
	if err != nil || len(archives) < 2 {
		t.Fatalf("found %d sites of released versions (%v), want two or more", len(archives), err)
	}
	for _, archive := range archives {
		forEachOpening(t, archive, func(t *testing.T, o opening) {
			dir := o.dir
			o.prepare(nil, "source")
			for start, more := range []map[string]string{o.prepare(nil, "first", "second"), nil} { // the second start opens the directories as this version has left them
				t.Run(fmt.Sprint("start ", start+1), func(t *testing.T) {
					r := startReleasedSites(t, dir, more)
					r.checkBalancer()
					r.checkConsumerGroup()
					r.checkShareGroup()
					r.checkMirrors()
					if start == 1 {
						r.finishRebalance()
						r.finishJobs()
						r.finishMirrors()
					}
				})
			}
		})
	}
}

// releasedSites checks the three nodes of an archive.
type releasedSites struct {
	t       *testing.T
	ctx     context.Context
	source  *releasedSecure
	address string // of the first node
	client  *kgo.Client
	operate *operate.Client
	image   atomic.Pointer[metadata.Image]
}

// startReleasedSites gives further settings to the first node of each cluster.
func startReleasedSites(t *testing.T, dir string, more map[string]string) *releasedSites {
	r := &releasedSites{t: t, ctx: nodetest.Context(t)}
	var sourceAddress string
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if address == "127.0.0.1:19092" {
			address = sourceAddress
		}
		return dialUnlessMoved(ctx, address)
	}
	start := func(name string, applied func(*metadata.Image), seeds ...string) cluster.Address {
		settings := nodetest.LoopbackSettings()
		maps.Copy(settings, map[string]string{"offsets.retention.minutes": "100000000", "log.retention.ms": "-1", "transaction.max.timeout.ms": fmt.Sprint(math.MaxInt32)})
		if len(seeds) == 0 {
			maps.Copy(settings, more)
		}
		n, err := cluster.Start(hooks.With(r.ctx, hooks.Hooks{Dial: dial, Applied: applied}), cluster.Config{Data: filepath.Join(dir, name), Settings: settings, Seeds: seeds})
		r.must(err)
		t.Cleanup(func() { nodetest.StopNode(t, n) })
		return n.Address()
	}
	sourceAddress = start("source", nil).Client
	first := start("first", r.image.Store)
	start("second", nil, first.Gossip)
	r.source, r.address = newReleasedSecure(t, filepath.Join(dir, "source"), sourceAddress), first.Client
	r.client = r.newClient()
	r.operate = operate.NewClient(r.client)
	return r
}

func (r *releasedSites) must(errs ...error) {
	r.t.Helper()
	if err := errors.Join(errs...); err != nil {
		r.t.Fatal(err)
	}
}

func (r *releasedSites) newClient(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.address), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(20*time.Millisecond))...)
	r.must(err)
	r.t.Cleanup(c.Close)
	return c
}

// await waits until get returns want.
func (r *releasedSites) await(want string, get func() string) {
	r.t.Helper()
	nodetest.AwaitNoProblem(r.t, want, func() string {
		if got := get(); got != want {
			return "got " + got
		}
		return ""
	})
}

// read returns the first n committed records of a topic.
func (r *releasedSites) read(topic string, n int) string {
	r.t.Helper()
	c := r.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []string
	for len(got) < n {
		c.PollFetches(r.ctx).EachRecord(func(record *kgo.Record) { got = append(got, fmt.Sprintf("%s=%s", record.Key, record.Value)) })
		if r.ctx.Err() != nil {
			r.t.Fatalf("%s has %q, want %d records", topic, got, n)
		}
	}
	return strings.Join(got, " ")
}

func (r *releasedSites) wantSettings(kind kmsg.ConfigResourceType, name string, want ...string) {
	r.t.Helper()
	for _, setting := range want {
		key, value, _ := strings.Cut(setting, "=")
		request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: []string{key}}}}
		response, err := request.RequestWith(r.ctx, r.client)
		r.must(err)
		if got := response.Resources[0].Configs; len(got) != 1 || got[0].Value == nil || *got[0].Value != value {
			r.t.Errorf("%s %q has %+v, want %s", kind, name, got, setting)
		}
	}
}

func (r *releasedSites) checkBalancer() {
	r.wantSettings(kmsg.ConfigResourceTypeBroker, "", "cluster.balance.enable=false", "cluster.balance.delay.ms=0")
	m, moved := r.image.Load(), 0
	for i, p := range m.Topic("spread").Partitions {
		if p.Replicas[0] != 2 {
			continue
		}
		moved++
		var note struct{ To, Seen []int }
		text := m.Config(metadata.Resource{Type: metadata.ResourceBalance, Name: fmt.Sprintf("%s:%d", m.Topic("spread").ID, i)})["move"]
		if err := json.Unmarshal([]byte(text), &note); err != nil || !slices.Equal(note.To, []int{2}) || !slices.Contains(note.Seen, 1) {
			r.t.Errorf("spread-%d has the note %q (%v), want one of a move from broker 1 to 2", i, text, err)
		}
	}
	if moved < 6 {
		r.t.Errorf("%d partitions of spread are on broker 2, want at least 6", moved)
	}
	r.await("pinned is left alone: true", func() string {
		b, err := r.operate.Balancer(r.ctx)
		if b == nil {
			return fmt.Sprint(err)
		}
		return fmt.Sprint("pinned is left alone: ", slices.Contains(b.LeftAlone, "pinned"))
	})
}

func (r *releasedSites) describeBilling() string {
	g, err := groups.Describe(r.ctx, r.operate, groups.Group{Group: "billing", Type: groups.ConsumerGroup})
	if err != nil {
		return err.Error()
	}
	var members []string
	for _, m := range g.Members {
		members = append(members, fmt.Sprintf("%s(%s) has %d of %d", m.Member, m.Instance, len(m.Assignment["invoices"]), len(m.Target["invoices"])))
	}
	slices.Sort(members)
	return fmt.Sprint(g.State, " ", g.Assignor, " ", members)
}

func (r *releasedSites) checkConsumerGroup() {
	r.wantSettings(kmsg.ConfigResourceTypeGroupConfig, "billing", "consumer.session.timeout.ms=60000", "consumer.heartbeat.interval.ms=6000")
	r.await("Reconciling range [new() has 0 of 2 old(host-1) has 4 of 2]", r.describeBilling)
	offsets, err := kadm.NewClient(r.client).FetchOffsets(r.ctx, "billing")
	r.must(err)
	for p := range int32(4) {
		if o := offsets["invoices"][p]; o.At != 100+int64(p) {
			r.t.Errorf("billing has committed %+v, want the offset %d", o, 100+p)
		}
	}
}

// finishRebalance checks that new gets its partitions only when old has given them up.
func (r *releasedSites) finishRebalance() {
	described, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing"}}).RequestWith(r.ctx, r.client)
	r.must(err)
	heartbeats := map[string]*kmsg.ConsumerGroupHeartbeatRequest{}
	for _, m := range described.Groups[0].Members {
		q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		q.Group, q.MemberID, q.MemberEpoch, q.InstanceID = "billing", m.MemberID, m.MemberEpoch, m.InstanceID
		for _, t := range m.TargetAssignment.TopicPartitions {
			q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
		heartbeats[m.MemberID] = q
	}
	heartbeats["new"].Topics = nil // it has none yet
	for _, step := range []struct{ member, want string }{
		{"new", "Reconciling range [new() has 0 of 2 old(host-1) has 4 of 2]"},
		{"old", "Reconciling range [new() has 0 of 2 old(host-1) has 2 of 2]"},
		{"new", "Stable range [new() has 2 of 2 old(host-1) has 2 of 2]"},
	} {
		response, err := heartbeats[step.member].RequestWith(r.ctx, r.client)
		if err != nil || response.ErrorCode != 0 {
			r.t.Fatalf("a heartbeat of %s gets %+v, %v; want no error", step.member, response, err)
		}
		heartbeats[step.member].MemberEpoch = response.MemberEpoch
		r.await(step.want, r.describeBilling)
	}
}

// describeWorkers counts the records in flight as waiting, since their member is gone.
func (r *releasedSites) describeWorkers() string {
	g, err := groups.Describe(r.ctx, r.operate, groups.Group{Group: "workers", Type: groups.ShareGroup})
	if err != nil || len(g.Offsets) != 1 || g.Offsets[0].Share == nil {
		return fmt.Sprint(g, err)
	}
	s := g.Offsets[0].Share
	return fmt.Sprintf("%d unfinished, %d dead, %d letters pending, %d lost", s.Waiting+s.InFlight, s.Dead, s.DeadPending, s.Lost)
}

func (r *releasedSites) checkShareGroup() {
	r.wantSettings(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=60000", "share.delivery.count.limit=7",
		"errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true")
	r.await("6 unfinished, 2 dead, 2 letters pending, 0 lost", r.describeWorkers)
	if g, err := groups.DescribeMembers(r.ctx, r.operate, groups.Group{Group: "workers", Type: groups.ShareGroup}); err != nil || len(g.Members) != 1 || g.Members[0].Member != "worker" {
		r.t.Errorf("workers has the members %+v (%v), want worker", g.Members, err)
	}
}

// finishJobs checks that the pending letters are written, and that the unfinished records are
// delivered with their stored counts.
func (r *releasedSites) finishJobs() {
	_, err := kadm.NewClient(r.client).CreateTopic(r.ctx, 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq.jobs")
	r.must(err)
	if got := r.read("dlq.jobs", 2); got != "=job 1 =job 5" {
		r.t.Errorf("the dead letters are %q, want the jobs 1 and 5", got)
	}
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.MaxRecords, fetch.BatchSize = new("workers"), new("worker"), 100, 100
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: r.image.Load().Topic("jobs").ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}
	counts := map[int64]int16{}
	r.await("map[2:2 3:2 6:2 7:2 8:1 9:1]", func() string {
		response, err := fetch.RequestWith(r.ctx, r.client.Broker(1))
		r.must(err)
		fetch.ShareSessionEpoch++
		for _, t := range response.Topics {
			for _, a := range t.Partitions[0].AcquiredRecords {
				for o := a.FirstOffset; o <= a.LastOffset; o++ {
					counts[o] = a.DeliveryCount
				}
			}
		}
		return fmt.Sprint(counts)
	})
}

// awaitMirror waits until the topic of a mirror has a state, and the mirror has no problem.
func (r *releasedSites) awaitMirror(name string, state mirrors.State) (m mirrors.Mirror) {
	r.t.Helper()
	r.await(fmt.Sprint(name, " is ", state, " []"), func() string {
		var err error
		if m, err = mirrors.Get(r.ctx, r.operate, name); err != nil || len(m.TopicStates) != 1 {
			return fmt.Sprint(m, err)
		}
		return fmt.Sprint(m.TopicStates[0].Topic, " is ", m.TopicStates[0].State, " ", m.Problems)
	})
	return m
}

func (r *releasedSites) checkMirrors() {
	listed := map[string]mirrors.Mirror{}
	for _, name := range []string{"following", "paused", "stopped", "switching", "cut-over", "failed-over"} {
		listed[name] = r.awaitMirror(name, mirrors.State(name))
		r.wantSettings(kmsg.ConfigResourceTypeTopic, name, "max.message.bytes=2000000")
		if got := r.read(name, 2); got != "a=1 b=2" {
			r.t.Errorf("%s has %q, want a=1 b=2", name, got)
		}
	}
	if o := listed["following"].Options; o.Groups != "readers" || !o.ACLs || !o.Quotas || o.BytesPerSecond != 1000000 {
		r.t.Errorf("following has the options %+v, want those of sites.go", o)
	}
	if got := listed["cut-over"].TopicStates[0]; !slices.Equal(got.Ends, []int64{2}) {
		r.t.Errorf("cut-over is %+v, want the end 2", got)
	}
	if got := listed["failed-over"].TopicStates[0]; !slices.Equal(got.Ends, []int64{3}) || len(got.Aborted) != 1 || got.Aborted[0].FirstOffset != 2 {
		r.t.Errorf("failed-over is %+v, want the end 3 and an aborted transaction at 2", got)
	}
	if offsets, err := kadm.NewClient(r.client).FetchOffsets(r.ctx, "readers"); offsets["following"][0].At != 1 {
		r.t.Errorf("readers has %+v (%v), want the offset 1", offsets, err)
	}
	if copied := r.image.Load().ConfigResources(metadata.ResourceMirroredAccess); len(copied) != 2 {
		r.t.Errorf("the notes of copied ACLs and quotas are %q, want one of each", copied)
	}
}

// finishMirrors checks that the stored logins work, and that each topic can go on from its state.
func (r *releasedSites) finishMirrors() {
	r.must(mirrors.Resume(r.ctx, r.operate, "paused"), mirrors.Resume(r.ctx, r.operate, "switching"))
	source := r.source.client(r.source.adminLogin)
	for topic, c := range map[string]*kgo.Client{"following": source, "paused": source, "switching": source, "cut-over": r.client, "failed-over": r.client} {
		r.must(c.ProduceSync(r.ctx, &kgo.Record{Topic: topic, Key: []byte("d"), Value: []byte("4")}).FirstErr())
		if got := r.read(topic, 3); got != "a=1 b=2 d=4" {
			r.t.Errorf("%s has %q, want a=1 b=2 d=4", topic, got)
		}
	}
}
