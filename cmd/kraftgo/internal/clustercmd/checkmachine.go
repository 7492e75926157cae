//go:build linux || darwin

package clustercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/check"
	"github.com/kraftgo/kraftgo/storage/logdirs"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// checkMachine measures the disk of the directory that --data names. If a node uses the directory,
// checkMachine also measures the node's other log directories. It sends no request to a node.
func checkMachine(c *cli.Context) error {
	dir := c.String("data")
	if dir == "" {
		return errors.New("--data is empty: want a directory")
	}
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	if !info.IsDir() {
		return fmt.Errorf("--data %s is no directory", dir)
	}
	if logs := filepath.Join(dir, "logs"); isDirectory(logs) { // it is the data directory of a node
		dir = logs
	}
	others, err := logdirs.Others(vfs.OS, dir)
	if err != nil {
		return err
	}
	report := measure.Report{Host: measure.ReadProcess(), Peers: []measure.Peer{}}
	for _, path := range append([]string{dir}, others...) {
		report.Directories = append(report.Directories, measure.Disk(c.Context, path))
	}
	return printCheck(c, check.Checkup{Findings: check.AssessMachine(report), Nodes: []check.NodeReport{{Broker: operate.NoBroker, Report: report}}})
}

func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}
