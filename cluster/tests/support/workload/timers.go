package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	remindersTopic = "reminders"
	// ScheduleTopic has timers for another topic of the workload.
	ScheduleTopic    = config.SchedulePrefix + remindersTopic
	timersPartitions = 2
	// clockSlack is how far the time of a leader may be from that of the clients.
	clockSlack = 2 * time.Second
)

func hasTimers(topic string) bool { return topic == ScheduleTopic || topic == remindersTopic }

// timers has all records that were sent to the schedule topic.
type timers struct {
	isCreated atomic.Bool

	mu  sync.Mutex // guards all timers too
	all []*timer   // by their values
}

// certainty is what a writer knows of an event.
type certainty int

const (
	never certainty = iota
	maybe
	surely
)

type timer struct {
	id        string // also its key
	partition int32
	dueFrom   time.Time // its delay counts from its append, so it may be due later
	committed certainty
	// canceled is surely only if that was acknowledged before the due time.
	canceled certainty
}

func newTimerWriters(w *Workload) []*writer {
	return []*writer{
		{Workload: w, name: "timers", meanPauseMs: 200, step: (*writer).writeTimers},
		{Workload: w, name: "committed timers", meanPauseMs: 400, isTransactional: true, step: (*writer).writeTimers},
	}
}

// createSchedule fails while the cluster's level is too low.
func (w *Workload) createSchedule(ctx context.Context) error {
	retention := "500"
	if w.options.IsMirrored {
		retention = "-1" // a copy that misses records of a schedule topic stops
	}
	for _, t := range []struct {
		name     string
		settings map[string]*string
	}{
		{remindersTopic, nil},
		{ScheduleTopic, map[string]*string{config.ScheduleTarget: new(remindersTopic), "retention.ms": &retention}},
	} {
		if _, err := w.admin.CreateTopic(ctx, timersPartitions, 3, t.settings, t.name); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	w.timers.isCreated.Store(true)
	return nil
}

// timerChange is a record for the schedule topic.
type timerChange struct {
	record   *kgo.Record
	added    *timer
	replaced *timer // or nil
}

// drawTimerChange returns a new timer, or the replacement or cancellation of a recent one.
func (x *writer) drawTimerChange() (c timerChange) {
	ts := &x.timers
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delay := milliseconds(x.random, 0, 8000)
	c.added = &timer{id: strconv.Itoa(len(ts.all)), partition: x.random.Int32N(timersPartitions), dueFrom: time.Now().Add(delay), committed: maybe}
	// Only an acknowledged timer is sure to precede this record in the log.
	if recent := ts.all[max(len(ts.all)-10, 0):]; len(recent) > 0 && x.random.IntN(2) == 0 {
		if old := pick(x.random, recent); old.committed == surely && old.canceled == never {
			c.replaced, old.canceled = old, maybe
			c.added.id, c.added.partition = old.id, old.partition
		}
	}
	c.record = &kgo.Record{Topic: ScheduleTopic, Partition: c.added.partition, Key: []byte(c.added.id), Value: fmt.Append(nil, len(ts.all))}
	header := kgo.RecordHeader{Key: schedule.HeaderAfter, Value: fmt.Append(nil, delay.Milliseconds())}
	if c.replaced != nil && x.random.IntN(3) > 0 {
		header, c.added.committed = kgo.RecordHeader{Key: schedule.HeaderCancel, Value: []byte("true")}, never
	}
	c.record.Headers = []kgo.RecordHeader{header, {Key: schedule.HeaderID, Value: c.record.Key}}
	ts.all = append(ts.all, c.added)
	return c
}

// settle notes what is known of a change that was appended before a time.
func (ts *timers) settle(c timerChange, committed certainty, appendedBy time.Time) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if c.added.committed != never { // a cancellation is no timer
		c.added.committed = committed
	}
	if c.replaced != nil && committed == surely && appendedBy.Add(clockSlack).Before(c.replaced.dueFrom) {
		c.replaced.canceled = surely
	}
}

// writeTimers writes a few changes. A transaction stays open for a while, so that timers become due meanwhile.
func (x *writer) writeTimers(ctx context.Context) error {
	if !x.timers.isCreated.Load() {
		if x.createSchedule(ctx) != nil {
			backoff.Sleep(ctx, time.Second)
		}
		return nil
	}
	if x.isTransactional {
		if err := x.producer.BeginTransaction(); err != nil {
			return err
		}
	}
	var changes []timerChange
	var records []*kgo.Record
	for range 1 + x.random.IntN(3) {
		c := x.drawTimerChange()
		changes, records = append(changes, c), append(records, c.record)
	}
	err := x.producer.ProduceSync(ctx, records...).FirstErr()
	appendedBy := time.Now()
	committed := surely
	switch {
	case !x.isTransactional:
	case err != nil || !backoff.Sleep(ctx, milliseconds(x.random, 0, 2500)):
		committed, err = never, errors.Join(err, ctx.Err())
	case x.random.IntN(3) == 0:
		committed, err = never, x.producer.EndTransaction(ctx, kgo.TryAbort)
	default:
		err = x.producer.EndTransaction(ctx, kgo.TryCommit)
	}
	if err != nil {
		committed = min(committed, maybe)
	}
	for _, c := range changes {
		x.timers.settle(c, committed, appendedBy)
	}
	return err
}

// timerOf returns a copy of the timer of a delivered record.
func (w *Workload) timerOf(r *kgo.Record) (number int, _ timer, ok bool) {
	w.timers.mu.Lock()
	defer w.timers.mu.Unlock()
	number, err := strconv.Atoi(string(r.Value))
	if err != nil || number >= len(w.timers.all) || w.timers.all[number].id != string(r.Key) || w.timers.all[number].partition != r.Partition {
		w.report(ruleWritten, remindersTopic, "partition %d has the key %q and the value %q", r.Partition, r.Key, r.Value)
		return 0, timer{}, false
	}
	return number, *w.timers.all[number], true
}

// watchDeliveries checks by the clients' clock that no timer is early.
func (w *Workload) watchDeliveries(ctx context.Context) {
	for !w.timers.isCreated.Load() {
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}
	consumer, err := w.newClient(kgo.ConsumeTopics(remindersTopic))
	if err != nil {
		w.report(ruleRecovers, remindersTopic, "could not create a client: %v", err)
		return
	}
	defer consumer.Close()
	for backoff.Sleep(ctx, 100*time.Millisecond) {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if number, t, ok := w.timerOf(r); ok && time.Until(t.dueFrom) > clockSlack {
				w.report(ruleTimerEarly, remindersTopic, "timer %d is there %s before its time", number, time.Until(t.dueFrom))
			}
		})
	}
}

// checkScheduleIsEmpty returns an error while a timer is pending or unconfirmed, or retention may not delete all of the log.
// It need not have done so, since a wrong clock may have stamped a marker.
func (w *Workload) checkScheduleIsEmpty(ctx context.Context) error {
	topics, err := w.admin.ListTopics(ctx, ScheduleTopic)
	if err != nil {
		return err
	}
	status, err := operate.NewClient(w.client).Schedule(ctx, topics[ScheduleTopic])
	ends, endsErr := w.admin.ListEndOffsets(ctx, ScheduleTopic)
	if err := errors.Join(err, endsErr, ends.Error()); err != nil {
		return err
	}
	if status == nil || len(status.Missing) > 0 || status.Pending > 0 {
		return fmt.Errorf("its status is %+v", status)
	}
	for number, end := range ends[ScheduleTopic] {
		if p := status.Partitions[number]; p.Unconfirmed > 0 || int64(p.HeldFrom) < end.Offset {
			return fmt.Errorf("partition %d ends at %d, and has the status %+v", number, end.Offset, p)
		}
	}
	return nil
}

// finishTimers is called when the writers have stopped, and their transactions have ended.
func (w *Workload) finishTimers() {
	if !w.timers.isCreated.Load() {
		return
	}
	var delivered []*kgo.Record
	if err := retry(time.Minute, func(ctx context.Context) error {
		bounded, cancel := context.WithTimeout(ctx, 2*requestTimeout)
		defer cancel()
		if err := w.checkScheduleIsEmpty(bounded); err != nil {
			return err
		}
		delivered = nil
		return w.readTopic(ctx, remindersTopic, timersPartitions, func(r *kgo.Record) { delivered = append(delivered, r) })
	}); err != nil {
		w.report(ruleRecovers, ScheduleTopic, "%v", err)
		return
	}
	offsets := map[int]int64{}
	for _, r := range delivered {
		number, t, ok := w.timerOf(r)
		switch earlier, isRepeated := offsets[number]; {
		case !ok:
			continue
		case isRepeated:
			w.report(ruleTimerOnce, remindersTopic, "timer %d is at the offsets %d and %d of partition %d", number, earlier, r.Offset, r.Partition)
		case t.committed == never || t.canceled == surely:
			w.report(ruleCancelWins, remindersTopic, "timer %d is at offset %d: %+v", number, r.Offset, t)
		}
		offsets[number] = r.Offset
		w.count("timers delivered")
	}
	for number, t := range w.timers.all {
		if _, isDelivered := offsets[number]; !isDelivered && t.committed == surely && t.canceled == never {
			w.report(ruleTimerLost, remindersTopic, "timer %d is missing: %+v", number, *t)
		}
		if t.canceled == surely {
			w.count("timers canceled")
		}
	}
}
