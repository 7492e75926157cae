package lifecycle

import (
	"context"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	balanceInterval = time.Second      // between two steps of the balancer
	loadTimeout     = 10 * time.Second // for the reports of all brokers
	forgetInterval  = 10 * time.Minute // between two searches for outdated notes of the balancer
)

// balance drives a [control.Balancer] until ctx ends.
func (l *Supervisor) balance(ctx context.Context) {
	defer l.balancerStatus.Store(nil)
	worker := l.opts.Duties.Start(ctx, background.Balancing, "")
	var b control.Balancer
	forgotAt := l.opts.Now()
	tick := time.NewTicker(balanceInterval)
	defer tick.Stop()
	for {
		worker.Expect(balanceInterval)
		worker.Report("", l.stepBalancer(ctx, &b))
		if now := l.opts.Now(); now.Sub(forgotAt) >= forgetInterval {
			forgotAt = now
			// After an error, the next search finds the same notes.
			_ = l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record { return control.ForgetBalanceNotes(m, now) })
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (l *Supervisor) balancerSettings(m *metadata.Image) control.BalancerSettings {
	return l.settings.In(l.opts.Settings, m).Controller.Balancer
}

func (l *Supervisor) stepBalancer(ctx context.Context, b *control.Balancer) error {
	m := l.opts.Quorum.Image()
	s, reason := l.balancerSettings(m), ""
	if b.Observe(l.opts.Now(), m, s) {
		reports := l.surveyLoads(ctx, m, loadTimeout)
		reason = b.Plan(l.opts.Now(), m, s, reports)
	}
	if status := b.Status(m, s); reason != "" {
		l.opts.Log.Info("the balancer begins", "reason", reason, "partitions", status.Moves, "bytes", status.Bytes)
		l.balancerStatus.Store(&status)
	}
	if b.HasWork() {
		var begun []control.Move
		err := l.opts.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
			records, begun = b.Advance(l.opts.Now(), m, l.balancerSettings(m))
			return records
		})
		if err != nil {
			if ctx.Err() == nil {
				l.opts.Log.Warn("the balancer could not begin moves", "error", err)
			}
			return err
		}
		for _, move := range begun {
			l.opts.Log.Info("the balancer moves a partition", "topic", move.Topic, "partition", move.Partition, "from", move.Replicas, "to", move.To, "bytes", move.BytesToCopy, "reason", strings.Join(move.Why, "; "))
		}
		m = l.opts.Quorum.Image()
		s = l.balancerSettings(m)
		b.Observe(l.opts.Now(), m, s)
	}
	status := b.Status(m, s)
	if last := l.balancerStatus.Swap(&status); last != nil {
		l.logBalancer(*last, status)
	}
	return nil
}

// logBalancer logs why the balancer stops moving, why it waits with a plan, and what it cannot reach.
func (l *Supervisor) logBalancer(last, now control.BalancerStatus) {
	switch {
	case last.State == control.BalancerMoving && now.State == control.BalancerBalanced:
		l.opts.Log.Info("the balancer is done")
	case last.State == control.BalancerMoving && now.State != last.State, now.State == control.BalancerWaiting && now.Moves > 0 && last.Moves == 0:
		l.opts.Log.Info("the balancer waits", "reason", now.Reason)
	}
	if len(now.Problems) > len(last.Problems) {
		l.opts.Log.Warn("the balancer has too little free space", "reason", strings.Join(now.Problems, "; "))
	}
}

// surveyLoads asks all live brokers for their reports. Those that do not answer are left out.
func (l *Supervisor) surveyLoads(ctx context.Context, m *metadata.Image, timeout time.Duration) map[wire.BrokerID]control.LoadReport {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type answer struct {
		broker wire.BrokerID
		report control.LoadReport
		err    error
	}
	live := m.Live()
	answers := make(chan answer, len(live))
	for _, b := range live {
		go func() { // this node's own report outlasts ctx if its disk hangs
			r, err := l.opts.Load(ctx, b, m.Index())
			answers <- answer{b.Broker, r, err}
		}()
	}
	reports := map[wire.BrokerID]control.LoadReport{}
	for range live {
		select {
		case a := <-answers:
			if a.err == nil {
				reports[a.broker] = a.report
			}
		case <-ctx.Done():
		}
	}
	return reports
}

// BalancerStatus returns what the balancer does; nil on a node that is not the controller.
func (l *Supervisor) BalancerStatus() *control.BalancerStatus {
	m, status := l.opts.Quorum.Image(), l.balancerStatus.Load()
	if !l.opts.Controller.IsActive() {
		return nil
	}
	if s := l.balancerSettings(m); status == nil || (status.State == control.BalancerOff) == s.IsEnabled { // the term or the setting has just changed
		return new(new(control.Balancer).Status(m, s))
	}
	return status
}
