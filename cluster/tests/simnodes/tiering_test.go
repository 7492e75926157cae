//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// In most runs with a backup, all topics that are not compacted are tiered, and keep about a second on disk. So all
// other checks cover tiers too. Disks are above their limit or nearly full at times.
//
// Two producers also write the same transactions, which overlap, to tieredTopic and to twinTopic, which is not
// tiered. Consumers read the first from its start again and again. They skip no offset, and get no aborted record.
// At the end, and after a restore, both topics have the same committed records, and each time is found at its offset.
const (
	tieredTopic = "tiered"
	twinTopic   = "twin"
)

// drawTiering makes a run with a backup tiered: in three of four, and in each if SIM_MENU has "tiering".
func (b *simBackup) drawTiering() {
	if b.isTiered = !b.finalizes && (b.seed%8 < 6 || len(fromMenu([]string{"tiering"})) > 0); b.isTiered {
		b.settings[config.TierNewTopics], b.settings["log."+config.LocalRetentionMs] = "true", "1000"
		b.settings[config.TierCacheBytes] = []string{"0", "1000000000"}[b.seed/8%2]
	}
}

// startTiering starts the writers, the readers and the faults of disks.
func (b *simBackup) startTiering(ctx context.Context, admin *kadm.Client, running *sync.WaitGroup) {
	if !b.isTiered || !b.wait(2*time.Minute, "the twins are created", func() bool {
		for _, topic := range []string{tieredTopic, twinTopic} {
			if b.newest().Topic(topic) == nil {
				_, _ = admin.CreateTopic(ctx, 1, 3, map[string]*string{ // the next look shows the result
					"min.insync.replicas": new("2"), "retention.ms": new("-1"), "segment.ms": new("300"), config.RemoteStorageEnable: new(fmt.Sprint(topic == tieredTopic)),
				}, topic)
				return false
			}
		}
		return true
	}) {
		return
	}
	for i := range uint64(2) {
		running.Go(func() { b.writeTwins(ctx, i) })
		running.Go(func() { b.readCold(ctx, i == 0) })
	}
	running.Go(func() { b.manageAsCode(ctx, admin) })
	running.Go(func() {
		for random := rand.New(rand.NewPCG(b.seed, 21)); ctx.Err() == nil; b.pause(5 * time.Second) {
			x := b.nodes[random.IntN(len(b.nodes))]
			x.usedPercent.Store([]int64{0, 90, 90, 99}[random.IntN(4)])
			b.pause(time.Duration(random.IntN(2000)) * time.Millisecond)
			x.usedPercent.Store(0)
		}
	})
}

// manageAsCode is a tool whose files declare the tiering of tieredTopic at times, and at other times leave it out.
// If that ended the tiering, the readers would miss records.
func (b *simBackup) manageAsCode(ctx context.Context, admin *kadm.Client) {
	for n := 0; ctx.Err() == nil; n++ {
		bounded, cancel := contextFor(5 * time.Second)
		_, _ = admin.AlterTopicConfigs(bounded, []kadm.AlterConfig{ // faults may fail it
			{Name: config.RemoteDeleteOnDisable, Value: new("true")},
			{Name: config.RemoteStorageEnable, Value: new("true"), Op: []kadm.IncrementalOp{kadm.SetConfig, kadm.DeleteConfig}[n%2]},
		}, tieredTopic)
		cancel()
		b.pause(5 * time.Second)
	}
}

// writeTwins makes one transaction after the other, and aborts some, until ctx ends.
func (b *simBackup) writeTwins(ctx context.Context, producer uint64) {
	random := rand.New(rand.NewPCG(b.seed, 22+producer))
	for n := 0; ctx.Err() == nil; b.pause(100 * time.Millisecond) {
		client, err := kgo.NewClient(b.clientOptions(kgo.TransactionalID(fmt.Sprint("twins", producer)), kgo.TransactionTimeout(20*time.Second))...)
		if err != nil {
			b.t.Fatal(err)
		}
		for err == nil && ctx.Err() == nil {
			bounded, cancel := contextFor(15 * time.Second)
			commits := random.IntN(3) > 0
			err = client.BeginTransaction()
			for left := 1 + random.IntN(1+12*random.IntN(2)); err == nil && left > 0; left, n = left-1, n+1 {
				value := fmt.Appendf(nil, "%d/%d/%s", producer, n, strings.Repeat("x", random.IntN(400)))
				if !commits {
					value = []byte(poison)
				}
				at := time.Now().Add(-time.Duration(random.IntN(500)) * time.Millisecond)
				err = client.ProduceSync(bounded, &kgo.Record{Topic: tieredTopic, Value: value, Timestamp: at}, &kgo.Record{Topic: twinTopic, Value: value, Timestamp: at}).FirstErr()
				b.pause(time.Duration(random.IntN(300)) * time.Millisecond)
			}
			if err == nil {
				err = client.EndTransaction(bounded, kgo.TransactionEndTry(commits))
			}
			cancel()
		}
		client.Close()
	}
}

// readFromStart passes the records and markers of a topic to visit, until that returns false or ctx ends.
func (d *dataSimulation) readFromStart(ctx context.Context, topic string, isCommitted bool, visit func(*kgo.Record) bool) {
	level := kgo.ReadUncommitted()
	if isCommitted {
		level = kgo.ReadCommitted()
	}
	client, err := kgo.NewClient(d.clientOptions(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(0)}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(), kgo.FetchMaxPartitionBytes(3000), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil && strings.Contains(err.Error(), "OFFSET_OUT_OF_RANGE") {
			d.addFailure("a reader of %s gets %v", topic, err)
			return
		}
		// If a response has only aborted records, franz-go moves its offset and keeps its leader epoch. It then takes
		// the end of that epoch for a loss.
		if !isCommitted {
			d.checkDataLoss("reader of "+topic, fetches)
		}
		if slices.ContainsFunc(fetches.Records(), func(r *kgo.Record) bool { return !visit(r) }) {
			return
		}
	}
}

// readCold reads tieredTopic from its start again and again, until ctx ends.
func (b *simBackup) readCold(ctx context.Context, isCommitted bool) {
	for ; ctx.Err() == nil; b.pause(6 * time.Second) { // the cache forgets what is in memory
		bounded, cancel := context.WithTimeout(ctx, 5*time.Second)
		next := int64(0)
		b.readFromStart(bounded, tieredTopic, isCommitted, func(r *kgo.Record) bool {
			switch {
			case !isCommitted && r.Offset != next:
				b.addFailure("a reader of %s gets offset %d, want %d", tieredTopic, r.Offset, next)
			case isCommitted && string(r.Value) == poison:
				b.addFailure("a reader of %s gets the aborted record at offset %d", tieredTopic, r.Offset)
			default:
				next = r.Offset + 1
				return true
			}
			return false
		})
		cancel()
	}
}

// readAll returns the records and markers of a topic that has no open transaction and no writer.
func (d *dataSimulation) readAll(admin *kadm.Client, topic string, isCommitted bool) (all []*kgo.Record) {
	ctx, cancel := contextFor(2 * time.Minute)
	defer cancel()
	var end int64
	d.wait(time.Minute, "the transactions of "+topic+" end", func() bool {
		ends, _ := admin.ListEndOffsets(ctx, topic)
		stable, _ := admin.ListCommittedOffsets(ctx, topic)
		e, ok := ends.Lookup(topic, 0)
		s, _ := stable.Lookup(topic, 0)
		end = e.Offset
		return ok && e.Err == nil && s.Err == nil && s.Offset == end
	})
	if end > 0 {
		d.readFromStart(ctx, topic, isCommitted, func(r *kgo.Record) bool { all = append(all, r); return r.Offset+1 < end })
	}
	if ctx.Err() != nil {
		d.addFailure("%s cannot be read to its end at %d: %d records have come%s", topic, end, len(all), d.describeReplicas(d.newest().Topic(topic), 0))
	}
	return all
}

// checkTwins compares the two topics, if the cluster has them.
func (d *dataSimulation) checkTwins() {
	if d.newest().Topic(tieredTopic) == nil || d.newest().Topic(twinTopic) == nil {
		return
	}
	client, err := kgo.NewClient(d.clientOptions()...)
	if err != nil {
		d.t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	committed := func(topic string) (values []string) {
		for _, r := range d.readAll(admin, topic, true) {
			if !r.Attrs.IsControl() {
				values = append(values, string(r.Value))
			}
		}
		slices.SortStableFunc(values, func(a, b string) int { return int(a[0]) - int(b[0]) }) // by producer
		return values
	}
	if got, want := committed(tieredTopic), committed(twinTopic); !slices.Equal(got, want) {
		d.addFailure("%s has %d committed records, which are not the %d of its twin", tieredTopic, len(got), len(want))
	}
	all := d.readAll(admin, tieredTopic, false)
	ctx, cancel := contextFor(2 * time.Minute)
	defer cancel()
	for i := 0; i < len(all) && !d.hasFailed(); i += 1 + len(all)/8 {
		at := all[i].Timestamp
		want := all[slices.IndexFunc(all, func(r *kgo.Record) bool { return !r.Timestamp.Before(at) })].Offset
		listed, err := admin.ListOffsetsAfterMilli(ctx, at.UnixMilli(), tieredTopic)
		if got, _ := listed.Lookup(tieredTopic, 0); err != nil || got.Err != nil || got.Offset != want {
			d.addFailure("the time of offset %d of %s is found at %+v (error %v), want %d", all[i].Offset, tieredTopic, got, err, want)
		}
	}
}

// checkTiering checks the twins, and that all replicas give up their files once the faults have ended.
func (b *simBackup) checkTiering() {
	t := b.newest().Topic(tieredTopic)
	if t == nil {
		return
	}
	b.awaitNoProblem(3*time.Minute, "the files of "+tieredTopic+" go", func() string {
		for _, x := range b.nodes {
			if r := x.replica(t, 0); r != nil && r.Log().Size() > 0 {
				return b.describeReplicas(t, 0)
			}
		}
		return ""
	})
	b.checkTwins()
}
