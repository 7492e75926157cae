package schedules

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/replication/schedule"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// This file carries out the actions of a leader's sender.

// commitTimeout is how long a step or a delivery may take to be committed, before it is tried again.
const commitTimeout = 5 * time.Second

// atOnce is the time of a round that follows the last one without a wait.
const atOnce wire.Timestamp = 0

var errNoTime = errors.New("the nodes have not agreed on the time since this one started; compare their clocks")

// lead takes the next action, and returns when the one after it is due.
func (w *worker) lead(p *replica.Partition, topic *Topic) (wakeAt wire.Timestamp, _ error) {
	if p.Settings().Mirror != "" { // only its mirror writes to the log
		return schedule.Never, nil
	}
	now, isTrusted := w.s.now()
	c := schedule.Conditions{Applied: w.mu.applied.Next, Now: now}
	var obstacle error
	switch {
	case topic.isPaused:
	case topic.obstacle != nil:
		obstacle = topic.obstacle
	case !isTrusted:
		obstacle = errNoTime
	default:
		c.Target, c.MaxBytes = topic.target.ID, topic.TargetSettings.MaxMessageBytes
	}
	w.mu.Lock()
	action, err := w.mu.sender.Next(c)
	w.mu.Unlock()
	switch {
	case err != nil:
		return 0, err
	case action.NeedsProducer:
		return atOnce, w.takeProducerID()
	case action.Step != nil:
		return atOnce, w.appendStep(p, action.Step)
	case action.NeedsDelivery:
		return atOnce, w.send(topic, c)
	case action.AwaitsCommit && lacksReplicas(p):
		return 0, errors.New("the schedule topic has too few replicas in sync; bring its brokers back")
	case obstacle != nil && w.hasRecords():
		return 0, obstacle
	}
	return action.WakeAt, nil
}

func lacksReplicas(p *replica.Partition) bool {
	status, _ := p.LeaderStatus()
	return status.InSync < status.MinInSync
}

func (w *worker) takeProducerID() error {
	ctx, cancel := context.WithTimeout(w.s.ctx, commitTimeout)
	defer cancel()
	id, err := w.s.opts.NewProducerID(ctx)
	if err != nil {
		return fmt.Errorf("the controller gives no producer id (%w); bring the voters back", err)
	}
	w.mu.sender.SetProducer(id)
	return nil
}

func (w *worker) appendStep(p *replica.Partition, step *schedule.Step) error {
	h, err := step.Batch()
	if err != nil {
		return err
	}
	outcome := appendAndWait(w.s.ctx, p, w.mu.epoch, storage.Append{Batches: h, Origin: storage.FromCoordinator})
	if outcome.Code != wire.ErrNone {
		w.mu.sender.Appended(p.Log().End()) // the step may be committed later
		return fmt.Errorf("the schedule topic takes no records (%s); see its replicas and their disks", outcome.Code)
	}
	w.mu.sender.Appended(outcome.Appended.Last + 1)
	return nil
}

// appendAndWait appends with acks=all.
func appendAndWait(ctx context.Context, p *replica.Partition, epoch wire.LeaderEpoch, a storage.Append) replica.Outcome {
	done := make(chan replica.Outcome, 1)
	wait := replica.NewProduceWait(1, func(outcomes []replica.Outcome) { done <- outcomes[0] })
	p.AppendInEpoch(epoch, wait, 0, replica.AcksAll, a)
	const writeHere = false // other partitions append in the same slot, and share the write
	wait.Start(commitTimeout, writeHere)
	select {
	case outcome := <-done:
		return outcome
	case <-ctx.Done():
		return replica.Outcome{Code: wire.ErrRequestTimedOut}
	}
}

// send has the leader of the target append the outbox.
func (w *worker) send(topic *Topic, c schedule.Conditions) error {
	select {
	case w.sendSlots <- struct{}{}:
		defer func() { <-w.sendSlots }()
	case <-w.s.ctx.Done():
		return w.s.ctx.Err()
	}
	w.mu.Lock()
	delivery, err := w.mu.sender.Delivery(new(batch.Builder), c)
	w.mu.Unlock()
	if err != nil {
		return err
	}
	to := wire.TopicIDPartition{Topic: c.Target, Partition: w.id.Partition}
	v, err := w.s.deliver(to, delivery)
	if err != nil {
		return fmt.Errorf("the target %s is not available (%w); bring its brokers back", topic.TargetName, err)
	}
	if v.Code != wire.ErrNone {
		return fmt.Errorf("the target %s takes no records (%s); see its replicas and their disks", topic.TargetName, v.Code)
	}
	now, _ := w.s.now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.sender.Sent(v.Last, now)
	return nil
}
