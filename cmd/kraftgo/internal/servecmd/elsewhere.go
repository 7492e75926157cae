//go:build !linux && !darwin

package servecmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
)

// Nodes run on Linux and macOS. On other systems, a command that would run a node, or use the files
// of one, does nothing but return an error. The error says where to run the command.

// DevCommand stands in for 'kraftgo dev'.
func DevCommand() *cli.Command { return cmdline.LinuxCommand("dev") }

// InitCommand stands in for 'kraftgo init'.
func InitCommand() *cli.Command { return cmdline.LinuxCommand("init") }

// JoinCommand stands in for 'kraftgo join'.
func JoinCommand() *cli.Command { return cmdline.LinuxCommand("join") }

// StartCommand stands in for 'kraftgo start'.
func StartCommand() *cli.Command { return cmdline.LinuxCommand("start") }

// RunCommand stands in for 'kraftgo run'.
func RunCommand() *cli.Command { return cmdline.LinuxCommand("run") }

// ContainerCommand stands in for 'kraftgo container'.
func ContainerCommand() *cli.Command { return cmdline.LinuxCommand("container") }

// RecoverCommand stands in for 'kraftgo cluster recover'.
func RecoverCommand() *cli.Command { return cmdline.LinuxCommand("recover") }

// TokenCommand stands in for 'kraftgo cluster token'.
func TokenCommand() *cli.Command { return cmdline.LinuxCommand("token") }

// Where nodes run, checkNodeSettings checks their settings. Here it only returns an error.
func checkNodeSettings([]cmdline.Pair, bool) error {
	return cmdline.NeedsLinux("kraftgo kubernetes prepare")
}

func noteZone(*cli.Context) error { return cmdline.NeedsLinux("kraftgo kubernetes zone") }

// FormatDirectory stands in for the function that prepares the directory of a container's node.
func FormatDirectory(*cli.Context, string, kafkaimage.Format) (dir string, isNew bool, err error) {
	return "", false, cmdline.NeedsLinux("kafka-storage format")
}
