package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// While a process is being killed, its listener may reset the first connections, and refuse only
// the later ones. A reset does not show whether the broker is dead. So the broker is probed again,
// at most maxProbes times.
func TestABrokerIsProbedUntilTheResultIsClear(t *testing.T) {
	unclear := errors.New("connection reset by peer")
	for name, c := range map[string]struct {
		probeErrors []error // of the probes, in order; nil: the result is clear
		lives       bool    // the clear result: the broker is alive; not used if no result is clear
		wantDead    bool
	}{
		"refused at once":      {[]error{nil}, false, true},
		"reset, then refused":  {[]error{unclear, unclear, nil}, false, true},
		"reset, then accepted": {[]error{unclear, nil}, true, false},
		"never clear":          {[]error{unclear, unclear, unclear, unclear, unclear, unclear}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			probes := 0
			l := NewSupervisor(SupervisorOptions{Log: slog.New(slog.DiscardHandler), Probe: func(context.Context, *metadata.BrokerInfo) (bool, error) {
				probes++
				return c.lives, c.probeErrors[probes-1]
			}})
			if got := l.isCertainlyDead(t.Context(), &metadata.BrokerInfo{}); got != c.wantDead || probes != len(c.probeErrors) {
				t.Fatalf("isCertainlyDead returned %v after %d probes, want %v after %d", got, probes, c.wantDead, len(c.probeErrors))
			}
		})
	}
}
