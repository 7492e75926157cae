package tokenbucket

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// The test compares the allowance with the level of a token bucket in floating-point numbers, while
// the rate changes and bytes are copied at random. If the rate is not 0, WaitTime returns the
// shortest time after which more may be copied.
func TestQuotaAllowsAsMuchAsATokenBucket(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rates := rapid.OneOf(rapid.Int64Range(0, 20), rapid.Int64Range(1, 1<<40), rapid.Just[int64](Unlimited), rapid.Just[int64](-1))
		q := NewQuota()
		now := time.Duration(rapid.Int64Range(0, 1<<40).Draw(t, "begin"))
		// level is how many bytes may be copied, in floating-point numbers.
		rate := int64(Unlimited)
		level := 0.0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 3).Draw(t, "what") {
			case 0:
				before := rate
				if rate = rates.Draw(t, "rate"); rate < 0 {
					rate = Unlimited
				}
				if before == Unlimited {
					level = 0
				}
				level = min(level, float64(max(rate, 1)))
				if q.SetRate(now, rate); q.Rate() != rate {
					t.Fatalf("rate %d, want %d", q.Rate(), rate)
				}
			case 1:
				d := time.Duration(rapid.Int64Range(0, int64(20*time.Second)).Draw(t, "passed"))
				now += d
				if rate != Unlimited {
					level = min(level+float64(rate)*d.Seconds(), float64(max(rate, 1)))
				}
			default:
				allowed := q.Allowance(now)
				if rate == Unlimited {
					if allowed != Unlimited || q.WaitTime(now) != 0 {
						t.Fatalf("without a limit: %d bytes allowed, wait %v; want Unlimited and 0", allowed, q.WaitTime(now))
					}
					break
				}
				if allowed > 0 && float64(allowed) > level+1+1e-9*math.Abs(level) {
					t.Fatalf("%d bytes allowed, want at most %.3f", allowed, level)
				}
				if allowed == 0 {
					checkWait(t, q, now)
					break
				}
				bytes := min(allowed, rapid.Int64Range(1, 1<<41).Draw(t, "bytes")) + rapid.SampledFrom([]int64{0, 0, 1, 1 << 20}).Draw(t, "beyond")
				q.Spend(now, bytes)
				level -= float64(bytes)
			}
		}
	})
}

// checkWait checks the result of WaitTime for a quota that is exceeded.
func checkWait(t *rapid.T, q Quota, now time.Duration) {
	d := q.WaitTime(now)
	if q.rate == 0 {
		if d != Never {
			t.Fatalf("wait %v for a rate of 0, want Never", d)
		}
		return
	}
	if d <= 0 || d > Never-now {
		t.Fatalf("wait %v for an exceeded quota, want more than 0, and not Never", d)
	}
	early := q
	if n := early.Allowance(now + d - 1); n != 0 {
		t.Fatalf("%d bytes allowed before the wait of %v is over", n, d)
	}
	if n := q.Allowance(now + d); n <= 0 {
		t.Fatalf("nothing allowed after the wait of %v: %+v", d, q)
	}
}

// Each step of the table sets a rate, compares the allowance, copies bytes, and then compares the
// wait.
func TestQuotaStepByStep(t *testing.T) {
	q := NewQuota()
	const s, ms = time.Second, time.Millisecond
	for i, step := range []struct {
		at      time.Duration
		rate    int64         // the new rate; 0: unchanged
		allowed int64         // the wanted allowance
		spend   int64         // bytes that are copied then
		wait    time.Duration // the wanted wait after that
	}{
		{5 * s, 0, Unlimited, 1 << 40, 0},
		{6 * s, 1000, 0, 0, 100 * ms},               // a limit starts with an empty bucket
		{6*s + 50*ms, 0, 0, 0, 50 * ms},             // the level is below minAllowance
		{6*s + 100*ms, 0, 100, 0, 0},                //
		{6*s + 100*ms, 0, 100, 600, 600 * ms},       // a batch is larger than the allowance
		{6*s + 699*ms, 0, 0, 0, 1 * ms},             //
		{60 * s, 0, 1000, 1000, 100 * ms},           // the bucket has room for the bytes of one second
		{61 * s, 0, 1000, 5000, 4100 * ms},          //
		{61 * s, 100_000, 0, 0, 140 * ms},           // with a higher rate the wait is shorter
		{61*s + 140*ms, 0, 10_000, 0, 0},            //
		{62 * s, 10, 10, 0, 0},                      // the bucket of a lower rate holds less
		{62 * s, -1, Unlimited, 5, 0},               //
		{63 * s, math.MaxInt64 - 1, 0, 0, 100 * ms}, // practically unlimited
	} {
		if step.rate != 0 {
			q.SetRate(step.at, step.rate)
		}
		allowed := q.Allowance(step.at)
		q.Spend(step.at, step.spend)
		if wait := q.WaitTime(step.at); allowed != step.allowed || wait != step.wait {
			t.Errorf("step %d: %d bytes allowed, want %d; then wait %v, want %v", i, allowed, step.allowed, wait, step.wait)
		}
	}
}
