package lifecycle

import (
	"context"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// replaceInterval is the time between two searches for lost replicas.
	replaceInterval = time.Second
	// maxRebuiltPartitions is how many partitions are copied at a time to replace lost replicas.
	maxRebuiltPartitions = 50
	// roomInterval is the time after which disks that had no room are looked at again.
	roomInterval = 5 * time.Second
)

// rebuildState is what [Supervisor.rebuild] keeps from one search to the next.
type rebuildState struct {
	index                wire.Index                  // of the metadata at the last search
	lost, away           []wire.BrokerID             // at that search; see [control.Rebuild]
	retryAt              time.Time                   // when to search again; zero: only after a change
	loggedAt             time.Time                   // when a lack of room was last logged
	unregisteredAbsences map[wire.BrokerID]time.Time // when unregistered brokers that still have replicas became absent
}

// rebuild re-creates replicas that were lost with their brokers, and adds those that internal topics
// still lack, until ctx ends.
func (l *Supervisor) rebuild(ctx context.Context) {
	var h rebuildState
	worker := l.opts.Duties.Start(ctx, background.Rebuilding, "")
	tick := time.NewTicker(replaceInterval)
	defer tick.Stop()
	for {
		worker.Expect(replaceInterval)
		err := l.replaceReplicas(ctx, &h, l.opts.Now())
		worker.Report("", err)
		if err != nil && ctx.Err() == nil {
			l.opts.Log.Warn("could not add or re-create replicas", "error", err)
		}
		err = l.removePredecessor(ctx)
		worker.Report("the removal of a replaced broker", err)
		if err != nil && ctx.Err() == nil {
			l.opts.Log.Warn("could not remove a broker whose successor has taken over", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// replaceReplicas is one search of rebuild.
func (l *Supervisor) replaceReplicas(ctx context.Context, h *rebuildState, now time.Time) error {
	m := l.opts.Quorum.Image()
	s := &l.settings.In(l.opts.Settings, m).Controller
	l.noteUnregistered(m, h, now)
	r := control.Rebuild{Lost: l.absentFor(m, h, now, s.ReplicaRebuildAfter), Away: l.absentFor(m, h, now, s.SecondReplicaAfter), Limit: maxRebuiltPartitions}
	if m.Index() == h.index && slices.Equal(r.Lost, h.lost) && slices.Equal(r.Away, h.away) && (h.retryAt.IsZero() || now.Before(h.retryAt)) {
		return nil
	}
	h.retryAt = time.Time{}
	if n := len(control.AddMissingReplicas(m)); n > 0 {
		if err := l.opts.Controller.Change(ctx, control.AddMissingReplicas); err != nil {
			return err
		}
		l.opts.Log.Info("added replicas to internal topics that had too few", "changes", n)
	}
	if len(r.Plan(m)) > 0 {
		if l.opts.Load != nil {
			r.Room = control.NewRoom(m, l.surveyLoads(ctx, m, surveyTimeout), s.Balancer.DiskPercent)
		}
		var records []metadata.Record
		err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
			isBack := func(id wire.BrokerID) bool { return m.Broker(id) != nil && !m.Broker(id).Fenced } // since the survey began
			r.Lost, r.Away = slices.DeleteFunc(r.Lost, isBack), slices.DeleteFunc(r.Away, isBack)
			records = r.Plan(m)
			return records
		})
		if err != nil {
			return err
		}
		if len(records) > 0 {
			l.opts.Log.Info("re-creating the replicas of lost brokers", "changes", len(records), "lost", r.Lost, "away", r.Away, "successors", control.Takeovers(m))
		}
		if r.Room != nil && len(r.Room.Refused) > 0 {
			h.retryAt = now.Add(roomInterval)
			if len(records) == 0 && now.Sub(h.loggedAt) > time.Minute {
				h.loggedAt = now
				l.opts.Log.Warn("lost replicas are not re-created: the disks of these brokers would be fuller than cluster.balance.disk.percent, or they or the leaders do not report sizes",
					"brokers", r.Room.Refused, "percent", s.Balancer.DiskPercent)
			}
		}
	}
	h.index, h.lost, h.away = m.Index(), r.Lost, r.Away
	return nil
}

// noteUnregistered updates h.unregisteredAbsences.
func (l *Supervisor) noteUnregistered(m *metadata.Image, h *rebuildState, now time.Time) {
	if m.Index() == h.index { // only a change of the metadata unregisters a broker
		return
	}
	absent := map[wire.BrokerID]time.Time{}
	for _, id := range control.UnregisteredReplicaHolders(m) {
		since, known := h.unregisteredAbsences[id]
		if !known {
			since = l.opts.Absences.absentSince(now, id, -1)
		}
		absent[id] = since
	}
	h.unregisteredAbsences = absent
}

// absentFor returns the ids of the brokers that have been absent for the timeout, ascending; none if the
// timeout is 0.
func (l *Supervisor) absentFor(m *metadata.Image, h *rebuildState, now time.Time, timeout time.Duration) []wire.BrokerID {
	if timeout == 0 {
		return nil
	}
	var out []wire.BrokerID
	l.mu.Lock()
	if l.sessions != nil {
		out = l.sessions.deadFor(now, m, timeout)
	}
	l.mu.Unlock()
	for id, since := range h.unregisteredAbsences {
		if now.Sub(since) >= timeout {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// removePredecessor removes a broker whose successor has its replicas and its vote, if there is one.
func (l *Supervisor) removePredecessor(ctx context.Context) error {
	if len(control.Takeovers(l.opts.Quorum.Image())) == 0 {
		return nil
	}
	status, err := l.opts.Quorum.Status()
	if err != nil {
		return err
	}
	var voters []wire.UUID
	for _, member := range status.Members {
		if member.Votes {
			voters = append(voters, member.ID)
		}
	}
	var records []metadata.Record
	var id wire.BrokerID
	err = l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records, id = control.RemovePredecessor(m, voters)
		return records
	})
	if err == nil && len(records) > 0 {
		l.opts.Log.Info("the successor of a broker has taken over all its replicas; the broker may still join again", "broker", id)
	}
	return err
}

// endSuccession is called for each heartbeat of a broker that does not shut down. Such a broker needs no
// successor.
func (l *Supervisor) endSuccession(ctx context.Context, m *metadata.Image, b *metadata.BrokerInfo) error {
	if len(control.EndSuccession(m, b.Broker)) == 0 {
		return nil
	}
	return l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record { return control.EndSuccession(m, b.Broker) })
}
