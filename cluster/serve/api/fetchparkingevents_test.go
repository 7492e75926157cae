package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// parkingTopics have one partition each, with replicas on the brokers 1, 2 and 3. Each broker has a rack of its own.
var parkingTopics = []string{"a", "b"}

// parkingWorld has two copies of broker 1, and plays the rest of the cluster for them. The first copy parks.
type parkingWorld struct {
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	history []string
	brokers [2]*testBroker
	clients []*parkingClient

	assigned   map[string]*replica.Assignment
	durability map[string]replication.Durability
	isDenied   map[string]bool
	producer   map[string]wire.ProducerID // has an open transaction if it is odd
	committed  map[string]wire.Offset     // the highest watermark so far; no leader lacks a record below it

	areIneligible, isDoubtful, isCutOff atomic.Bool
}

func newParkingWorld(t *testing.T, seed uint64) *parkingWorld {
	w := &parkingWorld{
		t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), assigned: map[string]*replica.Assignment{},
		durability: map[string]replication.Durability{}, isDenied: map[string]bool{}, producer: map[string]wire.ProducerID{}, committed: map[string]wire.Offset{},
		clients: []*parkingClient{
			{name: "a consumer", follower: wire.NoBroker},
			{name: "a read_committed consumer", follower: wire.NoBroker, isCommitted: true},
			{name: "a consumer in this rack", follower: wire.NoBroker, rack: "1"},
			{name: "a consumer in another rack", follower: wire.NoBroker, rack: "2"},
			{name: "follower 2", follower: 2},
			{name: "follower 3", follower: 3},
		},
	}
	for i := range w.brokers {
		w.brokers[i] = w.newBroker()
		w.connect(i)
	}
	w.brokers[1].neverParks = true
	for _, c := range w.clients {
		c.wanted, c.named = map[string]message.FetchRequestPartition{}, map[string]message.FetchRequestPartition{}
		for _, topic := range parkingTopics {
			c.wanted[topic] = message.FetchRequestPartition{LastFetchedEpoch: wire.NoLeaderEpoch, PartitionMaxBytes: 1 << 20}
		}
	}
	all := []wire.BrokerID{1, 2, 3}
	for _, topic := range parkingTopics {
		id := testTopicID(topic)
		w.onBoth(func(b *testBroker) {
			b.change(&metadata.TopicRecord{Name: topic, ID: id}, &metadata.PartitionRecord{Topic: id, Replicas: all, ISR: all, Leader: 1})
		})
		w.assigned[topic] = &replica.Assignment{Replica: disk.Replica{TopicID: id, Topic: topic}, Leader: 1, Assignment: replication.Assignment{Replicas: all, InSync: all, MinInSync: 1}}
		w.assign(topic)
	}
	return w
}

func (w *parkingWorld) newBroker() *testBroker {
	env := replica.NewSingleBrokerEnv(testBrokerID)
	env.Eligible = func(wire.BrokerID, wire.BrokerEpoch) bool { return !w.areIneligible.Load() }
	b := newUnservedBroker(w.t, replica.Options{Env: *env, Alter: func(ctx context.Context, _ []replica.Alteration) ([]replica.AlterationResult, error) {
		<-ctx.Done() // events settle the proposals
		return nil, ctx.Err()
	}})
	b.MayServeReads, b.Alive = func() bool { return !w.isDoubtful.Load() }, func() bool { return !w.isCutOff.Load() }
	b.Settings.Static = map[string]string{"replica.selector.class": pick(rand.New(rand.NewPCG(w.seed, 1)), config.RackAwareSelector, config.LeaderSelector)}
	b.enforceACLs()
	for id := range wire.BrokerID(3) {
		b.change(&metadata.RegisterBroker{Broker: id + 1, Directory: wire.UUID{byte(id + 1)}, Rack: new(fmt.Sprint(id + 1)), Endpoints: []metadata.Endpoint{{Listener: "PLAINTEXT", Host: "h"}}})
		b.change(&metadata.BrokerState{Broker: id + 1, Epoch: wire.BrokerEpoch(b.metadata.Image().Index())})
	}
	return b
}

func (w *parkingWorld) onBoth(f func(*testBroker)) {
	for _, b := range w.brokers {
		f(b)
	}
	synctest.Wait()
}

func (w *parkingWorld) partition(broker int, topic string) *replica.Partition {
	return w.brokers[broker].Partitions.PartitionByName(topic, 0)
}

func (w *parkingWorld) onPartition(topic string, f func(*replica.Partition)) {
	w.onBoth(func(b *testBroker) { f(b.Partitions.PartitionByName(topic, 0)) })
}

func (w *parkingWorld) settings(topic string) (s replica.TopicSettings) {
	s.Request.Durability = w.durability[topic]
	s.Log = storage.Options{KeepOld: true, Compaction: &storage.Compaction{MinLag: 1000 * time.Hour, MaxLag: 1000 * time.Hour}}
	return s
}

// assign gives the replicas the present metadata of a topic. The image stays, so that it wakes nothing.
func (w *parkingWorld) assign(topic string) {
	w.onBoth(func(b *testBroker) {
		w.check(b.Partitions.Assign([]replica.Assignment{*w.assigned[topic]}, w.settings))
	})
}

func (w *parkingWorld) check(err error) {
	if err != nil {
		w.failf("%v", err)
	}
}

func (w *parkingWorld) elect(topic string, leader wire.BrokerID) {
	a := w.assigned[topic]
	a.Leader, a.Transfer = leader, replication.Transfer{}
	a.Epoch++
	w.setISR(topic, a.InSync)
}

func (w *parkingWorld) setISR(topic string, isr []wire.BrokerID) {
	w.assigned[topic].InSync = isr
	w.assigned[topic].PartitionEpoch++
	w.assign(topic)
}

func (w *parkingWorld) setDenied(topic string, isDenied bool) {
	acl := metadata.ACL{
		ResourceType: int8(auth.Topic), ResourceName: topic, PatternType: metadata.PatternLiteral,
		Principal: "User:*", Host: "*", Operation: int8(auth.OpAll), Permission: auth.PermissionDeny,
	}
	switch {
	case isDenied == w.isDenied[topic]:
	case isDenied:
		w.onBoth(func(b *testBroker) { b.change(&acl) })
	default:
		w.onBoth(func(b *testBroker) { b.change(&metadata.RemoveACL{ACL: acl}) })
	}
	w.isDenied[topic] = isDenied
}

func (w *parkingWorld) record(template batch.Template) batch.Header {
	var b batch.Builder
	b.Reset(template)
	w.check(b.Append(wire.Timestamp(time.Now().UnixMilli()), []byte("k"), nil, nil))
	h, err := b.Finish()
	w.check(err)
	return h
}

func (w *parkingWorld) append(topic string, origin storage.Origin, h batch.Header) {
	w.onPartition(topic, func(p *replica.Partition) {
		wait := replica.NewProduceWait(1, func([]replica.Outcome) {})
		p.Append(wait, 0, replica.AcksNone, storage.Append{Batches: slices.Clone(h), Origin: origin})
		wait.Start(time.Second, false)
	})
}

// respond plays the leader while broker 1 follows. Each response changes one thing. Otherwise two sound brokers may
// differ: a woken fetch races with the end of the validation, and a sync, which stores the high watermark, with its rise.
func (w *parkingWorld) respond(topic string) {
	hasRecord, diverges, commits := w.random.IntN(3) == 0, w.random.IntN(8) == 0, w.random.IntN(2) == 0
	if w.respondWith(topic, false, diverges, false); !diverges {
		w.respondWith(topic, false, false, commits)
		w.respondWith(topic, hasRecord, false, false)
	}
}

func (w *parkingWorld) respondWith(topic string, hasRecord, diverges, commits bool) {
	w.onPartition(topic, func(p *replica.Partition) {
		q, follows := p.NextFetch(2)
		if !follows {
			return
		}
		response, records := replication.Response{HighWatermark: p.HighWatermark(), LogStart: p.Log().Start()}, []byte(nil)
		if commits {
			response.HighWatermark = q.Offset
		}
		if diverges && q.Offset > w.committed[topic] {
			response.Diverges, response.DivergingEpoch, response.DivergingEnd = true, q.LastEpoch, q.Offset-1
		} else if hasRecord && q.Offset >= 0 {
			records = w.record(batch.Template{BaseOffset: q.Offset, LeaderEpoch: q.Epoch})
		}
		_, _ = p.HandleResponse(q, response, records) // a refusal is an event like any other
	})
}

// happen makes one random thing happen that may concern a parked partition.
func (w *parkingWorld) happen() {
	topic, follower := pick(w.random, parkingTopics...), pick(w.random, w.clients[4:]...)
	a, p, rarely := w.assigned[topic], w.partition(0, topic), w.random.IntN(4) == 0
	onLog := func(f func(*storage.Log)) { w.onPartition(topic, func(p *replica.Partition) { f(p.Log()) }) }
	events := []struct {
		name   string
		weight int
		do     func()
	}{
		{"a record", 6, func() { w.append(topic, storage.FromClient, w.record(batch.Template{})) }},
		{"a transaction begins or ends", 3, func() {
			if w.producer[topic]++; w.producer[topic]%2 == 1 {
				w.append(topic, storage.FromClient, w.record(batch.Template{Transactional: true, Idempotent: true, ProducerID: w.producer[topic]}))
				return
			}
			h, err := batch.BuildMarker(new(batch.Builder), batch.Marker{Commit: rarely, ProducerID: w.producer[topic] - 1}, 1, 0)
			w.check(err)
			w.append(topic, storage.FromCoordinator, h)
		}},
		{"a response of the leader", 8, func() { w.respond(topic) }},
		{"retention", 3, func() {
			start := min(p.Log().Start()+1, p.HighWatermark())
			onLog(func(l *storage.Log) { _, _ = l.SetLogStart(start) })
		}},
		{"tombstones may go", 2, func() { onLog(func(l *storage.Log) { l.AllowRemovalBelow(p.HighWatermark()) }) }},
		{"suspicion", 1, func() { onLog(func(l *storage.Log) { w.check(l.MarkSuspect("a test")) }) }},
		{"an election", 3, func() { w.elect(topic, pick[wire.BrokerID](w.random, 1, 1, 1, 2, 2, wire.NoBroker)) }},
		{"the replica is opened again", 1, func() {
			w.onBoth(func(b *testBroker) { b.Partitions.Unload(wire.ErrNotLeaderOrFollower, a.Key()) })
			w.assign(topic)
		}},
		{"a proposal is settled", 6, func() {
			if isr := p.ProposedISR(); isr != nil && !rarely {
				w.setISR(topic, isr)
			} else if isr != nil {
				proposal := replication.Proposal{LeaderEpoch: a.Epoch, PartitionEpoch: a.PartitionEpoch}
				w.onPartition(topic, func(p *replica.Partition) { p.HandleAlteration(proposal, true, 0, 0, nil) })
			}
		}},
		{"the controller shrinks the ISR", 1, func() { w.setISR(topic, []wire.BrokerID{1, follower.follower}) }},
		{"a demotion begins or ends", 2, func() {
			a.Slow = pick(w.random, nil, []wire.BrokerID{follower.follower})
			w.assign(topic)
		}},
		{"a transfer or confirmation is due", 1, func() {
			a.Transfer, a.Unsynced = replication.Transfer{IsPending: rarely, To: follower.follower}, w.random.IntN(4) == 0
			w.setISR(topic, a.InSync)
		}},
		{"another durability", 1, func() {
			w.durability[topic] = pick(w.random, replication.Fsync, replication.Replicated)
			w.onBoth(func(b *testBroker) { w.check(b.Partitions.Configure(topic, w.settings(topic))) })
		}},
		{"a follower syncs", 3, func() { w.reportSynced(follower, topic) }},
		{"a follower registers again", 1, func() { follower.brokerEpoch++ }},
		{"an old fetch arrives", 1, func() {
			q := follower.wanted[topic]
			offset := max(q.FetchOffset-wire.Offset(w.random.IntN(2)), 0)
			w.onPartition(topic, func(p *replica.Partition) {
				p.FollowerFetchedFrom(follower.follower, follower.brokerEpoch, q.CurrentLeaderEpoch, offset, 0)
			})
		}},
		{"the metadata has another ISR", 1, func() {
			w.onBoth(func(b *testBroker) { b.change(&metadata.PartitionChange{Topic: a.TopicID, ISR: a.InSync, Leader: 1}) })
		}},
		{"another isolation level", 1, func() { w.clients[0].isCommitted = rarely }},
		{"eligibility", 2, func() { w.areIneligible.Store(rarely) }},
		{"doubt", 1, func() { w.isDoubtful.Store(rarely) }},
		{"the controller is away", 1, func() { w.isCutOff.Store(rarely) }},
		{"an ACL", 1, func() { w.setDenied(topic, rarely) }},
		{"time passes", 5, func() { time.Sleep(pick(w.random, 200*time.Millisecond, 20*time.Second)) }},
	}
	var urn []int
	for i, e := range events {
		urn = append(urn, slices.Repeat([]int{i}, e.weight)...)
	}
	e := events[pick(w.random, urn...)]
	w.history = append(w.history, fmt.Sprintf("%s (topic %s, %s, rarely %t)", e.name, topic, follower.name, rarely))
	e.do()
	synctest.Wait()
	w.compareLeaders()
}

// heal ends all faults, and lets the clients fetch until nothing changes.
func (w *parkingWorld) heal() {
	w.isDoubtful.Store(false)
	w.isCutOff.Store(false)
	w.clients = slices.Delete(slices.Clone(w.clients), 3, 4) // the consumer in another rack is always sent away
	for _, topic := range parkingTopics {
		a := w.assigned[topic]
		a.InSync, a.Slow, a.Unsynced = a.Replicas, nil, false
		w.setDenied(topic, false)
		w.elect(topic, 1)
	}
	for range 10 {
		for _, c := range w.clients {
			w.fetch(c, nil)
			for _, topic := range parkingTopics {
				w.reportSynced(c, topic)
			}
		}
	}
}
