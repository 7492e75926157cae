package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
)

// runState has the state of a node: whether it is starting or stopping, and the reason why it must
// stop.
type runState struct {
	log        *slog.Logger
	ctx        context.Context // ends when the node begins to stop
	cancel     context.CancelFunc
	starting   atomic.Bool    // true until Start returns
	background sync.WaitGroup // the goroutines that end with ctx
	// handedOver is true if the node has handed over its leaderships because its disk hangs or is
	// full.
	handedOver atomic.Bool

	failure atomic.Pointer[error] // the first error with which the node cannot go on

	failed chan error // gets the first reason why the node must stop
	once   sync.Once  // lets only the first reason into the channel above
}

func newRunState(log *slog.Logger) *runState {
	r := &runState{log: log, failed: make(chan error, 1)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// fail reports and logs that the node cannot go on because of an error.
func (r *runState) fail(err error) {
	r.failure.CompareAndSwap(nil, &err)
	if !r.starting.Load() { // a start returns the error instead
		r.log.Error("the node cannot go on", "error", err)
	}
	r.requestStop(err)
}

// requestStop reports that the node must stop, and does not stop it. Only the first reason counts.
func (r *runState) requestStop(reason error) { r.once.Do(func() { r.failed <- reason }) }

// failStart does what fail does. If the node is starting, it also ends the steps of the start that
// wait for something.
func (r *runState) failStart(err error) {
	r.fail(err)
	if r.starting.Load() {
		r.cancel()
	}
}

// reasonFor returns why a start failed. The parameter err is the error of the step that failed. If
// that step was cancelled because the node must stop, the result is the reason for the stop.
func (r *runState) reasonFor(err error) error {
	if !errors.Is(err, context.Canceled) {
		return err
	}
	select {
	case reason := <-r.failed:
		return reason
	default:
		return err
	}
}
