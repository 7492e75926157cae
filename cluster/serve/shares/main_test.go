package shares_test

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/e2e/nodetest"
)

func TestMain(m *testing.M) { nodetest.Main(m) }
