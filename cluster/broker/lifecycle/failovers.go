package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// answerPatience is how long clients wait for a broker that neither answers nor closes its connection.
	answerPatience = 60 * time.Millisecond
	// distantPatience replaces it for a distant broker. The end of its connections travels to this broker and
	// to the client at the same time, so the wait need not cover a round trip.
	distantPatience = 2 * time.Millisecond
	// A broker is distant after this many answers in a row that took longer than distantPatience. A busy
	// one nearby also has a few.
	lateAnswersOfDistant = 5
	// failoverPatience bounds the wait for a fencing. Without a quorum, none comes.
	failoverPatience = time.Second
	// An answer counts for this time for each broker of the cluster. So a broker begins at most 500 checks a
	// second, however many clients ask.
	freshnessPerBroker = 2 * time.Millisecond
)

// Failovers keeps a broker from sending clients back to a leader that has just died. A client asks for
// leaders as soon as its connection breaks. If it is told the dead one, it does not ask again for up to five
// seconds, although the failover takes milliseconds.
//
// It is not enough to watch this broker's own connections: the kernel often closes those of clients first.
// So the leaders that a client asks for are called. Any goroutine may use Failovers.
type Failovers struct {
	Self    wire.UUID       // this node's directory
	Running context.Context // ends when the node begins to stop
	Image   func() *metadata.Image
	// WaitPublished returns when the metadata up to an index has taken effect on this node.
	WaitPublished func(context.Context, wire.Index) error
	// Call is any call that a running broker answers at once.
	Call func(context.Context, *metadata.BrokerInfo) (wire.Index, error)

	mu     sync.Mutex
	checks map[wire.BrokerID]*lifeCheck // the last of each broker
}

// lifeCheck finds out whether one broker runs.
type lifeCheck struct {
	epoch   wire.BrokerEpoch
	waiting context.Context // ends when clients need not wait any longer
	release func()          // ends waiting

	// Failovers.mu guards these, which are set at the end.
	isOver      bool
	freshUntil  time.Time
	wasSlow     bool
	wasInVain   bool // the broker has neither answered nor been fenced
	lateAnswers int  // in a row
	isDoubted   bool
}

// nextPatience returns how long clients wait for an answer in the check that follows c.
func (c *lifeCheck) nextPatience() time.Duration {
	switch {
	case c.isDoubted: // the refusal of a new connection takes a round trip
		return answerPatience
	case c.lateAnswers >= lateAnswersOfDistant:
		return distantPatience
	case c.wasSlow:
		return answerPatience / 10 // enough to see a connection that is closed already
	}
	return answerPatience
}

// Await returns when each of the leaders has answered or is fenced, or is not worth waiting for. That
// takes at most failoverPatience. waitFor returns when a channel is closed. f may be nil.
func (f *Failovers) Await(leaders []wire.BrokerID, waitFor func(<-chan struct{})) {
	if f == nil || len(leaders) == 0 {
		return
	}
	for _, c := range f.beginChecks(leaders) {
		waitFor(c.waiting.Done())
	}
}

// Doubt is called when the process of another node may have died. Its last answer no longer counts.
func (f *Failovers) Doubt(directory wire.UUID) {
	b := f.Image().BrokerByDirectory(directory)
	f.mu.Lock()
	defer f.mu.Unlock()
	if b != nil && f.checks[b.Broker] != nil {
		// A check that is under way is replaced too, since clients may have ceased to wait for it.
		last := f.checks[b.Broker]
		f.checks[b.Broker] = &lifeCheck{epoch: last.epoch, isOver: true, isDoubted: true, wasInVain: last.wasInVain, lateAnswers: last.lateAnswers}
	}
}

// beginChecks begins the checks that are due, and returns all for which clients have to wait.
func (f *Failovers) beginChecks(leaders []wire.BrokerID) (pending []*lifeCheck) {
	image := f.Image()
	freshness := time.Duration(len(image.Unfenced())) * freshnessPerBroker
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.checks == nil {
		f.checks = map[wire.BrokerID]*lifeCheck{}
	}
	for _, id := range leaders {
		b := image.Broker(id)
		if b == nil || b.Fenced || b.Directory == f.Self {
			continue
		}
		c := f.checks[b.Broker]
		if c == nil || c.epoch != b.Epoch {
			c = &lifeCheck{isOver: true}
		}
		if c.isOver && !now.Before(c.freshUntil) {
			c = f.begin(b, c, freshness)
			f.checks[b.Broker] = c
		}
		if c.waiting.Err() == nil {
			pending = append(pending, c)
		}
	}
	return pending
}

// begin starts the check that follows the last one. Clients do not wait for a broker that was slow or
// unreachable then, so that a distant or sick one does not delay all their requests.
func (f *Failovers) begin(b *metadata.BrokerInfo, last *lifeCheck, freshness time.Duration) *lifeCheck {
	c, began := &lifeCheck{epoch: b.Epoch, wasInVain: last.wasInVain, lateAnswers: last.lateAnswers}, time.Now()
	c.waiting, c.release = context.WithTimeout(f.Running, failoverPatience)
	if last.wasInVain {
		c.release()
	}
	silence := time.AfterFunc(last.nextPatience(), c.release)
	go func() {
		defer c.release()
		err := f.awaitAnswerOrFencing(b, silence)
		f.mu.Lock()
		defer f.mu.Unlock()
		c.isOver, c.freshUntil = true, time.Now().Add(freshness)
		c.wasSlow, c.wasInVain = time.Since(began) > answerPatience, err != nil
		c.lateAnswers++
		if time.Since(began) <= distantPatience {
			c.lateAnswers = 0
		}
	}()
	return c
}

// awaitAnswerOrFencing calls a broker again and again, since a connection can also break while both ends run.
func (f *Failovers) awaitAnswerOrFencing(b *metadata.BrokerInfo, silence *time.Timer) error {
	ctx, cancel := context.WithTimeout(f.Running, failoverPatience)
	defer cancel()
	for ctx.Err() == nil {
		image := f.Image()
		if now := image.Broker(b.Broker); now == nil || now.Fenced || now.Epoch != b.Epoch {
			return f.WaitPublished(ctx, image.Index()) // then this broker also serves what it has taken over
		}
		_, err := f.Call(ctx, b)
		silence.Stop()
		if err == nil {
			return nil
		}
		pause, end := context.WithTimeout(ctx, answerPatience)
		if f.WaitPublished(pause, image.Index()+1) != nil {
			<-pause.Done() // it fails at once if the metadata is closed
		}
		end()
	}
	return ctx.Err()
}
