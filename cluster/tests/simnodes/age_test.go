//go:build synctests

package simnodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file lets a run begin like a cluster that is years old.

const (
	// agedTopic has one partition, with the batches of many expired producers and of one live producer.
	agedTopic        = "aged"
	expiredProducers = 600
	// These ids lie far above those that the cluster gives out. The live one is among the expired ones.
	firstExpiredProducer wire.ProducerID = 1 << 40
	liveProducer                         = firstExpiredProducer + expiredProducers/2
	// oldSessionEpoch lets the sessions of followers wrap within seconds.
	oldSessionEpoch = math.MaxInt32 - 10
)

// leaderOf returns the replica that leads a partition, or nil.
func (d *dataSimulation) leaderOf(topic string, partition int) *replica.Partition {
	if t := d.newest().Topic(topic); t != nil {
		if x := d.nodeOf(t.Partitions[partition].Leader); x != nil {
			return x.replica(t, partition)
		}
	}
	return nil
}

// appendPast appends batches at the leader, without the checks of a request, and waits for all replicas.
func (d *dataSimulation) appendPast(topic string, partition int, batches []byte) bool {
	var outcome replica.Outcome
	isAppended := d.wait(30*time.Second, "a leader takes the batches of the past", func() bool {
		leader := d.leaderOf(topic, partition)
		if leader == nil {
			return false
		}
		done := make(chan replica.Outcome, 1)
		w := replica.NewProduceWait(1, func(all []replica.Outcome) { done <- all[0] })
		leader.Append(w, 0, replica.AcksAll, storage.Append{Batches: batches})
		w.Start(20*time.Second, false)
		outcome = <-done
		return outcome.Appended.Bytes > 0
	})
	if isAppended && outcome.Code != wire.ErrNone {
		d.addFailure("append the past of %s-%d: %v", topic, partition, outcome.Code)
	}
	return !d.hasFailed()
}

// ageOffsets lets the empty partitions of a topic go on just below 2^31 or 2^32, and returns these offsets.
// A compacted topic keeps its start, so its replicas get a wide gap.
func (d *dataSimulation) ageOffsets(topic string, partitions int, isCompacted bool) (firsts []int64, _ error) {
	var starts kadm.Offsets
	for p := range partitions {
		first := wire.Offset(1)<<(31+d.random.IntN(2)) - 1 - wire.Offset(d.random.IntN(40))
		for at := wire.Offset(0); at < first; at += math.MaxInt32 {
			empty, err := batch.Empty(at, min(at+math.MaxInt32, first), 0)
			if err != nil || !d.appendPast(topic, p, empty) {
				return nil, fmt.Errorf("age %s-%d: %v", topic, p, err)
			}
		}
		firsts = append(firsts, int64(first))
		starts.Add(kadm.Offset{Topic: topic, Partition: int32(p), At: int64(first)})
	}
	if isCompacted {
		return firsts, nil
	}
	client, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	deleted, err := kadm.NewClient(client).DeleteRecords(ctx, starts)
	return firsts, cmp.Or(err, deleted.Error())
}

// producerBatch returns a batch of an idempotent producer.
func producerBatch(id wire.ProducerID, first wire.Sequence, records int) batch.Header {
	var b batch.Builder
	b.Reset(batch.Template{Idempotent: true, ProducerID: id, BaseSequence: first})
	for range records {
		_ = b.Append(wire.Timestamp(time.Now().UnixMilli()), nil, []byte("v"), nil) // it is small
	}
	h, _ := b.Finish()
	return h
}

// createAgedTopic creates agedTopic, and lets its producers expire.
func (d *dataSimulation) createAgedTopic(client *kgo.Client, replicas int16) bool {
	settings := map[string]*string{"retention.ms": new("-1")}
	if replicas > 1 && !d.hasDefaultMinInSync {
		settings["min.insync.replicas"] = new("2")
	}
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, replicas, settings, agedTopic); err != nil {
		d.addFailure("create %s: %v", agedTopic, err)
		return false
	}
	var batches []byte
	for id := firstExpiredProducer; id <= firstExpiredProducer+expiredProducers; id++ {
		if id != liveProducer {
			batches = append(batches, producerBatch(id, 0, 1)...)
		}
	}
	setLag := func(lag time.Duration) {
		for _, x := range d.nodes {
			x.disk.stampLag.Store(int64(lag))
		}
	}
	setLag(48 * time.Hour)
	isAppended := d.appendPast(agedTopic, 0, batches)
	setLag(0)
	return isAppended && d.wait(time.Minute, "the producers of the past expire", func() bool {
		known := 0
		for _, log := range d.agedLogs() {
			_, _ = log.Retain(0) // an error shows in the count
			known += log.ProducerCount()
		}
		return known == 0
	})
}

// agedLogs returns the logs of agedTopic on the nodes that serve.
func (d *dataSimulation) agedLogs() (logs []*storage.Log) {
	t := d.newest().Topic(agedTopic)
	for _, x := range d.nodes {
		if !x.ready() {
			continue
		}
		if r := x.replica(t, 0); r != nil {
			logs = append(logs, r.Log())
		}
	}
	return logs
}

// wrappingProducer is the live producer of agedTopic. Its sequence wraps after a few batches.
type wrappingProducer struct {
	d        *dataSimulation
	client   *kgo.Client
	sequence wire.Sequence // of the next batch
	offset   int64         // of the next batch
}

func (d *dataSimulation) newWrappingProducer(client *kgo.Client) *wrappingProducer {
	return &wrappingProducer{d: d, client: client, sequence: math.MaxInt32 - wire.Sequence(d.random.IntN(40)), offset: expiredProducers}
}

// write sends a batch until it is acknowledged, and then once more. Both must get the next offset.
func (w *wrappingProducer) write(ctx context.Context, records int) {
	h := producerBatch(liveProducer, w.sequence, records)
	for acknowledged := 0; acknowledged < 2 && backoff.Sleep(ctx, 200*time.Millisecond); {
		offset, err := w.send(ctx, h)
		if errors.Is(err, kerr.OutOfOrderSequenceNumber) || err == nil && offset != w.offset {
			w.d.addFailure("the batch of %s with sequence %d has got offset %d and the error %v, want offset %d", agedTopic, w.sequence, offset, err, w.offset)
		}
		if err == nil {
			acknowledged++
		}
	}
	w.sequence = (w.sequence + wire.Sequence(records)) & math.MaxInt32
	w.offset += int64(records)
}

func (w *wrappingProducer) send(ctx context.Context, h batch.Header) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, operatorTimeout)
	defer cancel()
	m := w.d.newest()
	if m == nil || m.Topic(agedTopic) == nil || m.Topic(agedTopic).Partitions[0].Leader == wire.NoBroker {
		return 0, kerr.LeaderNotAvailable
	}
	t := m.Topic(agedTopic)
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, int32(operatorTimeout.Milliseconds())
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: agedTopic, TopicID: t.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: h}}}}
	response, err := request.RequestWith(ctx, w.client.Broker(int(t.Partitions[0].Leader)))
	if err != nil {
		return 0, err
	}
	p := response.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

// beginOld ages the main topic, and starts the live producer of agedTopic.
func (d *dataSimulation) beginOld() (stop func(), ok bool) {
	if !d.isOld {
		return func() {}, true
	}
	client, err := kgo.NewClient(d.clientOptions()...)
	if err == nil {
		d.firstOffsets, err = d.ageOffsets(simTopicName, d.partitions, false)
	}
	if err != nil {
		d.addFailure("begin old: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if ok = err == nil && d.createAgedTopic(client, 3); ok {
		d.note("the partitions of %s begin at %d", simTopicName, d.firstOffsets)
		producer := d.newWrappingProducer(client)
		random := rand.New(rand.NewPCG(d.seed, 41))
		running.Go(func() {
			for ctx.Err() == nil && !d.hasFailed() {
				producer.write(ctx, 1+random.IntN(3))
			}
		})
	}
	return sync.OnceFunc(func() {
		cancel()
		running.Wait()
		if client != nil {
			client.Close()
		}
	}), ok
}

// producerProblem describes a log of agedTopic that knows other producers than the live one.
func producerProblem(logs ...*storage.Log) string {
	for _, log := range logs {
		if known := log.ActiveProducers(); len(known) != 1 || known[0].ID != liveProducer {
			return fmt.Sprintf("%s knows %d producers, want only the live one", log.Dir(), len(known))
		}
	}
	return ""
}

// restoreAged fills a log from the row of agedTopic in a point, as a restore does.
func (h *historyRun) restoreAged(p *bucket.Point) (*storage.Log, bucket.Row) {
	b := h.bucketIn(&h.store.Ever)
	rows, err := b.Table(context.Background(), p)
	h.must(err)
	id := h.newest().Topic(agedTopic).ID
	row := rows[slices.IndexFunc(rows, func(r bucket.Row) bool { return r.Partition.Topic == id })]
	log, _, err := storage.Open(storage.Config{FS: vfs.NewMem(), Dir: "/restored", Schedule: func(*storage.Log) {}}, storage.Options{})
	h.must(err)
	visit := func(batches []byte) error { return backup.Receive(log, &row, batches) }
	h.must(b.Read(context.Background(), p, []bucket.Log{{Row: &row, Visit: visit}}, nil))
	return log, row
}

// addAgedReplica gives agedTopic a replica on a further node, and returns its log.
func (h *historyRun) addAgedReplica() *storage.Log {
	t := h.newest().Topic(agedTopic)
	x := h.nodes[slices.IndexFunc(h.nodes, func(x *simNode) bool { return x.replica(t, 0) == nil })]
	brokers := []int32{int32(x.currentProcess().Dir().Broker)}
	for _, id := range t.Partitions[0].Replicas {
		brokers = append(brokers, int32(id))
	}
	h.wait(time.Minute, "the reassignment begins", func() bool { return h.requestReassignment(agedTopic, 0, brokers) })
	h.wait(time.Minute, "the new replica is in sync", func() bool { return len(h.newest().Topic(agedTopic).Partitions[0].ISR) == len(brokers) })
	return x.replica(t, 0).Log()
}

func TestCopiesOfAnOldLogKnowOnlyItsLiveProducers(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		h.startNodes()
		client := h.newClient()
		defer client.Close()
		h.operator.client = kadm.NewClient(client)
		if !h.createAgedTopic(client, 1) {
			return
		}
		ctx, cancel := contextFor(10 * time.Minute)
		defer cancel()
		producer := h.newWrappingProducer(client)
		producer.write(ctx, 1)
		check := func(what string, logs ...*storage.Log) {
			if problem := producerProblem(logs...); problem != "" {
				h.addFailure("%s: %s", what, problem)
			}
		}
		check("a new replica", h.addAgedReplica())

		restored, _ := h.restoreAged(h.awaitExactPoint())
		check("a restore", restored)

		topic := h.newest().Topic(agedTopic)
		x := h.nodes[slices.IndexFunc(h.nodes, func(x *simNode) bool { return x.replica(topic, 0) != nil })]
		former := x.replica(topic, 0).Log().Dir()
		for _, dir := range x.logDirs() {
			if filepath.Dir(former) != dir {
				h.must(x.currentProcess().Storage().Move(wire.TopicIDPartition{Topic: topic.ID}, dir))
			}
		}
		h.wait(time.Minute, "the replica has moved", func() bool {
			r := x.replica(topic, 0)
			return r != nil && r.Log().Dir() != former
		})
		check("a move to another disk", h.agedLogs()...)
	})
}
