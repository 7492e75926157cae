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

	"github.com/kraftgo/kraftgo/cluster/backup"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/storage/bucket/store"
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
//   - two exact points are restored to clusters (restore_test.go).
type simBackup struct {
	*dataSimulation
	random      *rand.Rand
	store       simBucket
	keys        bucket.Keys
	targetBytes int

	mu              sync.Mutex // no other lock is taken under it
	sentAt, ackedAt []time.Time
	deletedAt       map[string]int64 // for each deleted object, the newest point in the bucket at that time
}

// drawBackup gives the nodes of a run a bucket: in every second run without SIM_MENU, and in each if that has "backup".
// If it also has one of bucketFaults, a bucket with small objects and a short window has that fault throughout.
func (d *dataSimulation) drawBackup() *simBackup {
	random := rand.New(rand.NewPCG(d.seed, 11))
	if (random.IntN(2) == 0 || os.Getenv("SIM_MENU") != "") && len(fromMenu([]string{"backup"})) == 0 {
		return nil
	}
	b := &simBackup{dataSimulation: d, random: random, targetBytes: 1 << (11 + random.IntN(6)), deletedAt: map[string]int64{}}
	b.keys, _ = bucket.ParseKeys([]byte(strings.Repeat("k", 32)))
	b.store.random, b.store.onDelete = rand.New(rand.NewPCG(d.seed, 12)), b.noteDeletion
	d.openBucket = func(string, string) (*bucket.Bucket, error) { return b.bucketIn(&b.store), nil }
	d.settings = map[string]string{
		config.BucketURL: "simulated", config.BucketKeyFile: "key",
		config.BucketInterval: strconv.Itoa(1000 + random.IntN(2000)), config.BucketWindow: []string{"8000", "20000", "600000"}[random.IntN(3)],
	}
	if len(fromMenu(bucketFaults)) > 0 {
		b.targetBytes, d.settings[config.BucketInterval], d.settings[config.BucketWindow] = 4096, "1000", "6000"
	}
	return b
}

func (b *simBackup) bucketIn(s store.Store) *bucket.Bucket {
	return &bucket.Bucket{Store: s, Address: "simulated", Keys: b.keys, TargetBytes: b.targetBytes}
}

// points returns the names of all points that were ever written.
func (b *simBackup) points() []bucket.PointName {
	names, _ := b.bucketIn(&b.store.ever).ListPoints(context.Background(), 0, 0) // memory does not fail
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
	}
	running.Go(func() {
		defer b.store.setFault("", 0)
		for fault := 0; ctx.Err() == nil; fault++ {
			if b.store.setFault("", 0); fault%2 == 1 {
				b.store.setFault(bucketFaults[b.random.IntN(len(bucketFaults))], []float64{0.1, 0.3, 1}[b.random.IntN(3)])
			}
			if menu := fromMenu(bucketFaults); len(menu) > 0 {
				b.store.setFault(menu[0], 0.1)
			}
			select {
			case <-ctx.Done():
			case <-time.After(time.Duration(1+b.random.IntN(6)) * time.Second):
			}
		}
	})
	return func() {
		cancel()
		client.Close()
		running.Wait()
	}
}

// checkEnd checks all points, after the faults have ended. b may be nil.
func (b *simBackup) checkEnd() {
	if b == nil || b.newest().Level() < metadata.LevelOfBackups {
		return
	}
	ctx, ever, begin := context.Background(), b.bucketIn(&b.store.ever), time.Now()
	if !b.awaitNoProblem(3*time.Minute, "a point is exact after the faults", func() string {
		names := b.points()
		if len(names) == 0 {
			return "there is no point"
		}
		if p, err := ever.Point(ctx, names[len(names)-1]); err != nil || !p.Name.IsExact || p.Name.At().Before(begin) {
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
	b.t.Logf("seed %d: %d points, %d exact; %d steps; %d objects deleted", b.seed, len(all), len(exact), len(b.ackedAt), len(b.deletedAt))
	during := slices.DeleteFunc(slices.Clone(exact), func(p *bucket.Point) bool { return len(b.sentAt) > 0 && !p.Name.At().After(b.sentAt[0]) })
	for i, p := range []*bucket.Point{during[b.random.IntN(len(during))], during[b.random.IntN((len(during)+1)/2)]} {
		b.restore(p, i)
	}
}

// checkPoint returns what is wrong with a point, or "".
func (b *simBackup) checkPoint(ctx context.Context, ever *bucket.Bucket, p *bucket.Point, all []*bucket.Point) string {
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
	return b.checkSteps(steps, p.Name.At())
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
		if name := names[row.Partition.Topic]; name == stepsTopic || name == ledgerTopic || name == simTopicName {
			log, _, err := storage.Open(storage.Config{FS: files, Dir: fmt.Sprint("/", i)}, storage.Options{KeepOld: true, Replicated: true, SharedRemoval: true, Compaction: &storage.Compaction{}})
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
	aborted, err := log.AbortedTransactions(log.Start(), stable)
	if err != nil {
		return err
	}
	rest, err := logBytes(log, log.Start())
	for err == nil && len(rest) > 0 {
		var h batch.Header
		if h, rest, err = batch.Next(rest); err != nil || h.BaseOffset() >= stable {
			break
		}
		if h.Control() {
			aborted = slices.DeleteFunc(aborted, func(a storage.AbortedTransaction) bool {
				return a.ProducerID == h.ProducerID() && a.FirstOffset <= h.BaseOffset()
			})
		} else if !h.Transactional() || !slices.ContainsFunc(aborted, func(a storage.AbortedTransaction) bool {
			return a.ProducerID == h.ProducerID() && a.FirstOffset <= h.BaseOffset()
		}) {
			err = h.EachRecord(batch.Selection{NeedsContent: func(wire.Offset) bool { return true }}, func(r *batch.Record) bool { visit(r); return true })
		}
	}
	return err
}
