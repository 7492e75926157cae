//go:build linux || darwin

package servecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/storage/room"
)

// waitToRestart reports whether a node that has ended with an error is to start again. If its disk
// was full, waitToRestart first waits until there is space, which it finds out by calling
// readSpace. If the node is not to start again, err says why it ended.
func waitToRestart(ctx context.Context, log *slog.Logger, readSpace func() (diskSpace, error), failure error) (restart bool, err error) {
	canRestart, diskWasFull := cluster.CanStartAgain(failure)
	if !canRestart {
		return false, failure
	}
	if diskWasFull {
		log.Warn("the node will start again when there is space on its disk; it deletes nothing itself meanwhile", "ended", failure)
		tick := time.NewTicker(diskCheckInterval)
		defer tick.Stop()
		if err := waitForSpace(ctx, tick.C, readSpace); err != nil {
			return false, errors.Join(failure, err)
		}
	}
	// If ctx has ended because of a signal, restartNode sees that, and does not start the node.
	return true, nil
}

// restartNode is called after a node has ended with an error. It starts the node again if
// waitToRestart allows that, for example after the disk hung or was full. For this, it replaces
// this process by a new one. The new process begins only when all writes of this one have ended,
// since the kernel waits for them.
//
// If restartNode returns, the node was not started again, for one of these reasons: waitToRestart
// does not allow it, a signal to stop has come, or the new process could not be started. The
// parameter endSignalHandling is the function that handleStopSignals returned. It ends the handling
// of signals, and reports whether a signal has come.
func restartNode(ctx context.Context, endSignalHandling func() (came bool), c *cli.Context, conf cluster.Config, failure error) error {
	env := environ.Of(c)
	if env.Execute == nil {
		return failure
	}
	restart, err := waitToRestart(ctx, conf.Log, func() (diskSpace, error) { return readDiskSpace(conf.Data) }, failure)
	if !restart {
		return err
	}
	if endSignalHandling() {
		conf.Log.Info("stopped, and not started again", "ended", failure)
		return nil
	}
	path, err := os.Executable()
	if err != nil {
		return errors.Join(failure, err)
	}
	conf.Log.Info("starting again", "ended", failure)
	_, environment, _ := removeToken(nil, env.Variables)
	return errors.Join(failure, env.Execute(path, restartCommand(c), environment))
}

// restartCommand returns the command line that starts a node again: 'kraftgo start' with those
// flags of the first command that are for every start. --secret-file is left out: the data
// directory has the secret, and the file may not exist any more.
func restartCommand(c *cli.Context) []string {
	if c.Command.Name == "container" { // 'kraftgo start' does not read Kafka's variables
		return []string{os.Args[0], "container", "--wait-for=" + c.String("wait-for")}
	}
	out := []string{os.Args[0], "start"}
	for _, f := range StartCommand().Flags {
		name := f.Names()[0]
		if !c.IsSet(name) || name == "secret-file" {
			continue
		}
		switch f.(type) {
		case *cli.StringFlag:
			out = append(out, "--"+name+"="+c.String(name))
		case *cli.StringSliceFlag:
			for _, v := range c.StringSlice(name) {
				out = append(out, "--"+name+"="+v)
			}
		} // the other flags are for one start: --readmit, --replace
	}
	return out
}

// diskCheckInterval is the time between two checks of a disk that was full. A node also waits this
// long before the first check. This matters if the disk has free space, but no free inodes, or if a
// quota is used up. Then the check finds enough space, and the node starts again, but fails at
// once. Without the wait, such starts would follow each other without a pause.
const diskCheckInterval = 10 * time.Second

// diskSpace is the free space and the size of a disk, in bytes.
type diskSpace struct{ free, size uint64 }

// isEnough reports whether a node may start again on a disk that was full. A twentieth of the disk
// must be free, but on a disk of more than 20 GiB only 1 GiB, the default size of a segment. With
// less free space, the disk could be full again at once.
func (r diskSpace) isEnough() bool { return r.free >= min(r.size/20, 1<<30) }

func readDiskSpace(dir string) (diskSpace, error) {
	s, err := room.Stat(dir)
	if err != nil {
		return diskSpace{}, fmt.Errorf("read the free space: %w", err)
	}
	return diskSpace{uint64(s.Free), uint64(s.Size)}, nil
}

// waitForSpace calls readSpace at each tick. It returns when there is enough space, when ctx ends,
// or with an error when readSpace fails.
func waitForSpace(ctx context.Context, tick <-chan time.Time, readSpace func() (diskSpace, error)) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		if r, err := readSpace(); err != nil || r.isEnough() {
			return err
		}
	}
}
