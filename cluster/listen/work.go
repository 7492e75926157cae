package listen

import (
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire/message"
)

// WorkMeter records how much work the requests of a client are.
type WorkMeter interface {
	// ChargeWork records the time that the handling of a request has taken until now, and returns
	// for how many milliseconds the client is throttled.
	ChargeWork(r *Request, now time.Time, took time.Duration) (throttleMs int32)
}

// work is the measurement of one request. It lasts from MeasureWork until the request is completed,
// waits for something, or Handle returns, whichever comes first. So it has the work of the reader
// goroutine, and no time in which the request only waits.
type work struct {
	meter WorkMeter
	begun time.Time    // the reader writes it, before another goroutine can complete the request
	took  atomic.Int64 // in nanoseconds; 0: the measurement goes on
}

// MeasureWork begins to measure how much work this request is. The meter gets the result before the
// response is encoded. Nothing is measured while the client is not yet authenticated.
func (r *Request) MeasureWork(m WorkMeter) {
	if r.Conn.isKnown() {
		r.work = &work{meter: m, begun: time.Now()}
	}
}

// endWork ends the measurement. Any goroutine may call it, more than once.
func (r *Request) endWork() {
	if w := r.work; w != nil && w.took.Load() == 0 {
		w.took.CompareAndSwap(0, max(1, int64(time.Since(w.begun))))
	}
}

// ChargeWork passes the measured time to the meter, and returns for how many milliseconds the
// client is throttled. Reply calls it. Handlers that encode their response themselves must call it
// before they do so.
func (r *Request) ChargeWork() (throttleMs int32) {
	if r.work == nil {
		return 0
	}
	r.endWork()
	took := time.Duration(r.work.took.Load())
	return r.work.meter.ChargeWork(r, r.work.begun.Add(took), took) // saves a read of the clock
}

// enforceThrottleTime throttles the connection for the longer of two times: the throttle time that
// the handler has put into the response m, and the result of ChargeWork for the request's work. If
// the second one is longer, enforceThrottleTime also puts it into m.
func (r *Request) enforceThrottleTime(m message.Message) {
	ms := r.ChargeWork()
	if t, ok := m.(message.Throttled); ok {
		if inResponse := t.ThrottleTime(); *inResponse < ms {
			*inResponse = ms
		} else {
			ms = *inResponse
		}
	}
	r.ThrottleFor(ms)
}

// ThrottleFor is [Conn.Throttle] for the throttle time of a response, in milliseconds.
func (r *Request) ThrottleFor(ms int32) {
	if ms > 0 {
		r.Throttle(time.Now().Add(time.Duration(ms) * time.Millisecond))
		if r.Account != nil {
			r.Account.CountThrottle(ms)
		}
	}
}
