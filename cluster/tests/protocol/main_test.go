package protocol

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }
