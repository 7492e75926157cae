package recordcmd

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// If a run with --until end gets no records, it asks the leaders for their end offsets. It must not
// end as soon as the leaders have answered, since the client may still be waiting for a leader that
// is gone.
func TestARunIsNotOverWhileALeaderMayHaveChanged(t *testing.T) {
	t.Parallel()
	e := newEndOffsets()
	for n := 1; ; n++ {
		mustAsk, over := e.countEmptyPoll()
		if mustAsk != (over || n == pollsBeforeCheck) {
			t.Fatalf("after %d polls without a record, the leaders are asked: %t; want that once before the end, and at the end", n, mustAsk)
		}
		if over != (time.Duration(n-pollsBeforeCheck)*pollTimeout > 10*time.Second) {
			t.Fatalf("after %d polls without a record, the run is over: %t; want false until the polls after the check of the leaders have taken more than 10 s, and then true", n, over)
		}
		if over {
			return
		}
	}
}

func TestPollsDuringAThrottleDoNotEndARun(t *testing.T) {
	t.Parallel()
	e := newEndOffsets()
	e.OnBrokerThrottle(kgo.BrokerMetadata{}, time.Hour, true)
	for range 3 * (pollsBeforeCheck + pollsAfterCheck) {
		if _, over := e.countEmptyPoll(); over {
			t.Fatal("the run is over while its client is throttled; want it to wait for its records")
		}
	}
}
