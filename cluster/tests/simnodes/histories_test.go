//go:build synctests

package simnodes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// historyRun is a run of three nodes with a backup, through the disasters of disasters_test.go. These lose
// or take back acknowledged records, which no invariant of a [dataSimulation] allows. So the run has
// its own model of each record. After each disaster, and after a sweep has passed it:
//
//   - consumers read exactly the model's records, from the model's start, and no transaction hangs;
//   - points are exact again, and have the same records.
//
// The bucket has faults meanwhile, and nodes are killed while they take records from it.
type historyRun struct {
	*simBackup
	model  historyModel
	writes int
	// keptFrom has the offsets from which nothing is trimmed; nil: there is no limit.
	keptFrom map[wire.TopicPartition]int64
}

const (
	historyWindow     = 20 * time.Second
	historyPartitions = 3
	untieredTopic     = "untiered"
)

// historyTopics has the number of replicas of each topic.
var historyTopics = map[string]int16{"one": 1, "two": 2, "three": 3, untieredTopic: 3}

// historyModel has what each partition must have.
type historyModel map[wire.TopicPartition]*committedRecords

func (m historyModel) clone() historyModel {
	out := historyModel{}
	for at, log := range m {
		out[at] = &committedRecords{start: log.start, records: maps.Clone(log.records)}
	}
	return out
}

// TestSimulatedHistories runs SIM_HISTORY_SEEDS seeds, beginning with SIM_FIRST.
func TestSimulatedHistories(t *testing.T) {
	runSeeds(t, numberFromEnvironment("SIM_HISTORY_SEEDS", len(disasters)), func(t *testing.T, root string, seed uint64) {
		h := newHistoryRun(t, root, seed)
		defer h.end()
		h.found()
		names := slices.Sorted(maps.Keys(disasters))
		if menu := fromMenu(names); len(menu) > 0 {
			names = menu
		}
		name := names[seed%uint64(len(names))]
		for range 3 {
			h.goOn()
			h.note("disaster: %s", name)
			disasters[name](h)
			h.check()
			name = names[h.random.IntN(len(names))]
		}
		h.write(3)
		h.awaitSweep()
		h.check()
	})
}

func newHistoryRun(t *testing.T, root string, seed uint64) *historyRun {
	s := newQuietSimulation(t, root)
	s.seed, s.random, s.hasRaftFiles = seed, rand.New(rand.NewPCG(seed, 31)), true
	b := &simBackup{dataSimulation: &dataSimulation{simulation: s}, random: s.random, targetBytes: 1 << (9 + s.random.IntN(4))}
	b.keys, _ = bucket.ParseKeys([]byte(strings.Repeat("k", 32)))
	b.store = simulated.NewBucket(rand.New(rand.NewPCG(seed, 12)))
	s.openBucket = func(*simNode) *bucket.Bucket { return b.bucketIn(b.store) }
	s.settings = map[string]string{
		config.BucketURL: "s3://simulated", config.BucketKeyFile: "key", config.BucketInterval: "1000", config.BucketWindow: fmt.Sprint(historyWindow.Milliseconds()),
		config.TierCacheBytes: "0", "transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
	}
	return &historyRun{simBackup: b, model: historyModel{}}
}

func (h *historyRun) end() {
	if h.hasFailed() {
		h.simulation.mu.Lock()
		h.t.Errorf("seed %d: broken: %s\n%s\n%s", h.seed, strings.Join(h.failures, "\nbroken: "), strings.Join(h.history, "\n"), lastLines(h.log.String(), numberFromEnvironment("SIM_LOG_LINES", 100)))
		h.failures = nil
		h.simulation.mu.Unlock()
	}
	h.finish()
}

// await ends the run unless a problem passes. Each try has a new client, since a disaster may take offsets and epochs back.
func (h *historyRun) await(what string, problem func(context.Context, *kgo.Client) string) {
	if !h.awaitNoProblem(3*time.Minute, what, func() string {
		ctx, cancel := contextFor(time.Minute)
		defer cancel()
		client := h.newClient()
		defer client.Close()
		why := problem(ctx, client)
		if why != "" {
			h.pause(500 * time.Millisecond)
		}
		return why
	}) {
		h.t.FailNow()
	}
}

func (h *historyRun) must(err error) {
	if err != nil {
		h.addFailure("%v", err)
		h.t.FailNow()
	}
}

func (h *historyRun) startNodes() {
	for i := range 3 { // the list is complete before a node reads it
		x := h.newNode(i + 1)
		x.disk = h.newDisk(5*time.Millisecond, map[string]string{"node.id": fmt.Sprint(x.number)})
		h.nodes = append(h.nodes, x)
	}
	for i, kind := range []startKind{asFounder, asNewNode, asNewNode} {
		x := h.nodes[i]
		x.start(kind)
		h.wait(time.Minute, "a node joins", x.ready)
	}
	h.awaitInSync()
}

// found starts the nodes, and creates the topics.
func (h *historyRun) found() {
	h.startNodes()
	for _, topic := range slices.Sorted(maps.Keys(historyTopics)) {
		h.createHistoryTopic(topic)
	}
	h.awaitInSync()
}

func (h *historyRun) createHistoryTopic(topic string) {
	client := h.newClient()
	defer client.Close()
	settings := map[string]*string{"retention.ms": new("-1"), "retention.bytes": new("-1"), "segment.ms": new("300"), "min.insync.replicas": new("1"), "balance": new("never")}
	if topic != untieredTopic {
		settings[config.RemoteStorageEnable] = new("true")
		settings[config.LocalRetentionMs] = new([]string{"1", "4000", "15000"}[h.random.IntN(3)])
	}
	_, err := kadm.NewClient(client).CreateTopic(context.Background(), historyPartitions, historyTopics[topic], settings, topic)
	h.must(err)
	for p := range wire.Partition(historyPartitions) {
		h.model[wire.TopicPartition{Topic: topic, Partition: p}] = &committedRecords{records: map[int64]string{}}
	}
}

// served returns the partitions that have a leader.
func (h *historyRun) served() (list []wire.TopicPartition) {
	for at := range h.model {
		if h.newest().Topic(at.Topic).Partitions[at.Partition].Leader != wire.NoBroker {
			list = append(list, at)
		}
	}
	slices.SortFunc(list, func(a, b wire.TopicPartition) int { return strings.Compare(a.String(), b.String()) })
	return list
}

// write writes batches of one record and one size, so that the logs of two histories differ only in their contents.
func (h *historyRun) write(batches int) {
	client := h.newClient()
	defer client.Close()
	ctx, cancel := contextFor(3 * time.Minute)
	defer cancel()
	for range batches {
		h.writes++
		var records []*kgo.Record
		for _, at := range h.served() {
			records = append(records, &kgo.Record{Topic: at.Topic, Partition: int32(at.Partition), Value: fmt.Appendf(nil, "%06d", h.writes)})
		}
		var failures []error
		for _, result := range client.ProduceSync(ctx, records...) {
			if r := result.Record; result.Err != nil {
				failures = append(failures, fmt.Errorf("write %d to %s-%d: %w", h.writes, r.Topic, r.Partition, result.Err))
			}
		}
		h.must(errors.Join(failures...))
		for _, r := range records {
			h.model[wire.TopicPartition{Topic: r.Topic, Partition: wire.Partition(r.Partition)}].records[r.Offset] = "=" + string(r.Value)
		}
		h.pause(200 * time.Millisecond)
	}
}

// leaveTransactionOpen writes records that their coordinator aborts some seconds later.
func (h *historyRun) leaveTransactionOpen() {
	client := h.newClient(kgo.TransactionalID(fmt.Sprint("open", h.writes)), kgo.TransactionTimeout(8*time.Second))
	defer client.Close()
	ctx, cancel := contextFor(time.Minute)
	defer cancel()
	h.must(client.BeginTransaction())
	for _, at := range h.served() {
		if at.Topic != untieredTopic {
			h.must(client.ProduceSync(ctx, &kgo.Record{Topic: at.Topic, Partition: int32(at.Partition), Value: []byte(poison)}).FirstErr())
		}
	}
}

// trim deletes the older records of some tiered partitions.
func (h *historyRun) trim() {
	var before kadm.Offsets
	for _, at := range h.served() {
		log := h.model[at]
		offsets := slices.DeleteFunc(slices.Sorted(maps.Keys(log.records)), func(o int64) bool { return h.keptFrom != nil && o >= h.keptFrom[at] })
		if at.Topic != untieredTopic && len(offsets) > 0 && h.random.IntN(3) == 0 {
			log.start = offsets[h.random.IntN(len(offsets))] + 1
			maps.DeleteFunc(log.records, func(o int64, _ string) bool { return o < log.start })
			before.Add(kadm.Offset{Topic: at.Topic, Partition: int32(at.Partition), At: log.start})
		}
	}
	h.await("records are deleted", func(ctx context.Context, client *kgo.Client) string {
		if deleted, err := kadm.NewClient(client).DeleteRecords(ctx, before); err != nil || deleted.Error() != nil {
			return fmt.Sprint(err, deleted.Error())
		}
		return ""
	})
}

// goOn changes the partitions that have leaders, and waits until the bucket has that.
func (h *historyRun) goOn() {
	h.write(1 + h.random.IntN(20))
	h.trim()
	if h.random.IntN(2) == 0 && len(h.served()) == len(h.model) {
		h.leaveTransactionOpen()
	}
	h.write(h.random.IntN(4))
	h.pause(6 * time.Second) // a listing that is late lacks up to three points
}

// awaitInSync elects leaders at any price, as an operator does after a disaster, until all replicas are in sync.
func (h *historyRun) awaitInSync() {
	h.await("all replicas are in sync", func(ctx context.Context, client *kgo.Client) string {
		if why := h.clusterProblem(); why != "" {
			return why
		}
		_, _ = moves.ElectLeaders(ctx, operate.NewClient(client), nil, true) // the next look shows the result
		return h.syncProblem()
	})
}

// awaitExactPoint adopts the bucket if the status asks for that, and returns a new exact point.
func (h *historyRun) awaitExactPoint() *bucket.Point {
	begin := time.Now()
	var name bucket.PointName
	h.await("a point is exact", func(ctx context.Context, client *kgo.Client) string {
		status, err := health.BackupStatus(ctx, operate.NewClient(client))
		if strings.Contains(status.Problem, "bucket adopt") {
			err = backups.AdoptBucket(ctx, operate.NewClient(client))
		}
		names := h.points()
		if len(names) == 0 {
			return "the bucket has no point yet"
		}
		name = names[len(names)-1]
		if status.Problem != "" || !name.IsExact || !name.At().After(begin) {
			return fmt.Sprintf("the status is %+v (error %v)", status, err)
		}
		return ""
	})
	p, err := h.bucketIn(&h.store.Now).Point(context.Background(), name)
	h.must(err)
	return p
}

// awaitSweep waits until a sweep has passed the present time.
func (h *historyRun) awaitSweep() { h.pause(2 * historyWindow) }

// check compares the consumers' view, and then a new point, with the model.
func (h *historyRun) check() {
	h.awaitInSync()
	h.store.SetFault("", 0)
	h.checkConsumers() // no adoption is needed for that
	ctx, p := context.Background(), h.awaitExactPoint()
	logs, err := readPoint(ctx, h.bucketIn(&h.store.Now), p)
	for _, log := range logs {
		defer log.Abandon()
	}
	h.must(err)
	for at := range h.model {
		got := committedRecords{start: int64(logs[at].Start()), records: map[int64]string{}}
		h.must(eachCommitted(logs[at], func(r *batch.Record) { got.records[int64(r.Offset)] = "=" + string(r.Value) }))
		h.compare(fmt.Sprint("point ", p.Name.Number), at, got)
	}
}

func (h *historyRun) checkConsumers() {
	for at := range h.model {
		h.compare("a consumer", at, h.read(at))
	}
}

func (h *historyRun) read(at wire.TopicPartition) (got committedRecords) {
	h.await(at.String()+" can be read to its end", func(ctx context.Context, client *kgo.Client) string {
		var err error
		got, err = readCommitted(ctx, client, at.Topic, int32(at.Partition))
		if err != nil || got.stable < got.end || got.next < got.end {
			return fmt.Sprintf("it is read up to %d, is stable up to %d, and ends at %d (error %v)", got.next, got.stable, got.end, err)
		}
		return ""
	})
	return got
}

func (h *historyRun) compare(reader string, at wire.TopicPartition, got committedRecords) {
	if want := h.model[at]; got.start != want.start || !maps.Equal(got.records, want.records) {
		h.must(fmt.Errorf("%s has other records of %s than its history: from offset %d\n%v, want from %d\n%v", reader, at, got.start, got.records, want.start, want.records))
	}
}

// The disasters rely on this: what a killed node's goroutines still do changes no metadata, also if it is the only voter.
func TestAKilledVoterCommitsNothing(t *testing.T) {
	runHistory(t, func(h *historyRun) {
		voter, _ := h.startPair()
		h.createHistoryTopic("one")
		h.awaitInSync()
		h.write(3)
		voter.detach()
		h.pause(time.Millisecond) // for an entry that was stored already
		before := voter.image().Index()
		h.pause(5 * time.Second)
		if after := voter.image().Index(); after != before {
			h.addFailure("the metadata went from index %d to %d after the end of the process", before, after)
		}
		voter.kill()
	})
}
