package api

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
)

// stopGrace is how long requests may still wait for the controller when the broker stops. Without a
// controller, they would otherwise delay the stop until their timeouts.
const stopGrace = time.Second

// StopWaiting ends the waits of all fetches. From now on fetches are answered at once, with the
// records that there are. Requests that still wait for the controller a second later get the same
// error as after their timeout.
func (b *Broker) StopWaiting() {
	b.isStopping.Store(true)
	b.Partitions.WakeFetches()
	_, end := b.grace.get()
	time.AfterFunc(stopGrace, end)
}

// waitContext returns the context in which a request waits for the controller. It ends after the
// timeout, when the client's connection closes, or soon after [Broker.StopWaiting].
func (b *Broker) waitContext(r *listen.Request, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	grace, _ := b.grace.get()
	unregister := context.AfterFunc(grace, cancel)
	return ctx, func() {
		unregister()
		cancel()
	}
}

// lazyContext is a context that can be canceled. Its zero value is ready for use.
type lazyContext struct {
	once   sync.Once
	ctx    context.Context
	cancel context.CancelFunc
}

func (c *lazyContext) get() (context.Context, context.CancelFunc) {
	c.once.Do(func() { c.ctx, c.cancel = context.WithCancel(context.Background()) })
	return c.ctx, c.cancel
}
