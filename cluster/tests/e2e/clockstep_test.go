package e2e

import (
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// stepClock makes the wall clock of a running node wrong, until undo is called or the process ends.
func (p *process) stepClock(by time.Duration) (undo func()) {
	tier.NeedsLinux(p.t, "/proc")
	set := func(skew time.Duration) {
		p.suspend()
		defer p.cmd.Process.Signal(syscall.SIGCONT)
		if err := chaos.SetClockSkew(p.cmd.Process.Pid, skew); err != nil {
			p.t.Fatal(err)
		}
	}
	set(by)
	return func() { set(0) }
}
