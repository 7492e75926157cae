//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/remote/backup"
	"github.com/kraftgo/kraftgo/cluster/tests/support/simulated"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// simBackup is the backup of a [dataSimulation], to a bucket that has faults of its own. At the end:
//
//   - points become exact again;
//   - every point that was ever written can be read, and no object was deleted while a kept point needed it;
//   - every exact point has the steps that were acknowledged before its time, and none that was sent after it.
//     So no deleted key is back, and no replaced value. It shows no aborted record, and no other value at an
//     offset than consumers have read;
//   - the horizon has passed no mark;
//   - two exact points are restored to clusters (restore_test.go);
//   - after a point of another writer has appeared, the cluster writes and deletes nothing.
//
// Meanwhile the clocks of nodes jump, nodes are killed between their requests to the bucket, and topics are deleted and
// undeleted, and copied from points (undelete_test.go, undeletetimers_test.go).
type simBackup struct {
	*dataSimulation
	random      *rand.Rand
	store       *simulated.Bucket
	requests    chan *simNode // gets the node of each request to the store while somebody waits
	keys        bucket.Keys
	targetBytes int
	isTiered    bool // see tiering_test.go
	// timersRestoredTo is the time of the point from which restoreTimers has restored both topics; zero: it has not.
	timersRestoredTo time.Time
	undeletedTimers  []undeletedTimers // of undeleteTimers, until it has ended

	mu              sync.Mutex // no other lock is taken under it
	sentAt, ackedAt []time.Time
	deletedAt       map[string]int64 // for each deleted object, the newest point in the bucket at that time
	counts          map[string]int   // of what was done with topics and marks
}

// drawBackup gives the nodes of a run a bucket: in every second run without SIM_MENU, and in each if that has "backup".
// If it also has one of simulated.BucketFaults, a bucket with small objects and a short window has that fault throughout.
func (d *dataSimulation) drawBackup() *simBackup {
	random := rand.New(rand.NewPCG(d.seed, 11))
	if (random.IntN(2) == 0 || os.Getenv("SIM_MENU") != "") && len(fromMenu([]string{"backup", "tiering"})) == 0 {
		return nil
	}
	b := &simBackup{dataSimulation: d, random: random, targetBytes: 1 << (11 + random.IntN(6)), deletedAt: map[string]int64{}, counts: map[string]int{}}
	b.keys, _ = bucket.ParseKeys([]byte(strings.Repeat("k", 32)))
	b.store, b.requests = simulated.NewBucket(rand.New(rand.NewPCG(d.seed, 12))), make(chan *simNode)
	b.store.OnDelete = b.noteDeletion
	d.openBucket = func(x *simNode) *bucket.Bucket { return b.bucketIn(nodeBucket{b.store, x, b.requests}) }
	d.settings = map[string]string{
		config.BucketURL: "simulated", config.BucketKeyFile: "key",
		config.BucketInterval: strconv.Itoa(1000 + random.IntN(2000)), config.BucketWindow: []string{"8000", "20000", "600000"}[random.IntN(3)],
	}
	if len(fromMenu(simulated.BucketFaults)) > 0 {
		b.targetBytes, d.settings[config.BucketInterval], d.settings[config.BucketWindow] = 4096, "1000", "6000"
	}
	b.drawTiering()
	return b
}

func (b *simBackup) bucketIn(s store.Store) *bucket.Bucket {
	return &bucket.Bucket{Store: s, Address: "simulated", Keys: b.keys, TargetBytes: b.targetBytes}
}

// points returns the names of all points that were ever written.
func (b *simBackup) points() []bucket.PointName {
	names, _ := b.bucketIn(&b.store.Ever).ListPoints(context.Background(), 0, 0) // memory does not fail
	return names
}

func (b *simBackup) noteDeletion(name string) {
	names := b.points()
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.deletedAt[name]; !ok {
		b.deletedAt[name] = names[len(names)-1].Number
	}
}

// start starts the writers and the faults of the bucket, and returns the function that ends them. b may be nil.
func (b *simBackup) start() (end func()) {
	if b == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	client, err := kgo.NewClient(b.clientOptions(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.ProducerLinger(0))...)
	if err != nil {
		b.t.Fatal(err)
	}
	// A mirror is cut over when its source has no open transaction, which these writers may leave.
	if !b.hasMirror() && b.createTopics(ctx, kadm.NewClient(client)) {
		running.Go(func() { b.writeSteps(ctx, client) })
		running.Go(func() { b.writeLedger(ctx) })
		running.Go(func() { b.undeleteTopics(ctx) })
		running.Go(func() { b.copyFromPoints(ctx) })
		running.Go(func() { b.restoreTimers(ctx) })
		running.Go(func() { b.undeleteTimers(ctx) })
		b.startTiering(ctx, kadm.NewClient(client), &running)
	}
	running.Go(func() {
		defer b.store.SetFault("", 0)
		for fault := 0; ctx.Err() == nil; fault++ {
			if b.store.SetFault("", 0); fault%2 == 1 {
				kind := simulated.BucketFaults[b.random.IntN(len(simulated.BucketFaults))]
				share := []float64{0.1, 0.3, 1}[b.random.IntN(3)]
				b.note("the bucket %s in %.0f %% of its requests", kind, 100*share)
				b.store.SetFault(kind, share)
			}
			if jumps := b.random.Int64N(12) - 1; jumps <= 1 && b.seed%3 == 0 {
				b.nodes[b.random.IntN(len(b.nodes))].backupClock.SetOffset(time.Duration(jumps) * clockJump)
			}
			if menu := fromMenu(simulated.BucketFaults); len(menu) > 0 {
				b.store.SetFault(menu[0], 0.1)
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(1+b.random.IntN(6)) * time.Second):
			}
		}
	})
	endDenial := b.denyOneNode()
	return func() {
		endDenial()
		cancel()
		client.Close()
		running.Wait()
		for _, x := range b.nodes {
			x.backupClock.SetOffset(0)
		}
	}
}

// clockJump is far more than a run lasts, so that the true time can be told from a wrong one.
const clockJump = 1000 * time.Hour

// trueTime returns the time at which a clock that may have jumped has shown t.
func trueTime(t time.Time) time.Time { return t.Add(-time.Until(t).Round(clockJump)) }

// awaitRequest returns soon after one of the next requests of a node to the bucket has begun. b may be nil.
func (b *simBackup) awaitRequest(x *simNode) (hasCome bool) {
	if b == nil || b.dataSimulation.random.IntN(2) == 0 {
		return false
	}
	for left, timeout := 1+b.dataSimulation.random.IntN(8), time.After(3*time.Second); left > 0; {
		select {
		case from := <-b.requests:
			if from == x {
				left--
			}
		case <-timeout:
			return false
		}
	}
	b.pause(b.between(0, 80*time.Millisecond))
	return true
}

// checkOtherWriter writes a point as a copy of the cluster would that is not behind. A copy that writes an earlier number
// may go unseen, but then it finds this cluster's point with that number, and stops itself.
func (b *simBackup) checkOtherWriter(newest *bucket.Point) {
	ctx, other := context.Background(), *newest
	other.Name.Number, other.Name.ID = b.points()[len(b.points())-1].Number+1+b.random.Int64N(2), bucket.NewID()
	if err := b.bucketIn(b.store).PutPoint(ctx, &other); err != nil {
		b.t.Fatal(err)
	}
	objects := func() (names []string) {
		for name := range b.store.Now.List(ctx, "", "") {
			if !strings.HasPrefix(name, "logs/") { // leaders go on for two minutes; no point names these pieces
				names = append(names, name)
			}
		}
		return names
	}
	b.pause(15 * time.Second)
	before := objects()
	b.pause(10 * time.Second)
	if after := objects(); !slices.Equal(after, before) {
		added := slices.DeleteFunc(slices.Clone(after), func(name string) bool { return slices.Contains(before, name) })
		b.addFailure("the bucket has had %d objects after point %d of another writer, and has %d now; new are %q", len(before), other.Name.Number, len(after), added)
	}
}

// checkEnd checks all points, after the faults have ended. b may be nil.
func (b *simBackup) checkEnd() {
	if b == nil {
		return
	}
	if !b.timersRestoredTo.IsZero() {
		b.resumeTimers(b.dataSimulation, restoredTarget, b.timersRestoredTo, topicResource(config.SchedulePrefix+restoredTarget), config.ScheduleState)
	}
	b.checkUndeletedTimers()
	if b.checkTiering(); b.hasFailed() {
		return
	}
	ctx, ever, begin := context.Background(), b.bucketIn(&b.store.Ever), time.Now()
	if !b.awaitNoProblem(3*time.Minute, "a point is exact after the faults", func() string {
		names := b.points()
		if len(names) == 0 {
			return "there is no point"
		}
		if p, err := ever.Point(ctx, names[len(names)-1]); err != nil || !p.Name.IsExact || trueTime(p.Name.At()).Before(begin) {
			return fmt.Sprintf("the newest point is %+v (error %v)", p, err)
		}
		return ""
	}) {
		return
	}
	// Nothing here takes simulated time, so the bucket stays as it is.
	var all, exact []*bucket.Point
	for i, name := range b.points() {
		p, err := ever.Point(ctx, name)
		if err != nil || name.Number != int64(i+1) {
			b.addFailure("point %d of the bucket is %v, and has the error %v", i+1, name, err)
			return
		}
		all = append(all, p)
	}
	for _, p := range all {
		if problem := b.checkPoint(ctx, ever, p, all); problem != "" {
			b.addFailure("%s point %d of %s: %s", p.Name.Kind(), p.Name.Number, p.Name.At().Format(time.TimeOnly+".000"), problem)
			return
		}
		if p.Name.IsExact {
			exact = append(exact, p)
		}
	}
	b.t.Logf("seed %d: %d points, %d exact; %d steps; %d objects deleted; %v", b.seed, len(all), len(exact), len(b.ackedAt), len(b.deletedAt), b.counts)
	during := slices.DeleteFunc(slices.Clone(exact), func(p *bucket.Point) bool { return len(b.sentAt) > 0 && !trueTime(p.Name.At()).After(b.sentAt[0]) })
	for i, p := range []*bucket.Point{during[b.random.IntN(len(during))], during[b.random.IntN((len(during)+1)/2)]} {
		b.restore(p, i)
	}
	if b.seed%4 == 0 {
		b.checkOtherWriter(all[len(all)-1])
	}
}

// checkPoint returns what is wrong with a point, or "".
func (b *simBackup) checkPoint(ctx context.Context, ever *bucket.Bucket, p *bucket.Point, all []*bucket.Point) string {
	if len(p.Marks) > 0 && p.Horizon.Number > p.Marks[0].Point.Number {
		return fmt.Sprintf("its horizon %d has passed the mark %+v", p.Horizon.Number, p.Marks[0])
	}
	// A reading of the store without delays takes no simulated time.
	named, err := ever.Named(ctx, p)
	if err != nil {
		return err.Error()
	}
	b.mu.Lock()
	deletedAt := maps.Clone(b.deletedAt)
	b.mu.Unlock()
	for name := range named {
		if newest, ok := deletedAt[name]; ok && int(newest) <= len(all) && all[newest-1].Horizon.Number <= p.Name.Number {
			return fmt.Sprintf("it needs %s, which was deleted while the point was kept", name)
		}
	}
	logs, err := readPoint(ctx, ever, p)
	for _, log := range logs {
		defer log.Abandon()
	}
	if err != nil || !p.Name.IsExact {
		return strings.TrimPrefix(fmt.Sprint(err), "<nil>")
	}
	steps, problem := keyValues{}, ""
	for at, log := range logs {
		err := eachCommitted(log, func(r *batch.Record) {
			switch at.Topic {
			case stepsTopic:
				steps.apply(r.Key, r.Value)
			case ledgerTopic:
				if string(r.Value) == poison {
					problem = fmt.Sprintf("%v has an aborted record at offset %d", at, r.Offset)
				}
			case simTopicName:
				if read, ok := b.readers.values[at.Partition][int64(r.Offset)]; ok && read != string(r.Value) {
					problem = fmt.Sprintf("%v has %q at offset %d, where %q was read", at, r.Value, r.Offset, read)
				}
			}
		})
		if err != nil {
			return fmt.Sprintf("%v: %v", at, err)
		}
	}
	if problem != "" {
		return problem
	}
	return b.checkSteps(steps, trueTime(p.Name.At()))
}

// readPoint reads all partitions of a point, and returns those of the checked topics as logs in memory.
func readPoint(ctx context.Context, b *bucket.Bucket, p *bucket.Point) (map[wire.TopicPartition]*storage.Log, error) {
	content, err := backup.ReadContent(ctx, b, p)
	if err != nil {
		return nil, err
	}
	rows, err := b.Table(ctx, p)
	if err != nil {
		return nil, err
	}
	names := map[wire.TopicID]string{}
	for _, r := range content.Records {
		if t, ok := r.(*metadata.TopicRecord); ok {
			names[t.ID] = t.Name
		}
	}
	files, logs, wanted := vfs.NewMem(), map[wire.TopicPartition]*storage.Log{}, make([]bucket.Log, len(rows))
	for i := range rows {
		row := &rows[i]
		wanted[i] = bucket.Log{Row: row, Visit: func([]byte) error { return nil }}
		if name := names[row.Partition.Topic]; name == stepsTopic || name == ledgerTopic || name == simTopicName || isOfHistory(name) {
			log, _, err := storage.Open(storage.Config{FS: files, Dir: fmt.Sprint("/", i)}, storage.Options{KeepOld: true, Replicated: true, Compaction: &storage.Compaction{}})
			if err != nil {
				return logs, err
			}
			logs[wire.TopicPartition{Topic: name, Partition: row.Partition.Partition}] = log
			wanted[i].Visit = func(batches []byte) error { return backup.Receive(log, row, batches) }
		}
	}
	if err := b.Read(ctx, p, wanted, nil); err != nil {
		return logs, err
	}
	for i := range rows {
		if log := logs[wire.TopicPartition{Topic: names[rows[i].Partition.Topic], Partition: rows[i].Partition.Partition}]; log != nil {
			if err := backup.Complete(log, &rows[i]); err != nil {
				return logs, err
			}
		}
	}
	return logs, nil
}

// eachCommitted visits the records of a log that a read_committed consumer gets.
func eachCommitted(log *storage.Log, visit func(*batch.Record)) error {
	stable := log.LastStableOffset(log.End())
	for at := log.Start(); at < stable; {
		part, rest, err := readPart(log, storage.Request{From: at, UpTo: stable, MaxBytes: 1 << 20, MinOneBatch: true, IsCommitted: true})
		if err != nil || len(rest) == 0 {
			return err
		}
		aborted := part.Aborted
		for len(rest) > 0 {
			var h batch.Header
			if h, rest, err = batch.Next(rest); err != nil {
				return err
			}
			at = h.LastOffset() + 1
			isOfBatch := func(a segment.AbortedTransaction) bool {
				return a.ProducerID == h.ProducerID() && a.FirstOffset <= h.BaseOffset()
			}
			if h.Control() {
				aborted = slices.DeleteFunc(aborted, isOfBatch)
			} else if !h.Transactional() || !slices.ContainsFunc(aborted, isOfBatch) {
				err = h.EachRecord(batch.Selection{NeedsContent: func(wire.Offset) bool { return true }}, func(r *batch.Record) bool { visit(r); return true })
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
