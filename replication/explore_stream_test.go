//go:build explore

package replication

import (
	"slices"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// toyStream is a follower's connection on which the leader sends without waiting for a fetch. Its
// messages keep their order. The follower's other fetches go on beside it, as they do while a replica
// moves between two fetchers. So its log may change while responses are under way.
//
// The slices are never changed in place, so that copies may share them.
type toyStream struct {
	run  Run
	last *toyFetch // the follower's last fetch; nil: there is no stream

	fetches   []toyRunFetch
	responses []toyRunResponse

	isBroken bool      // the leader's process has ended
	named    *toyFetch // the last fetch that has arrived; nil: the leader has no cursor
	cursor   Cursor
	hasSent  bool // a response of the cursor's run
}

type toyRunFetch struct {
	*toyFetch
	run RunID
}

type toyRunResponse struct {
	*toyResponse
	run RunID
}

// maxUnderWay limits the fetches of a stream that have not arrived, and likewise its responses.
const maxUnderWay = 2

func (e *explorer) expandStream(w *world, i int, try func(string, int, int, func(*world) bool)) {
	if e.runs == 0 || i != e.streamer {
		return
	}
	b := &w.brokers[i]
	s := &b.stream
	if b.follower != nil && len(s.fetches) < maxUnderWay {
		try("begins a run", i, 0, func(n *world) bool { return n.fetchInStream(i) && n.runs <= e.runs })
	}
	if len(s.fetches) > 0 {
		try("its fetch arrives in the stream", i, 0, func(n *world) bool { n.arriveInStream(i); return true })
	}
	if s.named != nil && !s.cursor.IsHalted() && len(s.responses) < maxUnderWay {
		try("its leader sends in the stream", i, 0, func(n *world) bool { return n.sendInStream(i) })
	}
	if b.follower != nil && len(s.responses) > 0 && len(s.fetches) < maxUnderWay {
		try("handles a response of the stream", i, 0, func(n *world) bool {
			n.handleInStream(i)
			return n.runs <= e.runs || n.fault != ""
		})
	}
}

// fetchInStream sends a follower's position, and reports whether that begins a run.
func (w *world) fetchInStream(i int) (hasBegun bool) {
	s, q := &w.brokers[i].stream, w.nextFetch(i)
	if s.isBroken || s.last != nil && s.last.to != q.to {
		*s = toyStream{}
	}
	if hasBegun = s.run.Fetch(q.epoch, q.at, RunID(w.runs)); hasBegun {
		w.runs++
	}
	if hasBegun || *q != *s.last {
		s.fetches = append(slices.Clip(s.fetches), toyRunFetch{q, s.run.ID()})
	}
	s.last = q
	return hasBegun
}

// readInStream returns what the leader would send next, or nil if it does not lead in the run's epoch.
func (w *world) readInStream(s *toyStream) *toyResponse {
	unsent := *s.named
	unsent.at = s.cursor.Next()
	return w.read(&unsent)
}

func (w *world) arriveInStream(i int) {
	s := &w.brokers[i].stream
	q := s.fetches[0]
	s.fetches = s.fetches[1:]
	if s.named == nil {
		s.cursor = NewCursor(q.run, q.at)
	} else if hasBegun := s.cursor.Fetched(q.run, q.at); hasBegun {
		s.hasSent = false
	}
	s.named = q.toyFetch
	if a := w.readInStream(s); !s.cursor.IsHalted() && a != nil && a.agrees() {
		w.countFetch(i, s.named, s.cursor.Confirmed())
	}
}

// sendInStream sends one record, or the first response of a run. It returns false if there is neither.
func (w *world) sendInStream(i int) bool {
	s := &w.brokers[i].stream
	a := w.readInStream(s)
	switch {
	case a == nil:
		return false // a real broker sends an error, and the follower begins another run
	case !a.agrees():
		s.cursor.Halt()
	case len(a.records) > 0:
		a.records, a.response.RecordBytes = a.records[:1], 1
		s.cursor.Sent(*a.end())
	case s.hasSent:
		return false
	}
	s.hasSent = true
	s.responses = append(slices.Clip(s.responses), toyRunResponse{a, s.cursor.Run()})
	return true
}

// end returns the position behind the records of a response, or nil if it has none.
func (a *toyResponse) end() *logcopy.Position {
	if len(a.records) == 0 {
		return nil
	}
	return &logcopy.Position{Offset: a.fetchedFrom.Offset + wire.Offset(len(a.records)), LastEpoch: a.records[len(a.records)-1].epoch}
}

// handleInStream makes a follower handle the oldest response, and send the fetch that follows each.
func (w *world) handleInStream(i int) {
	s := &w.brokers[i].stream
	a := s.responses[0]
	s.responses = s.responses[1:]
	if s.run.Has(a.run) {
		if a.epoch != s.last.epoch || a.fetchedFrom != s.last.at {
			w.fail("a follower takes a response of its stream that does not answer its last fetch")
		}
		// The response does not say what it answers. The follower takes it for the answer to its last fetch.
		answer := *a.toyResponse
		answer.epoch, answer.fetchedFrom = s.last.epoch, s.last.at
		s.run.Handled(w.handleResponse(i, &answer), a.end())
	}
	w.fetchInStream(i)
}

// breakStreams ends the streams of a broker whose process has ended. What it has sent may still arrive.
func (w *world) breakStreams(i int) {
	w.brokers[i].stream = toyStream{}
	for k := range w.brokers {
		if s := &w.brokers[k].stream; s.last != nil && int(s.last.to) == i {
			*s = toyStream{run: s.run, last: s.last, responses: s.responses, isBroken: true}
		}
	}
}

func (x *encoder) position(p logcopy.Position) { x.put(int64(p.Offset), int64(p.LastEpoch)) }

func (x *encoder) stream(s *toyStream) {
	if x.flag(s.last != nil); s.last == nil {
		return
	}
	x.fetch(s.last)
	x.flag(s.isBroken)
	x.flag(s.run.isOpen)
	x.put(int64(s.run.id), int64(s.run.epoch), int64(len(s.fetches)), int64(len(s.responses)))
	x.position(s.run.next)
	for _, q := range s.fetches {
		x.fetch(q.toyFetch)
		x.put(int64(q.run))
	}
	for _, a := range s.responses {
		x.response(a.toyResponse)
		x.put(int64(a.run))
	}
	if x.flag(s.named != nil); s.named == nil {
		return
	}
	x.fetch(s.named)
	x.flag(s.hasSent)
	x.flag(s.cursor.isHalted)
	x.put(int64(s.cursor.run))
	x.position(s.cursor.confirmed)
	x.position(s.cursor.sent)
}
