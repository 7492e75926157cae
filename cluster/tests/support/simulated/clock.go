package simulated

import (
	"sync/atomic"
	"time"
)

// Clock is the wall clock of a machine, which can be wrong. The zero value is right.
type Clock struct{ offset atomic.Int64 }

// SetOffset steps the clock, so that it is ahead of the true time by d.
func (c *Clock) SetOffset(d time.Duration) { c.offset.Store(int64(d)) }

// Offset returns how far the clock is ahead.
func (c *Clock) Offset() time.Duration { return time.Duration(c.offset.Load()) }

// Now reads the clock.
func (c *Clock) Now() time.Time { return time.Now().Add(c.Offset()) }
