package servecmd

import (
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestContainerSaysWhatItsHostCannotReach(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_REGISTRY_LISTENER", "127.0.0.1:0")
	node := newTwoContainers(t, sh).startVoter(t, sh, t.TempDir())
	node.WaitForStderr(t, "The console listens only on the container's loopback interface")
	node.WaitForStderr(t, "The schema registry listens only on the container's loopback interface")
}
