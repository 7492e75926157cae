package lifecycle

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	calmVitalsPause  = time.Second // between two rounds of calls
	alertVitalsPause = 500 * time.Millisecond
)

// watchVitals sets slow brokers aside and lets them return, until ctx ends.
func (l *Supervisor) watchVitals(ctx context.Context) {
	defer l.slowBrokers.Store(nil)
	c := collector{ask: l.opts.Vitals, answers: map[incarnation]latenciesAnswer{}}
	defer c.calls.Wait()
	var triage control.OutlierDetector
	var last control.OutlierResult
	for {
		m := l.opts.Quorum.Image()
		all := c.collect(ctx, m.Live(), last.WantsSyncs)
		last = triage.Judge(l.opts.Now(), m, all, l.settings.In(l.opts.Settings, m).Controller.SetsSlowAside)
		l.slowBrokers.Store(new(last.Slow))
		l.treat(ctx, m, last)
		l.noteFullDisks(ctx, all)
		l.noteBucketAccess(ctx, all)
		pause := calmVitalsPause
		if last.IsAlert {
			pause = alertVitalsPause
		}
		if !backoff.Sleep(ctx, pause) {
			return
		}
	}
}

// treat carries out a result. After a failure, the next round tries again.
func (l *Supervisor) treat(ctx context.Context, m *metadata.Image, r control.OutlierResult) {
	due := slices.DeleteFunc(slices.Clone(r.Slow), func(s control.SlowBroker) bool { return s.Exemption != "" })
	if self := m.BrokerByDirectory(l.opts.Self); self != nil {
		isDue := slices.ContainsFunc(due, func(s control.SlowBroker) bool { return s.Broker == self.Broker })
		staysAside := control.IsAside(m, self.Broker, control.FarSlower) && !slices.Contains(r.Returns, self.Broker)
		// The office goes first, since a commit would wait for this node. The next controller gets the
		// same vitals, and writes the note.
		wish := control.StepDown{Why: "this node is far slower than the others", IsDegraded: true, Healthy: slices.Concat(r.Sound, r.Returns)}
		if (isDue || staysAside) && l.StepDown(wish) {
			return
		}
	}
	for id, keptUp := range r.KeptUp {
		l.commit(ctx, func(m *metadata.Image) []metadata.Record { return control.NoteKeptUp(m, id, keptUp) })
	}
	for _, id := range r.Rejoins {
		if l.commit(ctx, func(m *metadata.Image) []metadata.Record { return control.BeginProbation(m, id) }) {
			l.opts.Log.Info("broker may rejoin the ISR; it leads again after its probation", "broker", id)
		}
	}
	for _, id := range r.Returns {
		if l.commit(ctx, func(m *metadata.Image) []metadata.Record { return control.ReturnSlow(m, id) }) {
			l.opts.Log.Info("broker is not demoted any more", "broker", id)
		}
	}
	for _, id := range r.Cured {
		l.commit(ctx, func(m *metadata.Image) []metadata.Record { return control.ForgetReturns(m, id) })
	}
	for _, s := range due {
		demote := func(m *metadata.Image) []metadata.Record {
			records := control.SetAsideSlow(m, s)
			if s.IsStall() {
				return control.SkipTransfers(m, s.Broker, records)
			}
			return records
		}
		if l.commit(ctx, demote) {
			l.opts.Log.Warn("broker is slow; it is demoted", "broker", s.Broker, "cause", s.Cause, "delay_ms", s.DelayMs, "others_ms", s.OthersMs)
		}
	}
}

// noteFullDisks sets brokers with full disks aside, and lets those return that have room again.
func (l *Supervisor) noteFullDisks(ctx context.Context, all control.AllLatencies) {
	plan := func(m *metadata.Image) []metadata.Record { return control.NoteFullDisks(m, all) }
	if len(plan(l.opts.Quorum.Image())) > 0 {
		l.commit(ctx, plan)
	}
}

// noteBucketAccess demotes the brokers that cannot use the bucket of the backup, and ends such demotions.
func (l *Supervisor) noteBucketAccess(ctx context.Context, all control.AllLatencies) {
	due := control.DueBucketNotes(l.opts.Quorum.Image(), all)
	for _, id := range slices.Sorted(maps.Keys(due)) {
		plan := func(m *metadata.Image) []metadata.Record {
			return control.SetAside(m, id, control.LacksBucket, due[id])
		}
		switch {
		case !l.commit(ctx, plan):
		case due[id]:
			l.opts.Log.Warn("broker cannot use the bucket of the backup; it gets no leadership that another broker can have", "broker", id)
		default:
			l.opts.Log.Info("broker is no longer demoted for lacking the bucket", "broker", id)
		}
	}
}

// commit makes a change that rests on vitals, and reports whether it had records and has taken effect.
// It gives up when the vitals are not current any more.
func (l *Supervisor) commit(ctx context.Context, plan func(*metadata.Image) []metadata.Record) bool {
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	var records []metadata.Record
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		records = plan(m)
		return records
	})
	return err == nil && len(records) > 0
}

// SlowBrokers returns the brokers that are slow, and not set aside. Only the controller knows of any.
func (l *Supervisor) SlowBrokers() []control.SlowBroker {
	if list := l.slowBrokers.Load(); list != nil {
		return *list
	}
	return nil
}

// awaitsRecall reports whether the shutdown of a broker is to wait for slow replicas to rejoin its ISRs.
func (l *Supervisor) awaitsRecall(ctx context.Context, b *metadata.BrokerInfo) bool {
	plan := func(m *metadata.Image) []metadata.Record { return control.BeginRecall(m, b) }
	if len(plan(l.opts.Quorum.Image())) > 0 {
		l.commit(ctx, plan)
	}
	return control.AwaitsRecall(l.opts.Quorum.Image(), b)
}
