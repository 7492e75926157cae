package listen

import (
	"sync/atomic"
	"time"
)

// RequestLimits has options that can change while listeners run. Any goroutine may use it. Until
// Set is called, the values in [Options] count.
type RequestLimits struct{ maxProduceFrame, idleTimeout atomic.Int64 }

// Set replaces Options.MaxProduceFrame and Options.IdleTimeout, also for open connections.
func (l *RequestLimits) Set(maxProduceFrame int, idleTimeout time.Duration) {
	l.maxProduceFrame.Store(int64(maxProduceFrame))
	l.idleTimeout.Store(int64(idleTimeout))
}

func (o *Options) maxProduceFrame() int {
	if o.Limits != nil {
		if n := o.Limits.maxProduceFrame.Load(); n > 0 {
			return int(n)
		}
	}
	return o.MaxProduceFrame
}

func (o *Options) idleTimeout() time.Duration {
	if o.Limits != nil {
		if d := o.Limits.idleTimeout.Load(); d > 0 {
			return time.Duration(d)
		}
	}
	return o.IdleTimeout
}
