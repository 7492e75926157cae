package servecmd_test

import (
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/root"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/servecmd"
)

func TestMain(m *testing.M) {
	servecmd.BlockIfAsked()
	commandtest.Main(m, root.Run)
}
