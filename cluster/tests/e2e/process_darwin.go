package e2e

import (
	"os/exec"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

func (p *process) awaitSuspended() error {
	tier.NeedsLinux(p.t, "waitid")
	return nil
}

func isolate(t testing.TB, _ *exec.Cmd) { tier.NeedsLinux(t, "namespaces") }
