package lifecycle

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/wire"
)

// A broker that was suspended for longer than its session serves no reads when it resumes. Before
// it serves them again, the controller must have answered a heartbeat, and the metadata that the
// controller had then must have taken effect on the broker. If a broker was not suspended, and
// there is no controller, it still serves reads, but Alive returns false.
func TestABrokerSuspendedPastItsSessionServesNoReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var applied atomic.Int64
		a := &Agent{start: time.Now(), opts: AgentOptions{SessionTimeout: 9 * time.Second, Applied: func() wire.Index { return wire.Index(applied.Load()) }}}
		a.suspensions.limit = time.Second
		now := func() time.Duration { return time.Since(a.start) }
		// runFor lets time pass while the process runs: tick is called several times within the
		// limit.
		runFor := func(d time.Duration) {
			for end := now() + d; now() < end; a.suspensions.tick(now()) {
				<-time.After(200 * time.Millisecond)
			}
		}
		// suspendFor lets time pass while the process is suspended: tick is not called.
		suspendFor := func(d time.Duration) { <-time.After(d) }
		expect := func(what string, alive, mayServeReads bool) {
			t.Helper()
			if a.Alive() != alive || a.MayServeReads() != mayServeReads {
				t.Errorf("%s: Alive is %v and MayServeReads is %v, want %v and %v", what, a.Alive(), a.MayServeReads(), alive, mayServeReads)
			}
		}
		applied.Store(7)
		a.updateSession(now(), HeartbeatResponse{Applied: 7})
		expect("after a heartbeat", true, true)
		a.updateSession(now(), HeartbeatResponse{Applied: 8})
		expect("in its session, with metadata a little behind", true, true)
		suspendFor(5 * time.Second)
		expect("resumed within its session", true, true)
		runFor(5 * time.Second)
		expect("running through the end of its session", false, true)

		a.updateSession(now(), HeartbeatResponse{Applied: 12})
		expect("in a new session, before the controller's metadata has taken effect", false, false)
		applied.Store(12)
		expect("in a new session, after the controller's metadata has taken effect", true, true)

		sent := now()
		suspendFor(10 * time.Second)
		expect("resumed after its session", false, false)
		runFor(time.Second)
		expect("running for a second, without a heartbeat", false, false)
		a.updateSession(sent, HeartbeatResponse{Applied: 12})
		expect("a response to a heartbeat sent before the suspension", false, false)
		a.updateSession(now(), HeartbeatResponse{Fenced: true, Applied: 15})
		expect("fenced", false, false)
		a.updateSession(now(), HeartbeatResponse{Applied: 16})
		expect("unfenced, before the controller's metadata has taken effect", false, false)
		applied.Store(16)
		expect("unfenced, after the controller's metadata has taken effect", true, true)
		a.updateSession(now(), HeartbeatResponse{Applied: 17})
		runFor(20 * time.Second)
		expect("the controller is gone, long after the suspension", false, true)
	})
}
