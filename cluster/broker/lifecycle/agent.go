package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// ErrRemoved is the reason with which a broker stops if it was removed from the cluster while it
// ran.
var ErrRemoved = errors.New("not a member any more")

// AgentOptions has what an [Agent] needs from its node, and its intervals.
type AgentOptions struct {
	Cluster       string // id of the cluster
	Registration  metadata.RegisterBroker
	ReplicaDamage func() control.Damage // which of this broker's replicas are damaged now
	// Register and Heartbeat send a request to the controller, whichever broker that is. A
	// [*control.Refusal] is the controller's response. Any other error means that the controller
	// was not reached, and the agent sends the request again.
	Register  func(context.Context, RegisterRequest) (RegisterResponse, error)
	Heartbeat func(context.Context, HeartbeatRequest) (HeartbeatResponse, error)
	Applied   func() wire.Index // index of the newest metadata that has taken effect on this broker
	State     func() StateHash  // hash of the newest metadata that this broker has
	LogEnd    func() wire.Index // the end of this broker's raft log
	Readmit   bool              // this broker was removed from the cluster, and an operator lets it in again
	Replace   bool              // an operator lets this directory take over the id of a broker that is down
	// ReplaceIfCopied is as Replace, but only if other brokers have all records of that broker.
	ReplaceIfCopied bool
	// Rejoin and PreferredID are those of [RegisterRequest].
	Rejoin      bool
	PreferredID *wire.BrokerID
	// SettleDifference is called if the broker's metadata differs from the controller's: see [Dispute.Settle].
	SettleDifference func() error
	// OnGiveUp is called with the reason when the heartbeats end for good. This happens if the
	// controller refuses this broker, and also if SettleDifference returns an error.
	OnGiveUp          func(error)
	HeartbeatInterval time.Duration
	SessionTimeout    time.Duration // from a broker's last heartbeat until the controller fences it
	UsesLeases        bool          // no operator has set the two, so the agent takes a lease when the controller asks for it
	Log               *slog.Logger
}

// Agent registers a broker with the controller, and sends heartbeats from then on.
type Agent struct {
	opts    AgentOptions
	cancel  context.CancelFunc
	running sync.WaitGroup
	stopped chan struct{} // closed when no heartbeats are sent any more
	wake    chan struct{} // a token: send the next heartbeat now

	isReady        atomic.Bool  // the broker can serve once it is unfenced
	lastResponseAt atomic.Int64 // when the last response to a heartbeat arrived, in nanoseconds since start
	recallEndsAt   atomic.Int64 // as a duration since start: see AllowRecall
	start          time.Time
	lease          time.Duration // 0: the broker has none; only the goroutine of the method run uses it

	// These fields show whether another broker may have become the leader of this broker's
	// partitions. They are read without a lock. Times are in nanoseconds since start.
	sessionEnd atomic.Int64 // when the session ends
	// catchUpIndex is set when a new session begins after the last one has ended. The metadata up
	// to this index must take effect before the broker serves again. 0: there is nothing to wait
	// for.
	catchUpIndex atomic.Int64
	suspensions  suspensionDetector

	mu struct {
		sync.Mutex
		registered    RegisterResponse
		epoch         wire.BrokerEpoch  // 0: not registered
		lastResponse  HeartbeatResponse // the response to the last heartbeat
		wantsShutdown bool
		failure       string
		giveUpReason  error         // why the heartbeats ended for good; nil: they did not
		changed       chan struct{} // closed and replaced when any of these fields changes
	}
}

// StartAgent starts an agent. It does not wait until the broker is registered.
func StartAgent(o AgentOptions) *Agent {
	ctx, cancel := context.WithCancel(context.Background())
	a := &Agent{opts: o, cancel: cancel, stopped: make(chan struct{}), wake: make(chan struct{}, 1), start: time.Now()}
	a.mu.lastResponse.Fenced = true
	a.mu.changed = make(chan struct{})
	a.suspensions.limit = max(o.SessionTimeout/8, 500*time.Millisecond)
	a.running.Go(func() { a.watchSuspensions(ctx) })
	a.running.Go(func() { a.run(ctx) })
	return a
}

// Close ends the heartbeats, and waits until the agent's goroutines have returned.
func (a *Agent) Close() {
	a.cancel()
	a.running.Wait()
}

// watchSuspensions calls suspensions.tick regularly, until ctx ends.
func (a *Agent) watchSuspensions(ctx context.Context) {
	tick := time.NewTicker(a.suspensions.limit / 4)
	defer tick.Stop()
	for {
		a.suspensions.tick(time.Since(a.start))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// HeartbeatNow makes the agent send the next heartbeat now, for example because there is a new
// controller. It does not wait for the heartbeat.
func (a *Agent) HeartbeatNow() {
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// Alive reports whether this broker has a session. A session is counted from the time at which the
// last answered heartbeat was sent. While it lasts, the controller cannot have fenced this broker
// for missing heartbeats. It may have done so because the broker's address has refused a connection.
//
// If a session has ended, other brokers may have become leaders before the next one begins. So
// after a gap between two sessions, Alive returns false until this broker has the metadata that the
// controller had when the new session began.
func (a *Agent) Alive() bool {
	return time.Since(a.start) < time.Duration(a.sessionEnd.Load()) && a.hasCaughtUp()
}

// MayServeReads reports whether this broker may answer reads with the metadata that it has. The
// broker may do so while [Agent.Alive] returns true. After its session has ended, it depends on
// whether the process has been suspended:
//
//   - If the process has run without a suspension since then, the broker goes on answering reads.
//     Usually there is no controller then, and the other brokers go on without one too.
//   - If the process was suspended when the session ended, or later, this broker does not know what
//     the controller decided meanwhile. So it must not answer reads.
//
// In both cases, a new session begins when a heartbeat is answered, and the broker is not fenced.
// From then on, the broker answers reads as soon as the metadata that the controller had at that
// time has taken effect here.
func (a *Agent) MayServeReads() bool {
	now := time.Since(a.start)
	sessionEnd := time.Duration(a.sessionEnd.Load())
	return (now < sessionEnd || !a.suspensions.suspendedAfter(sessionEnd, now)) && a.hasCaughtUp()
}

// hasCaughtUp reports whether the metadata up to catchUpIndex has taken effect on this broker.
func (a *Agent) hasCaughtUp() bool {
	index := a.catchUpIndex.Load()
	if index == 0 {
		return true
	}
	if a.opts.Applied() < wire.Index(index) {
		return false
	}
	a.catchUpIndex.CompareAndSwap(index, 0) // the next call need not check
	return true
}

// Epoch returns the epoch of this broker's present registration; 0: it is not registered.
func (a *Agent) Epoch() wire.BrokerEpoch {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.epoch
}

// AwaitRegistration waits until the broker is registered, and returns the controller's response. It
// returns an error if ctx ends, or if the controller refuses the broker. A refusal is final.
func (a *Agent) AwaitRegistration(ctx context.Context) (RegisterResponse, error) {
	for {
		a.mu.Lock()
		r, epoch, giveUpReason, changed := a.mu.registered, a.mu.epoch, a.mu.giveUpReason, a.mu.changed
		a.mu.Unlock()
		switch {
		case giveUpReason != nil:
			return r, giveUpReason
		case epoch != 0:
			return r, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return r, fmt.Errorf("wait for the controller: %w", ctx.Err())
		}
	}
}

// AwaitUnfencing reports to the controller that the broker can serve, and waits until the broker is
// unfenced. It returns an index of the metadata that has the unfencing. The broker may not have applied it yet.
func (a *Agent) AwaitUnfencing(ctx context.Context) (index wire.Index, err error) {
	a.isReady.Store(true)
	a.HeartbeatNow()
	err = a.wait(ctx, "to be unfenced", func() bool {
		index = a.mu.lastResponse.Applied
		return !a.mu.lastResponse.Fenced
	})
	return index, err
}

// maxControllerSilence is how long a broker that shuts down waits for a controller that does not
// answer. The broker must not wait forever, since the quorum may be lost for good.
const maxControllerSilence = 1500 * time.Millisecond

// maxElectionSilence replaces maxControllerSilence if records with acks=1 are at stake. It outlasts
// the election of another controller.
const maxElectionSilence = 5 * time.Second

// Shutdown requests from the controller that it moves leadership off this broker, and waits until
// that is done. It returns an error if ctx ends, or if the controller does not answer for
// maxControllerSilence. The parameter failure is that of [HeartbeatRequest].
func (a *Agent) Shutdown(ctx context.Context, failure string, hasAcksOne bool) error {
	maxSilence := maxControllerSilence
	if hasAcksOne {
		maxSilence = maxElectionSilence
	}
	a.mu.Lock()
	a.mu.wantsShutdown, a.mu.failure = true, failure
	a.mu.Unlock()
	a.lastResponseAt.Store(int64(time.Since(a.start))) // maxControllerSilence begins now
	a.HeartbeatNow()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for ctx.Err() == nil {
			remaining := time.Duration(a.lastResponseAt.Load()) + maxSilence - time.Since(a.start)
			if remaining <= 0 {
				cancel(errors.New("the controller does not answer"))
				return
			}
			backoff.Sleep(ctx, remaining)
		}
	}()
	return a.wait(ctx, "for other brokers to take over leadership", func() bool { return a.mu.lastResponse.ShouldShutdown })
}

// AllowRecall lets the controller delay a shutdown for some time from now: see [control.BeginRecall].
func (a *Agent) AllowRecall(most time.Duration) {
	a.recallEndsAt.Store(int64(time.Since(a.start) + most))
}

// wait waits until the function done returns true. It calls done with a.mu locked. The parameter
// what completes the error text, which begins with "wait".
func (a *Agent) wait(ctx context.Context, what string, done func() bool) error {
	for {
		a.mu.Lock()
		ok, giveUpReason, changed := done(), a.mu.giveUpReason, a.mu.changed
		a.mu.Unlock()
		switch {
		case ok:
			return nil
		case giveUpReason != nil:
			return giveUpReason
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait %s: %w", what, context.Cause(ctx))
		case <-a.stopped:
			return fmt.Errorf("wait %s: the node is stopping", what)
		}
	}
}

// update calls f, which changes fields of a.mu, and wakes the goroutines that wait for a change.
func (a *Agent) update(f func()) {
	a.mu.Lock()
	f()
	close(a.mu.changed)
	a.mu.changed = make(chan struct{})
	a.mu.Unlock()
}

// minRetryInterval is the pause before the next heartbeat if that should follow soon, for example
// while the broker waits to be unfenced. After a failure, the next pause is twice the last one, up
// to the heartbeat interval or 500 ms, whichever is shorter, less the jitter.
const minRetryInterval = 20 * time.Millisecond

func (a *Agent) run(ctx context.Context) {
	defer close(a.stopped)
	wait := minRetryInterval
	var loggedAt time.Time
	for {
		soon, err := a.step(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil && !soon && a.lease > 0:
			wait = leaseInterval
		case err == nil && !soon:
			wait = a.opts.HeartbeatInterval
		case err == nil:
			wait = minRetryInterval
		default:
			wait = backoff.Next(wait, minRetryInterval, min(a.opts.HeartbeatInterval, 500*time.Millisecond))
			if time.Since(loggedAt) > 3*time.Second {
				a.opts.Log.Info("could not reach the controller; retrying", "error", err)
				loggedAt = time.Now()
			}
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-a.wake:
		case <-ctx.Done():
		}
		timer.Stop()
	}
}

// giveUp ends the heartbeats for good, and calls OnGiveUp with the reason: the controller refuses
// this broker, or the voters do not confirm its metadata.
func (a *Agent) giveUp(err error) {
	a.update(func() { a.mu.giveUpReason = err })
	if a.opts.OnGiveUp != nil {
		a.opts.OnGiveUp(err)
	}
}

// updateSession extends the session after the response to a heartbeat, or ends it if the broker is
// fenced. The parameter sent is the time at which the heartbeat was sent.
func (a *Agent) updateSession(sent time.Duration, response HeartbeatResponse) {
	now := time.Since(a.start)
	a.lastResponseAt.Store(int64(now))
	if response.WantsLease && a.opts.UsesLeases {
		a.lease = shortLease
	}
	if response.Fenced {
		a.sessionEnd.Store(min(a.sessionEnd.Load(), int64(now)))
		return
	}
	if now >= time.Duration(a.sessionEnd.Load()) {
		// catchUpIndex must be stored before sessionEnd. Other goroutines read sessionEnd first. So
		// if they read the end of the new session, they also read this index.
		a.catchUpIndex.Store(int64(response.Applied))
	}
	a.sessionEnd.Store(int64(sent + cmp.Or(time.Duration(response.OwnLeaseMs)*time.Millisecond, a.lease, a.opts.SessionTimeout)))
}

// step registers the broker if it is not registered, and otherwise sends one heartbeat. The result
// soon is true if the next step should follow soon.
func (a *Agent) step(ctx context.Context) (soon bool, err error) {
	a.mu.Lock()
	epoch, broker, shutdown, giveUpReason := a.mu.epoch, a.mu.registered.Broker, a.mu.wantsShutdown, a.mu.giveUpReason
	failure := a.mu.failure
	a.mu.Unlock()
	if giveUpReason != nil {
		return false, nil
	}
	timeout := max(a.opts.HeartbeatInterval, time.Second)
	if a.lease > 0 && epoch != 0 && !shutdown && a.Alive() {
		timeout = time.Second // the controller may have been replaced, and the lease leaves time for a second try
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var refusal *control.Refusal
	if epoch == 0 {
		damage := a.opts.ReplicaDamage()
		r, err := a.opts.Register(ctx, RegisterRequest{
			Cluster: a.opts.Cluster, Registration: a.opts.Registration, Lossy: damage.Lossy, Suspects: damage.Suspects, Readmit: a.opts.Readmit, Replace: a.opts.Replace,
			ReplaceIfCopied: a.opts.ReplaceIfCopied, Rejoin: a.opts.Rejoin, PreferredID: a.opts.PreferredID,
		})
		switch {
		case errors.As(err, &refusal):
			a.giveUp(refusal)
			return false, nil
		case err != nil:
			return false, err
		}
		a.opts.Registration.Broker = r.Broker
		// The permission of the operator is used up. If the broker is removed or replaced from now
		// on, a later registration is refused.
		a.opts.Readmit, a.opts.Replace, a.opts.ReplaceIfCopied, a.opts.Rejoin = false, false, false, false
		a.update(func() { a.mu.registered, a.mu.epoch = r, r.Epoch })
		return true, nil
	}
	sent := time.Since(a.start)
	response, err := a.opts.Heartbeat(ctx, HeartbeatRequest{
		Broker: broker, Epoch: epoch, Applied: a.opts.Applied(), State: a.opts.State(), LogEnd: a.opts.LogEnd(), WantUnfence: a.isReady.Load() && !shutdown, WantShutdown: shutdown,
		LeaseMs: a.lease.Milliseconds(), Failure: failure, MayWait: sent < time.Duration(a.recallEndsAt.Load()),
	})
	switch {
	case errors.As(err, &refusal) && refusal.Code == wire.ErrBrokerIDNotRegistered:
		a.giveUp(fmt.Errorf("%w: broker %d was removed from the cluster, and stops. To bring it back with what it holds, start it once with --readmit; a node with an empty directory joins as a new broker", ErrRemoved, broker))
		return false, nil
	case errors.As(err, &refusal) && refusal.Code == wire.ErrStaleBrokerEpoch:
		a.opts.Log.Warn("the controller has another epoch for this broker; registering again", "error", refusal)
		fenced := HeartbeatResponse{Fenced: true}
		a.updateSession(sent, fenced)
		a.update(func() { a.mu.epoch, a.mu.lastResponse = 0, fenced })
		return true, nil
	case err != nil:
		return false, err
	}
	if response.Differs != nil {
		a.updateSession(sent, HeartbeatResponse{Fenced: true}) // its responses to clients may be wrong
		if err := a.opts.SettleDifference(); err != nil {
			a.giveUp(err)
		}
		return false, nil
	}
	a.updateSession(sent, response)
	a.update(func() { a.mu.lastResponse = response })
	awaitsTransfers := shutdown && !response.Fenced
	return response.Soon || awaitsTransfers || response.Fenced && a.isReady.Load() && !shutdown, nil
}
