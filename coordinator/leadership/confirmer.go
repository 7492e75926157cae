package leadership

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// Options are what a [Confirmer] needs of its broker. Any goroutine may call the functions.
type Options struct {
	// Rivals returns the other brokers that a clean election may choose for a partition. The result
	// leads is false if this broker does not lead it in the epoch, by its newest metadata.
	Rivals func(p wire.TopicIDPartition, epoch wire.LeaderEpoch) (rivals []wire.BrokerID, leads bool)
	// CatchUpWith returns nil when this broker has all metadata that another one had after the call began.
	CatchUpWith func(context.Context, wire.BrokerID) error
	// CatchUp returns nil when this broker has all metadata that was committed before the call.
	CatchUp func(context.Context) error
}

const (
	// timeout bounds a call, and the wait of a read. It is below the time limits of clients.
	timeout = 2 * time.Second
	// patience is how long a rival may take before the controller is asked too.
	patience = 500 * time.Millisecond
	// callPause follows a call that has failed, and each call to the controller, which writes a record.
	callPause = 50 * time.Millisecond
	// controller stands for the controller among the brokers that are asked.
	controller = wire.NoBroker
)

// moment is a point in time. Its number orders it among those that the clock cannot tell apart.
type moment struct {
	number uint64
	at     time.Time
}

// proofs has the moment at which the last successful call to each broker began.
type proofs map[wire.BrokerID]moment

// read is a read that waits for its confirmation.
type read struct {
	partition wire.TopicIDPartition
	epoch     wire.LeaderEpoch
	moment
	maxAge time.Duration
	done   func(isConfirmed bool)
}

func (r *read) accepts(proof moment) bool {
	return proof.number > r.number || proof.number > 0 && r.at.Sub(proof.at) < r.maxAge
}

// callState is the state of the calls to one broker.
type callState struct {
	isRunning, hasFailed bool
	began                moment
	notBefore            time.Time
}

type callResult struct {
	broker wire.BrokerID
	err    error
}

// Confirmer confirms the leaderships of one broker. Any goroutine may call its methods.
type Confirmer struct {
	opts    Options
	moments atomic.Uint64
	proofs  atomic.Pointer[proofs] // the map is replaced, never changed
	ctx     context.Context        // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // a token: there are new reads
	results chan callResult
	calls   map[wire.BrokerID]callState // used by run alone

	mu       sync.Mutex // no other lock is taken under it
	arrived  []read
	isClosed bool
}

// New starts a confirmer. The caller must call [Confirmer.Close].
func New(o Options) *Confirmer {
	c := &Confirmer{opts: o, wake: make(chan struct{}, 1), results: make(chan callResult), calls: map[wire.BrokerID]callState{}}
	c.proofs.Store(&proofs{})
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.running.Go(c.run)
	return c
}

// Close ends the waits of all reads, and returns when no goroutine of the confirmer runs any more.
func (c *Confirmer) Close() {
	c.cancel()
	c.running.Wait()
}

func (c *Confirmer) now() moment { return moment{c.moments.Add(1), time.Now()} }

// Confirm calls done once, with true if no other broker has led a partition after the epoch, up to
// maxAge before the call. It does not wait. It may call done itself, and done must not block.
func (c *Confirmer) Confirm(p wire.TopicIDPartition, epoch wire.LeaderEpoch, maxAge time.Duration, done func(isConfirmed bool)) {
	r := read{p, epoch, c.now(), maxAge, done}
	// The proofs are loaded first, since Rivals must see the metadata that they have brought.
	known := *c.proofs.Load()
	rivals, leads := c.opts.Rivals(p, epoch)
	if !leads {
		done(false)
		return
	}
	if known.confirm(&r, rivals) {
		done(true)
		// A proof is renewed before it is too old, so that the next reads need not wait.
		if r.maxAge, r.done = maxAge/2, func(bool) {}; known.confirm(&r, rivals) {
			return
		}
	}
	c.mu.Lock()
	isClosed := c.isClosed
	if !isClosed {
		c.arrived = append(c.arrived, r)
	}
	c.mu.Unlock()
	if isClosed {
		r.done(false)
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (p proofs) confirm(r *read, rivals []wire.BrokerID) bool {
	return !slices.ContainsFunc(rivals, func(id wire.BrokerID) bool { return !r.accepts(p[id]) }) || r.accepts(p[controller])
}

func (c *Confirmer) takeArrived(isLast bool) []read {
	c.mu.Lock()
	defer c.mu.Unlock()
	arrived := c.arrived
	c.arrived, c.isClosed = nil, isLast
	return arrived
}

// run makes the calls that the waiting reads need, until Close is called.
func (c *Confirmer) run() {
	var waiting []read
	var tick <-chan time.Time // nil: no read waits
	for {
		select {
		case <-c.wake:
			waiting = append(waiting, slices.DeleteFunc(c.takeArrived(false), c.settle)...)
		case result := <-c.results:
			c.endCall(result)
			waiting = slices.DeleteFunc(waiting, c.settle)
		case <-tick:
			waiting, tick = slices.DeleteFunc(waiting, c.settle), nil
		case <-c.ctx.Done():
			for _, r := range append(waiting, c.takeArrived(true)...) {
				r.done(false)
			}
			return
		}
		if tick == nil && len(waiting) > 0 {
			tick = time.After(callPause)
		}
	}
}

// settle ends a read and returns true, or else starts the calls that it needs.
func (c *Confirmer) settle(r read) bool {
	known, now := *c.proofs.Load(), time.Now()
	rivals, leads := c.opts.Rivals(r.partition, r.epoch)
	if isConfirmed := leads && known.confirm(&r, rivals); isConfirmed || !leads || now.Sub(r.at) >= timeout {
		r.done(isConfirmed)
		return true
	}
	for _, id := range rivals {
		if r.accepts(known[id]) {
			continue
		}
		c.startCall(id, now)
		if s := c.calls[id]; s.hasFailed || s.isRunning && now.Sub(s.began.at) >= patience {
			c.startCall(controller, now)
		}
	}
	return false
}

// startCall calls a broker, unless a call to it is running or has just ended.
func (c *Confirmer) startCall(id wire.BrokerID, now time.Time) {
	s := c.calls[id]
	if s.isRunning || now.Before(s.notBefore) {
		return
	}
	s.isRunning, s.began = true, c.now()
	c.calls[id] = s
	c.running.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, timeout)
		defer cancel()
		result := callResult{broker: id}
		if id == controller {
			result.err = c.opts.CatchUp(ctx)
		} else {
			result.err = c.opts.CatchUpWith(ctx, id)
		}
		select {
		case c.results <- result:
		case <-c.ctx.Done():
		}
	})
}

func (c *Confirmer) endCall(r callResult) {
	s := c.calls[r.broker]
	if s.isRunning, s.hasFailed = false, r.err != nil; s.hasFailed || r.broker == controller {
		s.notBefore = time.Now().Add(callPause)
	}
	c.calls[r.broker] = s
	if r.err == nil {
		next := maps.Clone(*c.proofs.Load())
		next[r.broker] = s.began
		c.proofs.Store(&next)
	}
}
