//go:build synctests

package simnodes

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// undeleter writes to a topic with one partition, deletes it at once, and undeletes it, again and again. Unless the cluster
// says that records are lost, the topic then has all that were acknowledged, and none of an aborted transaction. Likewise,
// a group has its last offset.
type undeleter struct {
	*simBackup
	random   *rand.Rand
	admin    *kgo.Client
	producer *kgo.Client // lives longer than a topic, unless a record has failed

	topic     string
	acked     map[int64]string // by offset
	committed int64            // the group's offset; -1: not known
	sent      int
}

func (b *simBackup) count(what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.counts[what]++
}

func (b *simBackup) newClient(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(b.clientOptions(append(more, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)...)
	if err != nil {
		b.t.Fatal(err)
	}
	return client
}

// repeat calls try until it returns true, and reports whether it has before ctx ended.
func (b *simBackup) repeat(ctx context.Context, try func(context.Context) bool) bool {
	for ; ctx.Err() == nil; b.pause(200 * time.Millisecond) {
		bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
		isDone := try(bounded)
		if cancel(); isDone {
			return true
		}
	}
	return false
}

// newestTopic returns a topic in the newest metadata of any node, or nil.
func (b *simBackup) newestTopic(name string) (_ *metadata.Topic, isKnown bool) {
	if m := b.newest(); m != nil && b.controller() != nil {
		return m.Topic(name), true
	}
	return nil, false
}

func (b *simBackup) undeleteTopics(ctx context.Context) {
	u := &undeleter{simBackup: b, random: rand.New(rand.NewPCG(b.seed, 16)), admin: b.newClient(), producer: b.newClient()}
	defer func() { u.admin.Close(); u.producer.Close() }()
	for number := 0; ctx.Err() == nil; number++ {
		u.topic, u.acked, u.committed = fmt.Sprint("undeleted-", number), map[int64]string{}, -1
		u.create(ctx, u.topic, map[string]*string{"min.insync.replicas": new("2")})
		for u.cycle(ctx) {
		}
	}
}

// create makes a topic with one partition.
func (u *undeleter) create(ctx context.Context, name string, settings map[string]*string) {
	u.repeat(ctx, func(ctx context.Context) bool {
		_, _ = kadm.NewClient(u.admin).CreateTopic(ctx, 1, 3, settings, name) // the metadata shows the result
		t, _ := u.newestTopic(name)
		return t != nil
	})
}

// awaitTopic returns the id of the topic when all running nodes know it. A node without the topic may
// still lead the deleted one, and leaves it out when it lists the offsets of a group.
func (u *undeleter) awaitTopic(ctx context.Context) (id wire.TopicID, ok bool) {
	ok = u.repeat(ctx, func(context.Context) bool {
		t, _ := u.newestTopic(u.topic)
		if t != nil {
			id = t.ID
		}
		return t != nil && !slices.ContainsFunc(u.nodes, func(x *simNode) bool { m := x.image(); return x.ready() && m != nil && m.TopicByID(id) == nil })
	})
	return id, ok
}

// cycle reports whether the topic has come back.
func (u *undeleter) cycle(ctx context.Context) bool {
	id, ok := u.awaitTopic(ctx)
	if !ok {
		return false
	}
	u.write(ctx)
	r, ok := u.deleteAndUndelete(ctx, id)
	u.producer.PurgeTopicsFromClient(u.topic) // its sequence begins at 0 again
	return ok && u.check(ctx, r)
}

// deleteAndUndelete reports whether the topic with an id has come back.
func (u *undeleter) deleteAndUndelete(ctx context.Context, id wire.TopicID) (r backupstatus.TopicRestore, ok bool) {
	deletedAt := time.Now()
	if !u.deleteTopic(ctx, u.admin, u.topic, id) {
		return r, false
	}
	u.admin.PurgeTopicsFromClient(u.topic)
	u.pause(time.Duration(u.random.IntN(2)*u.random.IntN(4000)) * time.Millisecond)
	cluster := operate.NewClient(u.admin)
	r, ok = u.bringBack(ctx, cluster, u.topic, func(ctx context.Context) (backupstatus.TopicRestore, error) {
		return backups.UndeleteTopic(ctx, cluster, u.topic, backupstatus.TopicOptions{DeletedID: id.String()})
	})
	// A request that the last cycle gave up may still have waited at the controller, for the earlier topic.
	if !ok || trueTime(r.BeganAt).Before(deletedAt) {
		return r, false
	}
	_, ok = u.awaitTopic(ctx)
	return r, ok
}

func (u *undeleter) write(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	send := func(client *kgo.Client, value string) (int64, bool) {
		stop := context.AfterFunc(ctx, client.Close) // an idempotent producer outlives its context
		defer stop()
		r, err := client.ProduceSync(ctx, &kgo.Record{Topic: u.topic, Value: []byte(value)}).First()
		return r.Offset, err == nil
	}
	for range 1 + u.random.IntN(4) {
		u.sent++
		offset, ok := send(u.producer, strconv.Itoa(u.sent))
		if !ok || ctx.Err() != nil {
			u.producer.Close()
			u.producer = u.newClient()
			return
		}
		if old, has := u.acked[offset]; has {
			u.addFailure("%s has acknowledged %s and %d at offset %d", u.topic, old, u.sent, offset)
		}
		u.acked[offset] = strconv.Itoa(u.sent)
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: u.topic, At: offset, LeaderEpoch: -1})
		if u.committed = offset; kadm.NewClient(u.admin).CommitAllOffsets(ctx, u.topic, offsets) != nil {
			u.committed = -1
			return
		}
	}
	if u.random.IntN(2) == 0 {
		return
	}
	// The transaction is left open, or ends just before the deletion, so that its marker may be missing.
	client, end := u.newClient(kgo.TransactionalID(u.topic)), u.random.IntN(3)
	defer client.Close()
	value := []string{"committed", poison, poison}[end]
	if client.BeginTransaction() != nil {
		return
	}
	if offset, ok := send(client, value); ok && end < 2 && client.EndTransaction(ctx, end == 0) == nil && end == 0 {
		u.acked[offset] = value
	}
}

// deleteTopic deletes the topic with an id. No request that comes late deletes another one.
func (b *simBackup) deleteTopic(ctx context.Context, client *kgo.Client, name string, id wire.TopicID) bool {
	return b.repeat(ctx, func(ctx context.Context) bool {
		request := kmsg.NewPtrDeleteTopicsRequest()
		request.TimeoutMillis, request.Topics = 5000, []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
		_, _ = request.RequestWith(ctx, client) // the metadata shows the result
		t, isKnown := b.newestTopic(name)
		return isKnown && (t == nil || t.ID != id)
	})
}

// bringBack has begin restore a topic, and returns when that is done.
func (b *simBackup) bringBack(ctx context.Context, cluster *operate.Client, name string, begin func(context.Context) (backupstatus.TopicRestore, error)) (r backupstatus.TopicRestore, isDone bool) {
	b.repeat(ctx, func(ctx context.Context) bool {
		_, all, err := backups.Topics(ctx, cluster, name)
		t, _ := b.newestTopic(name)
		switch i := slices.IndexFunc(all, func(r backupstatus.TopicRestore) bool { return t != nil && r.ID == t.ID.String() }); {
		case i >= 0:
			r, isDone = all[i], all[i].State == backupstatus.Done
			return isDone
		case err != nil || slices.ContainsFunc(all, func(r backupstatus.TopicRestore) bool { return r.State == backupstatus.Running }):
			return false
		}
		_, err = begin(ctx)
		text := fmt.Sprint(err)
		return strings.Contains(text, "no such") || strings.Contains(text, "has no topic") || strings.Contains(text, "is inconsistent")
	})
	if !isDone {
		b.count("not brought back")
	}
	return r, isDone
}

// readTopic visits the committed records of a restored topic, as its leaders have them. It may visit them more than once.
func (b *simBackup) readTopic(ctx context.Context, r backupstatus.TopicRestore, visit func(*batch.Record)) bool {
	return b.repeat(ctx, func(context.Context) bool {
		t, _ := b.newestTopic(r.Topic)
		for i := 0; t != nil && i < len(t.Partitions); i++ {
			k := slices.IndexFunc(b.nodes, func(x *simNode) bool {
				n := x.currentProcess()
				return n != nil && x.ready() && n.Dir().Broker == t.Partitions[i].Leader && x.replica(t, i) != nil
			})
			if k < 0 {
				return false
			}
			log := b.nodes[k].replica(t, i).Log()
			if log.LastStableOffset(log.End()) != log.End() {
				b.addFailure("the restored %s-%d has an open transaction", r.Topic, i)
			}
			if eachCommitted(log, visit) != nil {
				return false
			}
		}
		return t != nil
	})
}

func (u *undeleter) check(ctx context.Context, r backupstatus.TopicRestore) bool {
	got := map[int64]string{}
	if !u.readTopic(ctx, r, func(x *batch.Record) { got[int64(x.Offset)] = string(x.Value) }) {
		return false
	}
	u.count(map[bool]string{false: "undeleted", true: "undeleted in part"}[r.IsIncomplete])
	isAborted := func(offset int64) bool {
		return slices.ContainsFunc(r.Aborted, func(t backupstatus.Transaction) bool { return t.FirstOffset == offset })
	}
	for offset, value := range u.acked {
		switch _, has := got[offset]; {
		case !has && (r.IsIncomplete || !r.Point.IsExact && isAborted(offset)):
			delete(u.acked, offset)
		case got[offset] != value:
			u.addFailure("the undeleted %s has %q at offset %d, where %q was acknowledged: %+v", u.topic, got[offset], offset, value, r)
		}
	}
	if slices.Contains(slices.Collect(maps.Values(got)), poison) {
		u.addFailure("the undeleted %s has an aborted record: %v", u.topic, got)
	}
	if r.IsIncomplete || r.HasOldPositions {
		u.committed = -1
	}
	return u.committed < 0 || u.repeat(ctx, func(ctx context.Context) bool {
		offsets, err := kadm.NewClient(u.admin).FetchOffsets(ctx, u.topic)
		if _, isUnnamed := offsets[""]; isUnnamed { // the client has asked a broker that does not know the topic's id yet
			return false
		}
		o, _ := offsets.Lookup(u.topic, 0)
		if err == nil && o.Err == nil && (o.Topic == "" || o.At != u.committed) {
			u.addFailure("the group of the undeleted %s has the offsets %+v, want %d: %+v", u.topic, offsets, u.committed, r)
		}
		return err == nil
	})
}

// copyFromPoints marks points, and copies stepsTopic from them. Each copy has the steps of its point's time.
func (b *simBackup) copyFromPoints(ctx context.Context) {
	client, random := b.newClient(), rand.New(rand.NewPCG(b.seed, 17))
	defer client.Close()
	cluster := operate.NewClient(client)
	for number := 0; ctx.Err() == nil; number++ {
		name := fmt.Sprint("copy-", number)
		b.pause(time.Duration(random.IntN(5000)) * time.Millisecond)
		b.mark(ctx, cluster, name)
		b.pause(time.Duration(random.IntN(5000)) * time.Millisecond)
		r, ok := b.bringBack(ctx, cluster, name, func(ctx context.Context) (backupstatus.TopicRestore, error) {
			return backups.RestoreTopic(ctx, cluster, stepsTopic, backupstatus.TopicOptions{As: name, Point: name})
		})
		steps := keyValues{}
		if ok && b.readTopic(ctx, r, func(x *batch.Record) { steps.apply(x.Key, x.Value) }) {
			b.count("copied")
			if problem := b.checkSteps(steps, trueTime(r.Point.Time)); problem != "" {
				b.addFailure("the copy from point %d: %s", r.Point.Number, problem)
			}
			id, _ := wire.ParseUUID(r.ID) // the client has made it
			b.deleteTopic(ctx, client, name, id)
		}
		b.unmark(ctx, cluster, name)
	}
}

func (b *simBackup) mark(ctx context.Context, cluster *operate.Client, name string) {
	b.repeat(ctx, func(ctx context.Context) bool {
		_, err := backups.MarkPoint(ctx, cluster, name)
		return err == nil || strings.Contains(err.Error(), "exists")
	})
}

func (b *simBackup) unmark(ctx context.Context, cluster *operate.Client, name string) {
	b.repeat(ctx, func(ctx context.Context) bool {
		err := backups.UnmarkPoint(ctx, cluster, name)
		return err == nil || strings.Contains(err.Error(), "there is no mark")
	})
}

// restoreProblem returns why the restores of topics have not ended, or "". b may be nil.
func (b *simBackup) restoreProblem() string {
	if b == nil || b.newest() == nil || control.ReservedIDs(b.newest()) == nil {
		return ""
	}
	return fmt.Sprint("topics are being restored: ", control.ReservedIDs(b.newest()))
}
