package features

import (
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/mirror"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func TestMain(m *testing.M) {
	// With the real values, the tests of mirrors would wait for half a minute, or need millions of keys.
	mirror.SilenceDelay, mirror.UnreadableDelay, mirror.MaxAuditKeys = 500*time.Millisecond, 8*time.Second, 50
	nodetest.Main(m)
}
