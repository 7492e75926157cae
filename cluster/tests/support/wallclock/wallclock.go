// Package wallclock lets tests imitate a machine that wakes from a suspend, or whose clock is set.
package wallclock

import (
	"time"
	"unsafe"
)

// Step returns t with its wall clock moved by whole seconds, and with the same reading of the
// monotonic clock. The parameter t must come from [time.Now]. Package time has no function for
// this, so Step changes the value's first word, and panics if that has another result.
func Step(t time.Time, by time.Duration) time.Time {
	const nanosecondBits = 30 // the seconds are above them
	stepped := t
	*(*int64)(unsafe.Pointer(&stepped)) += int64(by/time.Second) << nanosecondBits
	if stepped.Sub(t) != 0 || stepped.Round(0).Sub(t.Round(0)) != by {
		panic("wallclock: the time has no monotonic reading, or time.Time has another layout")
	}
	return stepped
}
