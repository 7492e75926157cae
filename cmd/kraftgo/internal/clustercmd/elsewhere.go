//go:build !linux && !darwin

package clustercmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
)

// Where nodes run, checkMachine measures a disk. Here it only returns an error.
func checkMachine(*cli.Context) error { return cmdline.NeedsLinux("kraftgo cluster check --data") }
