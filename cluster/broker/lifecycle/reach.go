package lifecycle

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// Heartbeats show that a broker reaches the controller, and not that it can be called: its name may
// still stand for the address of its last machine. So the controller calls each broker, and has the
// other voters call it, since any of them may be the next controller. A broker is unfenced with a
// note ([control.Unreached]) unless all these calls have succeeded.
const (
	reachPause = 500 * time.Millisecond // between two rounds of calls
	// reachRounds says that a broker whose last calls succeeded is called only in every fourth round.
	reachRounds  = 4
	reachTimeout = 1500 * time.Millisecond
	// unfenceReachTimeout is shorter than the time that a heartbeat may take.
	unfenceReachTimeout = 700 * time.Millisecond
)

// reachResult is the result of the calls to one broker.
type reachResult struct {
	control.Unreached     // has also the callers that have not said how their call ended
	failures          int // how many callers have said that their call failed
}

// voters returns the brokers that vote, and the number of all voters.
func (l *Supervisor) voters(m *metadata.Image) (brokers []*metadata.BrokerInfo, count int) {
	status, _ := l.opts.Quorum.Status() // no members after an error
	for _, member := range status.Members {
		if !member.Votes {
			continue
		}
		count++
		if b := m.BrokerByDirectory(member.ID); b != nil {
			brokers = append(brokers, b)
		}
	}
	slices.SortFunc(brokers, func(a, b *metadata.BrokerInfo) int { return int(a.Broker - b.Broker) })
	return brokers, count
}

// callersOf returns the voters that are to call the target: this controller, and if byAll is true, the
// other live ones that it can ask.
func (l *Supervisor) callersOf(m *metadata.Image, voters []*metadata.BrokerInfo, target *metadata.BrokerInfo, byAll bool) []*metadata.BrokerInfo {
	self := m.BrokerByDirectory(l.opts.Self)
	return slices.DeleteFunc(slices.Clone(voters), func(b *metadata.BrokerInfo) bool {
		if b == target || b == self {
			return b == target
		}
		return !byAll || !b.Live() || self != nil && slices.Contains(control.UnreachedNote(m, b).Callers, self.Broker)
	})
}

// reach has the callers call the target, all at the same time.
func (l *Supervisor) reach(ctx context.Context, callers []*metadata.BrokerInfo, target *metadata.BrokerInfo, timeout time.Duration) (r reachResult) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	failures, errs := make([]string, len(callers)), make([]error, len(callers))
	var running sync.WaitGroup
	for i, caller := range callers {
		// The rest of the time is for the caller's response.
		running.Go(func() { failures[i], errs[i] = l.opts.Reach(ctx, caller, target, timeout*3/4) })
	}
	running.Wait()
	for i, caller := range callers {
		switch {
		case errs[i] != nil:
			failures[i] = "it is not known how the call ended: " + errs[i].Error()
		case failures[i] == "":
			continue
		default:
			r.failures++
		}
		if r.Callers = append(r.Callers, caller.Broker); r.Reason == "" {
			r.Reason = failures[i]
		}
	}
	return r
}

// unfence unfences a broker, together with the note that says who cannot call it.
func (l *Supervisor) unfence(ctx context.Context, m *metadata.Image, b *metadata.BrokerInfo) error {
	var r reachResult
	if !mutant.ReachingIsEnough.On() && b.Directory != l.opts.Self {
		voters, _ := l.voters(m)
		r = l.reach(ctx, l.callersOf(m, voters, b, true), b, unfenceReachTimeout)
	}
	isUnfenced := false
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		current := m.Broker(b.Broker)
		if isUnfenced = current != nil && current.Epoch == b.Epoch && current.Fenced; !isUnfenced {
			return nil
		}
		notes := append(control.NoteReach(m, current, r.Unreached), control.NoteFailure(m, b.Broker, "")...)
		return append(notes, control.Unfence(m.With(notes...), b.Broker)...)
	})
	if err == nil && isUnfenced && len(r.Callers) > 0 {
		l.logReach(b, r.Unreached)
	}
	return err
}

// watchReach keeps the notes about brokers that cannot be called up to date, until ctx ends.
func (l *Supervisor) watchReach(ctx context.Context) {
	failedAt := map[incarnation]time.Time{} // when the first of the failed calls in a row ended
	for round := 0; !mutant.ReachingIsEnough.On(); round++ {
		failedAt = l.callBrokers(ctx, l.opts.Quorum.Image(), failedAt, round%reachRounds == 0)
		if !backoff.Sleep(ctx, reachPause) {
			return
		}
	}
}

// callBrokers is one round of watchReach. It returns the new value of failedAt.
func (l *Supervisor) callBrokers(ctx context.Context, m *metadata.Image, failedAt map[incarnation]time.Time, callsAll bool) map[incarnation]time.Time {
	targets := slices.DeleteFunc(m.Live(), func(b *metadata.BrokerInfo) bool {
		return !callsAll && !control.IsUnreached(m, b) && failedAt[incarnation{b.Broker, b.Epoch}].IsZero()
	})
	if len(targets) == 0 {
		return nil
	}
	voters, voterCount := l.voters(m)
	heartbeats := l.LogEnds()
	results := make([]reachResult, len(targets))
	var running sync.WaitGroup
	for i, b := range targets {
		callers := l.callersOf(m, voters, b, slices.Contains(voters, b) || control.IsUnreached(m, b))
		running.Go(func() { results[i] = l.reach(ctx, callers, b, reachTimeout) })
	}
	running.Wait()
	failing := map[incarnation]time.Time{}
	for i, b := range targets {
		r, key := results[i], incarnation{b.Broker, b.Epoch}
		since, failedBefore := failedAt[key]
		if r.failures > 0 {
			if failing[key] = since; !failedBefore {
				failing[key] = l.opts.Now()
			}
		}
		switch {
		case b.Directory == l.opts.Self:
			l.noteReach(ctx, b, control.Unreached{}) // a controller needs only its quorum
			if failedBefore && 2*r.failures > voterCount {
				// No heartbeat would arrive here, and all brokers would be fenced.
				l.StepDown(control.StepDown{Why: "most voters cannot call the leader: " + r.Reason})
			}
		case len(r.Callers) == 0:
			l.noteReach(ctx, b, control.Unreached{})
		case r.failures > 0 && failedBefore && heartbeats[b.Broker].At.After(since):
			// A heartbeat between two failed calls shows that the broker is not just dead or
			// suspended. Then only its session would count.
			l.noteReach(ctx, b, r.Unreached)
		}
	}
	return failing
}

// noteReach commits the note about a broker, if it has changed. After a failure, the next round tries
// again.
func (l *Supervisor) noteReach(ctx context.Context, b *metadata.BrokerInfo, u control.Unreached) {
	if slices.Equal(control.UnreachedNote(l.opts.Quorum.Image(), b).Callers, u.Callers) {
		return
	}
	var records []metadata.Record
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		if current := m.Broker(b.Broker); current != nil && current.Epoch == b.Epoch && !current.Fenced {
			records = control.NoteReach(m, current, u)
		}
		return records
	})
	if err == nil && len(records) > 0 {
		l.logReach(b, u)
		l.wakeLoops() // the broker may become a voter now
	}
}

func (l *Supervisor) logReach(b *metadata.BrokerInfo, u control.Unreached) {
	if len(u.Callers) == 0 {
		l.opts.Log.Info("broker can be called again", "broker", b.Broker, "address", b.Internal)
		return
	}
	l.opts.Log.Warn("broker cannot be called at its internal address; it gets no leadership that another broker can have",
		"broker", b.Broker, "address", b.Internal, "callers", u.Callers, "error", u.Reason)
}
