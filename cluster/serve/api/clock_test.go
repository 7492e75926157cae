package api

import (
	"math"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
)

func TestATimestampThatIsRightByEitherClockIsAccepted(t *testing.T) {
	const agreedMs, unlimited = 1_000_000, math.MaxInt64
	for _, c := range []struct{ ownAheadMs, limit, wantBefore, wantAfter int64 }{
		{0, 10, 10, 10}, {500, 10, 10, 510}, {-500, 10, 510, 10},
		{500, unlimited, unlimited, unlimited}, {-500, unlimited, unlimited, unlimited},
	} {
		b := &Broker{
			Now:        func() time.Time { return time.UnixMilli(agreedMs + c.ownAheadMs) },
			AgreedTime: func() (time.Time, bool) { return time.UnixMilli(agreedMs), true },
		}
		o := validationOptions(&replica.Partition{}, &replica.Settings{TimestampBeforeMs: c.limit, TimestampAfterMs: c.limit}, 9, b.stamp(), nil)
		if o.Now != agreedMs || o.TimestampBeforeMax != c.wantBefore || o.TimestampAfterMax != c.wantAfter {
			t.Errorf("%+v: got %d ms before and %d ms after %d", c, o.TimestampBeforeMax, o.TimestampAfterMax, o.Now)
		}
	}
}
