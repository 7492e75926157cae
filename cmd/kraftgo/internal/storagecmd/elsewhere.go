//go:build !linux && !darwin

package storagecmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
)

// Command stands in for 'kraftgo storage'.
func Command() *cli.Command { return cmdline.LinuxCommand("storage") }
