package listen

import (
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Observer is notified of requests and responses, for metrics. Any goroutine may call its methods.
// They must return soon.
type Observer interface {
	// ObserveResponse is called with each response before it is encoded. It is not called for
	// responses that the handler encodes itself.
	ObserveResponse(key wire.APIKey, m message.Response)
	// ObserveRequest is called when the response to a request was written, or could not be written.
	// For a request without a response, it is called when the responses to all earlier requests of
	// the connection were written.
	ObserveRequest(r *Request, t Times)
}

// Account counts for the client of a request. Any goroutine may call its methods.
type Account interface {
	// CountResponse is called like [Observer.ObserveResponse].
	CountResponse(m message.Response)
	// CountThrottle is called with the time for which a response throttles the client.
	CountThrottle(ms int32)
}

func (r *Request) observeResponse(m message.Message) {
	response, ok := m.(message.Response)
	if ok && r.Conn.listener.opts.Observer != nil {
		r.Conn.listener.opts.Observer.ObserveResponse(r.Header.Key, response)
	}
	if ok && r.Account != nil {
		r.Account.CountResponse(response)
	}
}

// Times says how long a request took. Each part begins when the part before it ends.
type Times struct {
	Local  time.Duration // the reader goroutine worked on the request
	Remote time.Duration // the request waited: for the disk, other brokers, or new records
	Send   time.Duration // the response waited for those before it, and was written
}

// Total returns the time from the arrival of the request until its response was written.
func (t Times) Total() time.Duration { return t.Local + t.Remote + t.Send }

// clock returns the time since the listener has started.
func (s *Listener) clock() time.Duration { return time.Since(s.started) }

// beginTimes starts the measurement of the request's [Times]. Without an observer, no clock is read
// for the request.
func (r *Request) beginTimes() {
	if r.Conn.listener.opts.Observer != nil {
		r.begun = r.Conn.listener.clock()
	}
}

// endLocalTime ends [Times.Local], unless it has ended. Any goroutine may call it.
func (r *Request) endLocalTime() {
	if r.Conn.listener.opts.Observer != nil && r.localEnd.Load() == 0 {
		r.localEnd.CompareAndSwap(0, int64(r.Conn.listener.clock()))
	}
}

// endRemoteTime ends [Times.Remote]. It is called when the request has its response.
func (r *Request) endRemoteTime() {
	if r.Conn.listener.opts.Observer != nil {
		r.answered = r.Conn.listener.clock()
		r.localEnd.CompareAndSwap(0, int64(r.answered))
	}
}

// observeBatch passes the times of requests to the observer. The parameter now is the time at which
// the write of their responses ended.
func (c *Conn) observeBatch(batch []*Request, now time.Time) {
	observer := c.listener.opts.Observer
	if observer == nil {
		return
	}
	written := now.Sub(c.listener.started)
	for _, r := range batch {
		if r.isSASLMessage {
			continue // it has no API key
		}
		// The reader may have ended the local time just after another goroutine has completed the
		// request.
		localEnd := min(time.Duration(r.localEnd.Load()), r.answered)
		observer.ObserveRequest(r, Times{Local: localEnd - r.begun, Remote: r.answered - localEnd, Send: written - r.answered})
	}
}
