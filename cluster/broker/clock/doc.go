// Package clock gives each node the time of day that most nodes agree on. Deletion by age, the stamps
// that it goes by, and the checks of timestamps use this time, so that one wrong clock deletes
// nothing. Leases and timeouts do not: they use the monotonic clock.
//
// Each heartbeat has a [Reading] of the broker's wall clock, so the agreement needs no message of its
// own. The controller keeps the readings in a [Tally], relative to its monotonic clock. Its own wall
// clock is one reading among the others. The response has a [Verdict], which the broker's [Clock]
// carries forward on the monotonic clock.
//
// # What if
//
//   - a clock is wrong, or steps: the node goes on with the agreed time. The controller sets it aside;
//   - the cluster has one broker: it goes by its own clock;
//   - brokers are down: their last readings count until the controller changes, unless they were far
//     off. So the survivor of two nodes goes on deleting, and waits if it starts alone;
//   - half of the brokers or more are gone: the others have an agreement once all of them, and at
//     least two, have agreed for a session;
//   - there is no agreement of either kind, or there is no controller: deletion by age waits.
//     A node that had an agreed time stamps with that. Another one uses the controller's guess;
//   - most clocks are set: the agreed time follows them, also backwards;
//   - a machine is suspended: its monotonic clock stands still, so its time is too early until its
//     next heartbeat. It is not unfenced before that. If no agreement follows, it takes the controller's
//     guess when the old agreement expires.
package clock

import "time"

const (
	// Tolerance is how far clocks that agree may be apart. It is wide, since clocks that only drift
	// must not stop retention.
	Tolerance = time.Minute
	// precision is the difference below which two times count as the same. A reading takes time to
	// arrive, so a good clock is more exact than a verdict.
	precision = 2 * time.Second
)

// Reading is what a broker reports with a heartbeat. Times are milliseconds since 1970.
type Reading struct {
	OwnMs   int64 `json:"OwnMs"`   // by its wall clock
	InUseMs int64 `json:"InUseMs"` // what it stamps with
	// WasAgreed says that InUseMs is carried forward from a time that most nodes agreed on.
	WasAgreed bool `json:"WasAgreed"`
}

// Basis says what the time of a [Verdict] rests on.
type Basis string

// These are the values of [Basis].
const (
	Alone    Basis = "alone"    // the cluster has one broker, which goes by its own clock
	Majority Basis = "majority" // most brokers agree, or all that are up
	Earlier  Basis = "earlier"  // no majority agrees, but a clock still matches an earlier agreement
	// Latest is the latest of clocks that disagree. A stamp that is too late keeps a record longer, and
	// one that is too early would delete it.
	Latest Basis = "latest"
)

// Verdict is the controller's response to a [Reading].
type Verdict struct {
	NowMs int64 `json:"NowMs"`
	Basis Basis `json:"Basis"`
}

// isWithin reports whether two times in milliseconds are at most a distance apart.
func isWithin(aMs, bMs int64, distance time.Duration) bool {
	return max(aMs-bMs, bMs-aMs) <= distance.Milliseconds()
}
