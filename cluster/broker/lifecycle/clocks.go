package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/broker/clock"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// clockWatch has the brokers' clocks during one term of the controller.
type clockWatch struct {
	begun time.Time
	wake  chan struct{} // a token: a note about a clock is outdated

	mu    sync.Mutex // no other lock is taken under it
	tally *clock.Tally
	index wire.Index // of the metadata whose brokers the tally has
}

func newClockWatch(session time.Duration) *clockWatch {
	return &clockWatch{begun: time.Now(), wake: make(chan struct{}, 1), tally: clock.NewTally(session)}
}

// add notes the reading in a broker's heartbeat, which may be nil. It reports whether the broker may
// be unfenced: it has the cluster's time, and is set aside if its clock is wrong.
func (w *clockWatch) add(m *metadata.Image, b *metadata.BrokerInfo, r *clock.Reading) (mayLead bool) {
	if r == nil {
		return true
	}
	w.mu.Lock()
	if m.Index() > w.index {
		var ids []wire.BrokerID
		m.Brokers(func(b *metadata.BrokerInfo) bool {
			ids = append(ids, b.Broker)
			return true
		})
		w.tally.SetBrokers(ids)
		w.index = m.Index()
	}
	now := time.Since(w.begun)
	w.tally.Add(now, b.Broker, b.Epoch, *r)
	hasTime := w.tally.HasTime(now, *r)
	w.mu.Unlock()
	if _, isDue := w.dueNote(m, b); !isDue {
		return hasTime
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
	return false
}

// verdict returns the cluster's time for the response to a heartbeat; nil: there is no reading.
func (w *clockWatch) verdict() *clock.Verdict {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.Verdict(time.Since(w.begun))
}

// dueNote reports whether a broker's clock is far off, and whether the metadata says otherwise.
func (w *clockWatch) dueNote(m *metadata.Image, b *metadata.BrokerInfo) (isFarOff, isDue bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isFarOff, isKnown := w.tally.IsFarOff(time.Since(w.begun), b.Broker, b.Fenced)
	return isFarOff, isKnown && isFarOff != control.IsAside(m, b.Broker, control.ClockFarOff)
}

// noteClocks keeps the notes about wrong clocks up to date, until ctx ends. It has its own goroutine,
// since a heartbeat that waited for the change could cost the broker its lease.
func (l *Supervisor) noteClocks(ctx context.Context, w *clockWatch) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		}
		m := l.opts.Quorum.Image()
		m.Brokers(func(b *metadata.BrokerInfo) bool {
			if isFarOff, isDue := w.dueNote(m, b); isDue {
				l.noteClock(ctx, b.Broker, isFarOff)
			}
			return true
		})
	}
}

func (l *Supervisor) noteClock(ctx context.Context, id wire.BrokerID, isFarOff bool) {
	err := l.opts.Controller.Change(ctx, func(m *metadata.Image) []metadata.Record {
		return control.SetAside(m, id, control.ClockFarOff, isFarOff)
	})
	switch {
	case err != nil: // the broker's next heartbeat causes another try
	case isFarOff:
		l.opts.Log.Warn("broker's clock is skewed; it gets no leadership that another broker can have", "broker", id)
	default:
		l.opts.Log.Info("broker's clock agrees with the cluster's time again", "broker", id)
	}
}
