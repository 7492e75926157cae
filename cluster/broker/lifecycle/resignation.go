package lifecycle

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	progressInterval = time.Second
	stuckAfter       = 4 * time.Second
	// A node that has resigned does so again only after a pause, which doubles. Otherwise work that
	// would hold up any controller would send the office round and round.
	firstResignationPause = 10 * time.Second
	maxResignationPause   = 10 * time.Minute
)

// resignations is the back-off of one node, over all its terms.
type resignations struct {
	mu    sync.Mutex // a leaf lock
	last  time.Time
	pause time.Duration
}

func (r *resignations) isAllowed(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Sub(r.last) >= r.pause
}

func (r *resignations) add(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.last) > 2*maxResignationPause {
		r.pause = 0
	}
	r.last = now
	r.pause = backoff.Double(r.pause, firstResignationPause, maxResignationPause)
}

// StepDown transfers the controller role, if this node has it, and reports whether it has done so.
func (l *Supervisor) StepDown(wish control.StepDown) bool {
	view, _, leads := l.quorumView()
	if !leads || wish.IsDegraded && !l.resignations.isAllowed(l.opts.Now()) {
		return false
	}
	step := control.PlanStepDown(view, wish)
	if step == nil || l.handOver(step) != nil {
		return false
	}
	if wish.IsDegraded {
		l.resignations.add(l.opts.Now())
	}
	return true
}

// watchProgress gives up the office when a change of the metadata does not end, until ctx ends.
func (l *Supervisor) watchProgress(ctx context.Context) {
	defer l.stuckSince.Store(nil)
	for backoff.Sleep(ctx, progressInterval) {
		begin := l.opts.Now()
		if l.makesProgress(ctx, stuckAfter) {
			l.stuckSince.Store(nil)
			continue
		}
		l.stuckSince.CompareAndSwap(nil, &begin)
		// The second check is for trouble that all nodes had, and that has just ended.
		if sound := l.sounderVoters(ctx); !l.makesProgress(ctx, progressInterval) {
			l.StepDown(control.StepDown{Why: "changes of the metadata do not end on this node", IsDegraded: true, Healthy: sound})
		}
	}
}

// makesProgress queues up like a change. It reports whether its turn has come in time, or the changes
// before it have been moving on.
func (l *Supervisor) makesProgress(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	before := l.opts.Quorum.Image().Index()
	err := l.opts.Controller.Change(ctx, func(*metadata.Image) []metadata.Record { return nil })
	isLate := err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded)
	return !isLate || l.opts.Quorum.Image().Index() > before
}

// sounderVoters returns the voters on which all committed metadata has taken effect, and whose disks work.
func (l *Supervisor) sounderVoters(ctx context.Context) (sound []wire.BrokerID) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	m := l.opts.Quorum.Image()
	voters, _ := l.voters(m)
	var mu sync.Mutex // guards sound
	var running sync.WaitGroup
	for _, b := range voters {
		running.Go(func() {
			if b.Directory == l.opts.Self || l.opts.AwaitMetadata(ctx, b, m.Index()) != nil {
				return
			}
			if l.opts.CheckDisks(ctx, b) != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			sound = append(sound, b.Broker)
		})
	}
	running.Wait()
	return sound
}

// StuckFor returns for how long this controller has had work, and has made no progress.
func (l *Supervisor) StuckFor() time.Duration {
	if since := l.stuckSince.Load(); since != nil {
		return l.opts.Now().Sub(*since)
	}
	return 0
}
