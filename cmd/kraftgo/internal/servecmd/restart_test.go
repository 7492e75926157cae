package servecmd

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

// The command line with which a node starts again has the flags that are for every start, and not
// those that were for one start. It does not matter whether the node was first started by init,
// join or start.
func TestANodeStartsAgainWithItsFlags(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ line, restartFlags []string }{
		{[]string{"init", "--data", "d", "--client", "127.0.0.1:1", "--secret-file", "s"}, []string{"--client=127.0.0.1:1", "--data=d"}},
		{[]string{"join", "--token", "x", "--replace", "--broker-id", "3", "--rack", "-a", "--data=d"}, []string{"--rack=-a", "--broker-id=3", "--data=d"}},
		{[]string{"start", "--readmit", "--set", "a=b=c", "--data", "", "--set", "d=e,f"}, []string{"--set=a=b=c", "--set=d=e,f", "--data="}},
	} {
		var got []string
		app := &cli.App{Commands: []*cli.Command{InitCommand(), JoinCommand(), StartCommand()}, DisableSliceFlagSeparator: true, HideHelpCommand: true}
		for _, command := range app.Commands {
			command.HideHelpCommand = true
			command.Action = func(c *cli.Context) error { got = restartCommand(c); return nil }
		}
		if err := app.Run(append([]string{"kraftgo"}, c.line...)); err != nil {
			t.Fatal(err)
		}
		if want := append([]string{os.Args[0], "start"}, c.restartFlags...); !slices.Equal(got, want) {
			t.Errorf("%q starts again as %q, want %q", c.line, got, want)
		}
	}
}

// A node starts again if its disk hung or was full. It does not start again if the disk reported an
// I/O error (EIO), or if the node ended with an error that is not about the disk.
func TestANodeStartsAgainAfterItsDiskHungOrWasFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, startsAgainAfterItsDiskHungOrWasFull)
}

func startsAgainAfterItsDiskHungOrWasFull(t *testing.T) {
	hangs := fmt.Errorf("the metadata log is lost, and %w", quorum.ErrRestartNeeded)
	otherError := errors.New("gone")
	for _, c := range []struct {
		ended   error
		spaces  []diskSpace // the result of each check of the disk; a zero value stands for an error
		restart bool
	}{
		{hangs, nil, true},
		{errors.Join(hangs, syscall.EIO), nil, false},
		{syscall.EIO, nil, false},
		{otherError, nil, false},
		{syscall.ENOSPC, []diskSpace{{0, 100 << 30}, {1<<30 - 1, 100 << 30}, {1 << 30, 100 << 30}}, true},
		{fmt.Errorf("start: %w", syscall.EDQUOT), []diskSpace{{4, 100}, {5, 100}}, true}, // on a small disk, a twentieth is enough
		{syscall.ENOSPC, []diskSpace{{0, 100}, {}}, false},
	} {
		checks := 0
		restart, err := waitToRestart(t.Context(), slog.New(slog.DiscardHandler), func() (diskSpace, error) {
			checks++
			if r := c.spaces[checks-1]; r.size > 0 {
				return r, nil
			}
			return diskSpace{}, otherError
		}, c.ended)
		if restart != c.restart || checks != len(c.spaces) || restart != (err == nil) || !restart && !errors.Is(err, c.ended) {
			t.Errorf("a node that ended with %v: got restart %t and error %v after %d checks of the disk; want restart %t after %d checks", c.ended, restart, err, checks, c.restart, len(c.spaces))
		}
	}
}

// A node that got a signal to stop does not start again, even if the signal came after the node had
// ended. The test is not parallel, since its signal reaches all commands of this process.
func TestAStoppedNodeDoesNotStartAgain(t *testing.T) {
	executed := errors.New("executed")
	env := environ.Env{Execute: func(string, []string, []string) error { return executed }}
	node := cluster.Config{Log: slog.New(slog.DiscardHandler), Data: t.TempDir()}
	for _, signalled := range []bool{false, true} {
		app := &cli.App{}
		app.Action = func(c *cli.Context) error {
			ctx, endSignalHandling := handleStopSignals(slog.New(slog.DiscardHandler))
			if signalled {
				if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
					return err
				}
				<-ctx.Done()
			}
			return restartNode(t.Context(), endSignalHandling, c, node, quorum.ErrRestartNeeded)
		}
		if err := app.RunContext(environ.NewContext(t.Context(), env), []string{"kraftgo"}); signalled != (err == nil) || errors.Is(err, executed) == signalled {
			t.Errorf("signal to stop sent %t: got %v; want a new process only without the signal", signalled, err)
		}
	}
}
