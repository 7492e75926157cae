package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxBytes bounds the lines that wait. One request may log thousands of changes at once, and a
	// sound log must lose none of them.
	maxBytes = 4 << 20
	// lineOverhead is about the memory that a line takes beside its text.
	lineOverhead = 128
	// lastLines is how many lines Close keeps if there is no time for all.
	lastLines = 10
	// MaxWait bounds Flush and Close.
	MaxWait = time.Second
)

type line struct {
	write   func() error
	size    int
	addedAt time.Time
}

// Queue has the lines that wait for one destination. Its zero value is ready, and any goroutine may
// use it. It has a goroutine only while it has lines.
type Queue struct {
	mu       sync.Mutex // never held during a write
	lines    []line
	bytes    int
	isClosed bool

	drained    chan struct{} // closed when the goroutine ends; nil: none runs
	oldest     time.Time     // when the line was added that the goroutine writes
	writeBegun time.Time

	reporter            slog.Handler
	dropped, unreported int64
	failure             error
}

// Status says whether a log flows.
type Status struct {
	Delay   time.Duration // how long the oldest line has waited; 0: all are written
	Dropped int64         // lines, since the queue was made
	Failure error         // of the last write
}

// Status returns the present state of the queue.
func (q *Queue) Status() Status {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := Status{Dropped: q.dropped, Failure: q.failure}
	if q.drained != nil {
		s.Delay = time.Since(q.oldest)
	}
	return s
}

func (q *Queue) add(size int, write func() error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isClosed {
		return
	}
	l := line{write: write, size: size + lineOverhead, addedAt: time.Now()}
	if q.drained == nil {
		q.drained = make(chan struct{})
		q.oldest, q.writeBegun = l.addedAt, l.addedAt
		go q.drain(l, q.unreported, q.reporter)
		return
	}
	for len(q.lines) > 0 && q.bytes+l.size > maxBytes {
		q.keepNewest(len(q.lines) - 1)
	}
	q.lines = append(q.lines, l)
	q.bytes += l.size
}

// takeOldest removes a line. The caller holds mu.
func (q *Queue) takeOldest() line {
	l := q.lines[0]
	q.lines[0] = line{}
	q.lines = q.lines[1:]
	q.bytes -= l.size
	return l
}

// keepNewest drops all but count lines. The caller holds mu.
func (q *Queue) keepNewest(count int) {
	for len(q.lines) > count {
		q.takeOldest()
		q.dropped++
		q.unreported++
	}
}

// drain writes l, and then the lines that wait. gap is the number of lines that are missing before l.
func (q *Queue) drain(l line, gap int64, reporter slog.Handler) {
	for {
		isReported := gap > 0 && reportGap(reporter, gap)
		err := l.write()

		q.mu.Lock()
		if isReported {
			q.unreported -= gap
		}
		q.failure = err
		if err != nil {
			q.dropped++
			q.unreported++
		}
		if len(q.lines) == 0 {
			close(q.drained)
			q.drained, q.lines = nil, nil
			q.mu.Unlock()
			return
		}
		l = q.takeOldest()
		q.oldest, q.writeBegun = l.addedAt, time.Now()
		gap, reporter = q.unreported, q.reporter
		q.mu.Unlock()
	}
}

// reportGap logs that lines are missing, whatever the level of the log is.
func reportGap(h slog.Handler, count int64) (isWritten bool) {
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "log lines were dropped, since the log could not be written", 0)
	r.AddAttrs(slog.Int64("count", count))
	return h != nil && h.Handle(context.Background(), r) == nil
}

// Flush waits until no line is left, for MaxWait at most, and reports whether none is.
func (q *Queue) Flush() bool { return q.await(MaxWait) }

// await is Flush with another limit. It does not wait for a write that is older than MaxWait, so the
// waits of several callers for a blocked log do not add up.
func (q *Queue) await(limit time.Duration) bool {
	q.mu.Lock()
	drained := q.drained
	limit = min(limit, MaxWait-time.Since(q.writeBegun))
	q.mu.Unlock()
	if drained == nil {
		return true
	}
	select {
	case <-drained:
		return true
	case <-time.After(limit):
		return false
	}
}

// Close waits like Flush, and drops what is left, and all later lines. After half of the time it
// skips to the last lines, so that a slow reader too learns why the node has ended.
func (q *Queue) Close() {
	for _, kept := range []int{lastLines, 0} {
		q.await(MaxWait / 2)
		q.mu.Lock()
		q.isClosed = true
		q.keepNewest(kept)
		q.mu.Unlock()
	}
}

// Writer is a stream behind a queue. Each write counts as a line.
type Writer struct {
	*Queue
	stream io.Writer
}

// NewWriter returns a writer with a queue of its own.
func NewWriter(stream io.Writer) *Writer { return &Writer{&Queue{}, stream} }

// Write implements [io.Writer]. It neither waits nor fails.
func (w *Writer) Write(p []byte) (int, error) {
	text := bytes.Clone(p)
	w.add(len(text), func() error {
		_, err := w.stream.Write(text)
		return err
	})
	return len(p), nil
}

// Unwrap returns the stream itself.
func (w *Writer) Unwrap() io.Writer { return w.stream }

// ReportGapsTo sets the handler for the line about dropped lines. It must write to the stream itself.
func (w *Writer) ReportGapsTo(h slog.Handler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reporter = h
}
