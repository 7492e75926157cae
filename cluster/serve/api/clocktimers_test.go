package api

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestADelayCountsFromTheLaterOfTwoPlausibleTimes(t *testing.T) {
	const agreed = 1_000_000
	for ownAheadMs, want := range map[int64]wire.Timestamp{-3000: agreed, 0: agreed, 3000: agreed + 3000, 90_000: agreed} {
		if got := (stamp{at: agreed, isAgreed: true, ownAheadMs: ownAheadMs}).forTimers().at; got != want {
			t.Errorf("with a clock that is %d ms ahead, the time is %d, want %d", ownAheadMs, got, want)
		}
	}
}
