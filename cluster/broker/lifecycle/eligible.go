package lifecycle

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// electEligible gives leaders to the partitions that have a live eligible replica, until ctx ends.
// It compares the logs first: see [control.ElectEligible].
func (l *Supervisor) electEligible(ctx context.Context) {
	var settledIndex wire.Index // no partition waited at this index
	awaitedSince := map[wire.BrokerID]time.Time{}
	for {
		if m := l.opts.Quorum.Image(); m.Index() != settledIndex && !l.compareAndElect(ctx, m, awaitedSince) {
			settledIndex = m.Index()
			clear(awaitedSince)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wakeElections:
		case <-time.After(repairInterval):
		}
	}
}

// compareAndElect is one round of electEligible. It reports whether any partition waited in m. The
// map awaitedSince has the time from which each broker has held up elections.
func (l *Supervisor) compareAndElect(ctx context.Context, m *metadata.Image, awaitedSince map[wire.BrokerID]time.Time) bool {
	questions := control.FindEligible(m)
	if len(questions) == 0 {
		return false
	}
	survey := control.SurveyResults{}
	// Fenced brokers are probably dead, and most partitions can do without them.
	for _, fenced := range []bool{false, true} {
		requests := byBroker(questions)
		maps.DeleteFunc(requests, func(id wire.BrokerID, _ []wire.TopicIDPartition) bool { return m.Broker(id).Fenced != fenced })
		for _, r := range l.askBrokers(ctx, m, requests) {
			if l.isWorthWaiting(m, r, awaitedSince) {
				r.addTo(survey)
			} else {
				r.giveUp(survey)
			}
		}
		elected := l.commitElections(ctx, m, survey)
		questions = slices.DeleteFunc(questions, func(q control.Question) bool { return elected[q.Partition] })
		if len(questions) == 0 {
			break
		}
	}
	return true
}

// isWorthWaiting reports whether elections count on a broker: it is live and has reported, or that
// may be so soon.
func (l *Supervisor) isWorthWaiting(m *metadata.Image, r replicaReport, awaitedSince map[wire.BrokerID]time.Time) bool {
	id := r.broker.Broker
	switch {
	case r.err == nil && r.broker.Live():
		delete(awaitedSince, id)
		return true
	case r.isAbsent, r.err != nil && control.IsUnreached(m, r.broker):
		return false
	case awaitedSince[id].IsZero():
		awaitedSince[id] = l.opts.Now()
	}
	// A node that never ends its start must not keep the others from serving.
	return l.opts.Now().Sub(awaitedSince[id]) < maxSurveySilence
}

// commitElections commits the elections that a survey allows, and returns their partitions.
func (l *Supervisor) commitElections(ctx context.Context, surveyed *metadata.Image, s control.SurveyResults) map[wire.TopicIDPartition]bool {
	var records []metadata.Record
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records = control.ElectEligible(m, surveyed, s)
		return records
	})
	if err != nil {
		if ctx.Err() == nil {
			l.opts.Log.Warn("could not elect eligible replicas", "error", err)
		}
		return nil
	}
	elected := map[wire.TopicIDPartition]bool{}
	behind := map[wire.BrokerID]int{}
	for _, r := range records {
		c := r.(*metadata.PartitionChange)
		elected[wire.TopicIDPartition{Topic: c.Topic, Partition: c.Partition}] = true
		for _, id := range surveyed.TopicByID(c.Topic).Partitions[c.Partition].ELR {
			if slices.Contains(c.LastKnownELR, id) {
				behind[id]++
			}
		}
	}
	for id, count := range behind {
		l.opts.Log.Warn("eligible replicas of a broker lack records that others have, and were not elected; it may have returned from a stale snapshot of its disk", "broker", id, "partitions", count)
	}
	return elected
}
