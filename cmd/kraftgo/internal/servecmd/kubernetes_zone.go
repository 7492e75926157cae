//go:build linux || darwin

package servecmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// zoneFile is the file in the data directory with the zone of the pod's machine. An emptyDir would
// make 'kubectl drain' refuse the pod.
const zoneFile = "zone"

func noteZone(c *cli.Context) error {
	if c.Args().Len() != 2 {
		return fmt.Errorf("want a machine and a directory. Usage: %s", c.Command.UsageText)
	}
	machine, dir := c.Args().Get(0), c.Args().Get(1)
	before, err := readNote(dir, zoneFile)
	if err != nil {
		return err
	}
	api, err := kubernetes.NewAPI(c.String("account-dir"), environ.Of(c).Variables.Get)
	if err != nil {
		return err
	}
	zone, err := api.MachineLabel(c.Context, machine, c.String("label"))
	switch {
	case err != nil && before != "":
		output.PrintNote(c, "warning: %v. The zone stays %s", err, before)
		return nil
	case err != nil:
		return exit.Refuse("%w. With rack.from=pod or rack.from=none, the chart does not ask Kubernetes", err)
	case zone == "":
		output.PrintNote(c, "machine %s has no label %s, so its broker gets no rack from it", machine, c.String("label"))
		return nil
	}
	return writeNote(dir, zoneFile, zone)
}

// readNote returns the line in a file of the data directory, or "" if there is no such file.
func readNote(dir, name string) (string, error) {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return strings.TrimSpace(string(text)), err
}

// writeNote writes what readNote reads. It leaves a file with that line alone, since the disk may be full.
func writeNote(dir, name, line string) error {
	if before, err := readNote(dir, name); err != nil || before == line {
		return err
	}
	return vfs.WritePrivateFile(filepath.Join(dir, name), []byte(line+"\n"))
}
