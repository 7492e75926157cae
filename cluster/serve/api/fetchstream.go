package api

import (
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/replication"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// fetchStream is a follower's connection on which the leader may answer fetches before they arrive.
// After a response, the same fetch goes on reading from where that response ended, until the next
// fetch takes its place. Package replication decides what is sent, and what counts as replicated.
type fetchStream struct {
	// turn has a token while a goroutine works for the stream. It guards the fields below, and the
	// fetch. It is no mutex, since its holder reads from a disk.
	turn         chan struct{}
	began        time.Time
	window       replication.Window
	maxBytes     int    // of records in flight, as the last fetch says
	nextResponse int32  // its correlation id, which is that of the fetch that it answers
	waiting      *fetch // nil: no fetch waits
	abandonWait  func() // ends the wait of that fetch without a call of resume
}

// MayOverlapFromFollower is [listen.Options.MayOverlap] for the connections of followers. A fetch of a
// stream confirms records, and must not wait until later ones are written.
func MayOverlapFromFollower(previous, key wire.APIKey) bool {
	return previous == message.KeyFetch && key == message.KeyFetch
}

// enterStream returns the stream of a request's connection, with the turn. It ends the fetch before.
func enterStream(r *listen.Request) *fetchStream {
	s, exists := r.State.(*fetchStream)
	if !exists {
		s = &fetchStream{turn: make(chan struct{}, 1), began: time.Now(), nextResponse: r.Header.CorrelationID}
		r.State = s
	}
	r.Detach()
	s.turn <- struct{}{}
	if s.waiting != nil {
		s.abandonWait()
		s.waiting.session.Release()
		s.waiting = nil
	}
	s.window.Fetched(s.now())
	return s
}

func (s *fetchStream) leave() { <-s.turn }

func (s *fetchStream) now() time.Duration { return time.Since(s.began) }

// resume calls work with the turn, unless another fetch has taken the place of f. It does not block,
// since goroutines that sync logs call it.
func (s *fetchStream) resume(f *fetch, work func()) {
	withTurn := func() {
		defer s.leave()
		if s.waiting == f {
			s.waiting = nil
			work()
		}
	}
	select {
	case s.turn <- struct{}{}:
		withTurn()
	default:
		go func() {
			s.turn <- struct{}{}
			withTurn()
		}()
	}
}

// responseID returns the correlation id of the next response.
func (f *fetch) responseID() int32 {
	if f.stream == nil {
		return f.request.Header.CorrelationID
	}
	return f.stream.nextResponse
}

// takeResponse returns the request that the next response must complete.
func (f *fetch) takeResponse() *listen.Request {
	s := f.stream
	if s == nil {
		return f.request
	}
	r := f.request.NewResponse(s.nextResponse)
	s.nextResponse++
	s.window.Sent(s.now(), f.bytes)
	return r
}

// isAhead reports whether the fetch belongs to a stream, and has been answered.
func (f *fetch) isAhead() bool { return f.stream != nil && f.stream.window.IsAhead() }

// mayRunAhead reports whether another response may be sent before the next fetch arrives.
func (f *fetch) mayRunAhead() bool {
	hasSession := f.session.ID != 0 && f.session.Len() > 0
	isServing := !f.broker.isStopping.Load() && f.request.Session().Err() == nil
	return f.maxBytes > 0 && hasSession && isServing
}

// moveCursors notes what a response has for the targets with the given indexes.
func (f *fetch) moveCursors(reported []int) {
	for _, i := range reported {
		switch o, cursor := &f.results[i], &f.targets[i].Cursor; {
		case o.isUnusual():
			cursor.Halt()
		case o.size > 0:
			cursor.Sent(o.end)
		}
	}
}

// continueStream is called after a response was sent, and looks for the next one.
func (f *fetch) continueStream() {
	f.results = nil // their slices belong to the response
	f.isFullFetch = false
	f.maxBytes = f.stream.window.Room(f.stream.maxBytes)
	if f.mayRunAhead() {
		f.read()
	}
	f.runAhead()
}

// runAhead sends what the last read has found, or waits. The fetch needs no response of its own, so it
// has no timeout, and may end at any time.
func (f *fetch) runAhead() {
	// A wait may end at once although the read finds nothing. The next fetch needs the turn.
	const maxReads = 8
	for reads := 0; reads < maxReads && f.mayRunAhead(); reads++ {
		wait := time.Hour
		f.isLingering = f.bytes > 0 || f.respondNow
		if f.isLingering {
			wait = f.stream.window.Linger(f.stream.now(), f.bytes)
		}
		if wait == 0 {
			f.reply()
			return
		}
		f.deadline = time.Now().Add(wait)
		if waits, _ := f.startWait(); waits {
			return
		}
		f.read()
	}
	f.releaseRecords()
	f.session.Release()
}
