//go:build linux || darwin

package storagecmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/inspect"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

const dumpHelp = `Example:

  kraftgo storage dump ./n1/logs/orders-0/00000000000000000000.log
  kraftgo storage dump ./n1/logs/orders-0 --records --from 2000 --count 10
  kraftgo storage dump /var/lib/kafka/__consumer_offsets-7 --records --format json

A PATH is a file, a partition's directory, a log directory, or a node's data directory, from kraftgo or from Apache Kafka.
The node must be stopped. Records of __consumer_offsets and __transaction_state are decoded. With json, each line is an object,
whose first fields are type and file.`

const checkHelp = `Example:

  kraftgo storage check ./n1
  kraftgo storage check /var/lib/kafka --format json

DIR is the data directory of a kraftgo node, a log directory of Apache Kafka, or a partition's directory. The default is the
setting data.dir in the environment (KRAFTGO_DATA_DIR). The node must be stopped. The command reads all records, and changes
nothing. The exit code is 1 if something is corrupt. With json, each finding is a line, and the last line sums up.`

// Command returns 'kraftgo storage'.
func Command() *cli.Command {
	return &cli.Command{
		Name: "storage", Usage: "show, check and repair the files of a stopped node",
		Subcommands: []*cli.Command{
			{
				Name: "dump", Usage: "show what is in the files of a log: batches, records, indexes, producers, epochs",
				UsageText: "kraftgo storage dump PATH... [flags]", Description: dumpHelp,
				Flags: []cli.Flag{
					storageFormatFlag(),
					&cli.BoolFlag{Name: "records", Usage: "also show the records of each batch"},
					&cli.Int64Flag{Name: "from", Usage: "begin with the batch or index entry of this `OFFSET`"},
					&cli.IntFlag{Name: "count", Usage: "show at most `N` batches or entries of each file", DefaultText: "all"},
				},
				Action: storageDump,
			},
			{
				Name: "check", Usage: "find corruption in the files of a stopped node, and show how to fix it",
				UsageText: "kraftgo storage check [DIR] [flags]", Description: checkHelp,
				Flags:  []cli.Flag{storageFormatFlag()},
				Action: storageCheck,
			},
			storageRepairCommand(),
		},
	}
}

// storageFormatFlag returns the flag --format of 'kraftgo storage'. Unlike in other commands, json
// means one object on each line, since a log may have millions of batches.
func storageFormatFlag() cli.Flag {
	return &cli.StringFlag{Name: "format", Aliases: []string{"output"}, Value: "table", Usage: "`FORMAT`: table, or json with one object on each line"}
}

// openStorage opens a path. If a node uses the files, the error says what to do.
func openStorage(path string) (*inspect.Source, error) {
	s, err := inspect.Open(path)
	return s, explainInUse(err)
}

// explainInUse adds the next step to the error for files that a node uses.
func explainInUse(err error) error {
	if errors.Is(err, inspect.ErrInUse) {
		err = fmt.Errorf("%w, which changes the files all the time: stop the node first", err)
	}
	return err
}

// directoryToCheck returns the directory that 'kraftgo storage check' is to check.
func directoryToCheck(c *cli.Context) (string, error) {
	names, err := cmdline.ReadNames(c, "directory", 0, 1)
	if err != nil || len(names) == 1 {
		return c.Args().First(), err
	}
	settings, err := cluster.Environment(environ.Of(c).Variables, environ.NonSettingVariables...)
	if err != nil {
		return "", err
	}
	if settings["data.dir"] == "" {
		return "", fmt.Errorf("which directory? Usage: %s", c.Command.UsageText)
	}
	return settings["data.dir"], nil
}

// printOtherDirectories prints the other log directories of a node, if dir is its data directory.
// The command does not look into them, so the user has to run it for each of them.
func printOtherDirectories(c *cli.Context, dir string) {
	first := filepath.Join(dir, "logs")
	if info, err := os.Stat(first); err != nil || !info.IsDir() {
		return // dir is not the data directory of a kraftgo node
	}
	others, err := logdirs.Others(vfs.OS, first)
	if err != nil {
		fmt.Fprintln(c.App.ErrWriter, err)
	}
	for _, path := range others {
		fmt.Fprintf(c.App.ErrWriter, "The node also has logs in %s: '%s %s'\n", escape.Name(path), c.Command.HelpName, escape.Argument(path))
	}
}
