package failures

import (
	"context"
	"os/exec"
	"sync"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

// Between its fork and its exec, a child process has copies of a stopped node's lock files and
// sockets. The test does not run in parallel, since its children would hold the ports of other tests.
func TestANodeRestartsWhileItsProgramStartsProcesses(t *testing.T) {
	n := kraftgotest.Start(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer cancel()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 10 {
		n.Restart()
	}
}
