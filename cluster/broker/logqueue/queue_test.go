package logqueue

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// stream is a destination that calls before for each write.
type stream struct {
	before func() error
	mu     sync.Mutex
	text   strings.Builder
}

func (s *stream) Write(p []byte) (int, error) {
	if err := s.before(); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *stream) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

func blockedStream() (_ *stream, unblock func()) {
	open := make(chan struct{})
	return &stream{before: func() error { <-open; return nil }}, func() { close(open) }
}

func reportingWriter(s *stream) *Writer {
	w := NewWriter(s)
	w.ReportGapsTo(slog.NewTextHandler(s, nil))
	return w
}

func TestBlockedLogKeepsTheNewestLinesAndCountsTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, unblock := blockedStream()
		w := reportingWriter(s)
		for i := range 10 {
			fmt.Fprintln(w, strings.Repeat(" ", maxBytes/4), i)
		}
		<-time.After(time.Minute)
		if got, want := w.Status(), (Status{Delay: time.Minute, Dropped: 6}); got != want {
			t.Errorf("the status is %+v, want %+v", got, want)
		}
		unblock()
		synctest.Wait()
		got := strings.Join(strings.Fields(s.String()), " ")
		if !strings.HasPrefix(got, "0 time=") || !strings.HasSuffix(got, "count=6 7 8 9") || w.Status().Delay != 0 {
			t.Errorf("got %q and %+v; want line 0, a gap of 6, lines 7 to 9, and no delay", got, w.Status())
		}
	})
}

func TestFailedWritesAreReportedOnceTheLogFlows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stream{}
		w := reportingWriter(s)
		for i, err := range []error{io.ErrClosedPipe, io.ErrClosedPipe, nil, nil} {
			s.before = func() error { return err }
			fmt.Fprintln(w, i)
			if !w.Flush() || w.Status().Failure != err {
				t.Errorf("line %d: the status is %+v, want the failure %v", i, w.Status(), err)
			}
		}
		if !strings.HasSuffix(s.String(), "count=2\n2\n3\n") {
			t.Errorf("got %q, want a gap of 2 and the last two lines", s)
		}
	})
}

func TestWaitsForABlockedLogDoNotAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, unblock := blockedStream()
		w := NewWriter(s)
		begun := time.Now()
		fmt.Fprint(w, "first")
		fmt.Fprint(w, "second")
		isFlushed := w.Flush()
		w.Close()
		fmt.Fprint(w, "late")
		unblock()
		synctest.Wait()
		if isFlushed || time.Since(begun) != MaxWait || s.String() != "first" {
			t.Errorf("flushed: %t, after %s, with %q; want false, %s, and the first line", isFlushed, time.Since(begun), s, MaxWait)
		}
	})
}

func TestSlowReaderGetsTheLastLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stream{before: func() error { <-time.After(30 * time.Millisecond); return nil }}
		w := reportingWriter(s)
		begun := time.Now()
		for i := range 1000 {
			fmt.Fprintln(w, i)
		}
		w.Close()
		if time.Since(begun) > MaxWait || !strings.Contains(s.String(), "count=973\n990\n") || !strings.HasSuffix(s.String(), "999\n") {
			t.Errorf("got %q after %s, want a gap and the last lines within %s", s, time.Since(begun), MaxWait)
		}
	})
}

func TestRecordsHaveTheValuesOfTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, unblock := blockedStream()
		log, _, end := Protect(t.Context(), slog.New(slog.NewJSONHandler(s, nil)))
		log.Info("first")
		type id int32
		list := []id{1, 2}
		table := map[string]int{"a": 1}
		log.With("node", 1).WithGroup("g").Info("second", "id", id(7), "error", io.EOF, "none", nil, "table", table, slog.Group("in", "list", list))
		clear(list)
		clear(table)
		unblock()
		end()
		if want := `"node":1,"g":{"id":7,"error":"EOF","none":null,"table":"map[a:1]","in":{"list":[1,2]}}`; !strings.Contains(s.String(), want) {
			t.Errorf("got %s, want %s", s, want)
		}
	})
}
