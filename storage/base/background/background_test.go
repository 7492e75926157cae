package background

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyALastingTroubleCounts(t *testing.T) {
	const now = time.Hour
	failed := func(attempts int, span time.Duration) evidence {
		return evidence{failures: map[string]failure{"a": {attempts: attempts, firstAt: time.Minute, lastAt: time.Minute + span}}}
	}
	for _, c := range []struct {
		name                 string
		evidence             evidence
		isFailing, isOverdue bool
	}{
		{"at rest since the start", evidence{}, false, false},
		{"not yet due", evidence{isExpected: true, expectedAt: 2 * now}, false, false},
		{"a little late", evidence{isExpected: true, expectedAt: now - 5*time.Minute}, false, false},
		{"far too late", evidence{isExpected: true, expectedAt: now - 5*time.Minute - 1}, false, true},
		{"one old failure", failed(1, 0), false, false},
		{"two failures far apart", failed(2, 30*time.Minute), false, false},
		{"a burst of failures", failed(1000, time.Minute-1), false, false},
		{"failures for a minute", failed(3, time.Minute), true, false},
	} {
		failing, isOverdue := defaultLimits.judge(c.evidence, now)
		if (len(failing) > 0) != c.isFailing || isOverdue != c.isOverdue {
			t.Errorf("%s: failing %v, overdue %v; want %v, %v", c.name, failing, isOverdue, c.isFailing, c.isOverdue)
		}
	}
}

func TestAFailureEndsOnlyWithItsPart(t *testing.T) {
	for name, end := range map[string]func(*Worker, context.CancelFunc){
		"success":   func(w *Worker, _ context.CancelFunc) { w.Report("t-0", nil) },
		"Forget":    func(w *Worker, _ context.CancelFunc) { w.Forget("t-0") },
		"KeepOnly":  func(w *Worker, _ context.CancelFunc) { w.KeepOnly(map[string]bool{"t-1": true}) },
		"End":       func(w *Worker, _ context.CancelFunc) { w.End() },
		"a context": func(_ *Worker, cancel context.CancelFunc) { cancel() },
	} {
		synctest.Test(t, func(t *testing.T) {
			b := NewTaskStatuses()
			go b.Run(t.Context())
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			w := b.Start(ctx, Scrubbing, "/logs")
			for range 3 {
				w.Report("t-0", errors.New("no way to https://u:p@host/"))
				time.Sleep(30 * time.Second)
				w.Report("t-1", nil)
				w.KeepOnly(map[string]bool{"t-0": true})
				w.Rest()
			}
			want := Status{Kind: Scrubbing, ErrorAgeMs: 30_000, Failing: Trouble{1, "/logs: t-0: no way to https://host/"}}
			if got := b.Statuses()[0]; got != want {
				t.Fatalf("status %+v, want %+v", got, want)
			}
			end(w, cancel)
			if got := b.Statuses()[0].Failing; got.Count != 0 {
				t.Errorf("after %s: %+v fails, want nothing", name, got)
			}
		})
	}
}

func TestOnlyAWorkerThatCouldMakeProgressIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewTaskStatuses()
		w := b.Start(t.Context(), Compaction, "")
		after := func(d time.Duration, what string, want int) {
			t.Helper()
			time.Sleep(d)
			if got := b.Statuses()[0].Overdue.Count; got != want {
				t.Fatalf("%s: %d overdue, want %d", what, got, want)
			}
		}
		w.Expect(0)
		after(time.Hour, "a process whose goroutines did not run", 0)
		go b.Run(t.Context())
		for range 20 {
			after(4*time.Minute, "a long run with progress", 0)
			w.Progress()
		}
		after(6*time.Minute, "a run that hangs", 1)
		w.Rest()
		w.Progress()
		after(time.Hour, "at rest", 0)
		w.Expect(math.MaxInt64)
		after(time.Hour, "the longest pause", 0)
	})
}

func TestExamplesAreShortAndLackTheSecretsOfURLs(t *testing.T) {
	for text, want := range map[string]string{
		"from https://me:p@ss@idp/keys?key=secret: refused": "from https://idp/keys: refused",
		`Get "http://s3/a?X-Amz-Signature=1": EOF`:          `Get "http://s3/a": EOF`,
		"is a@b there? no":        "is a@b there? no",
		strings.Repeat("x", 9000): strings.Repeat("x", maxExampleBytes) + "...",
	} {
		if got := redact(text); got != want {
			t.Errorf("redact(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestThePauseGrowsWithTheFailure(t *testing.T) {
	var b Backoff
	for _, c := range []struct{ failingFor, pause time.Duration }{{0, RetryPause}, {time.Minute, 30 * time.Second}, {time.Hour, maxPause}} {
		now := time.Unix(1, 0).Add(c.failingFor)
		b.Fail(now)
		if b.IsDue(now.Add(c.pause-1)) || !b.IsDue(now.Add(c.pause)) {
			t.Errorf("after failing for %s the pause is %s, want %s", c.failingFor, b.retryAt.Sub(now), c.pause)
		}
	}
}
