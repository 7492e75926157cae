package admincall

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

func TestReasonsKeepTheirReleasedForm(t *testing.T) {
	const underMin = "writes with acks=all are refused: 1 replicas are in sync, and min.insync.replicas is 2"
	if got := UnderMinISRFault(1, 2); got != underMin {
		t.Errorf("got %q, want %q", got, underMin)
	}
	for fault, want := range map[string]FaultCause{underMin: UnderMinISR, "append failed: write 0.log: no space left on device": NoSpace, "read failed": OtherFault} {
		if got := CauseOf(fault); got != want {
			t.Errorf("%q has the cause %d, want %d", fault, got, want)
		}
	}
	const delay = "broker 2 has not compacted its replica up to offset 7, and broker 13 has not compacted its replica up to offset 7"
	if got, ids := RemovalDelayBy([]wire.BrokerID{2, 13}, 7), DelayingBrokers(delay); got != delay || !slices.Equal(ids, []int32{2, 13}) {
		t.Errorf("got %q and the brokers %v, want %q with both brokers", got, ids, delay)
	}
}
