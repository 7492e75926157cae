package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/root"
)

func TestMain(m *testing.M) { commandtest.Main(m, root.Run) }
