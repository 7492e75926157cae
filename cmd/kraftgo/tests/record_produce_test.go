package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// If a broker refuses a record, 'produce' ends with an error, even if it stops reading its input at
// the same moment. The test runs the command several times, since the order of these two events is
// random.
func TestProduceReportsARefusedRecord(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--config", "cleanup.policy=compact")
	input := strings.Repeat("a record without a key\n", 100)
	for range 20 {
		_, stderr, code := sh.Run(input, "produce", "t", "--rate", "50")
		if code != 2 || !strings.Contains(stderr, "each record needs a key") {
			t.Fatalf("exit %d, %q; want 2, and that each record needs a key", code, stderr)
		}
	}
}
