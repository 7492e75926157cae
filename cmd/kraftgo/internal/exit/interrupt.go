package exit

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/urfave/cli/v2"
)

// CodeInterrupted is the exit code of a command that a signal ended before it was complete. It
// is the one that shells report for Ctrl-C. With exit code 0, a script would treat an interrupted
// 'node decommission --watch' as complete.
const CodeInterrupted = 130

// interruption marks the error of a command that a signal ended.
type interruption struct{ error }

func (i interruption) Unwrap() error { return i.error }

// Interrupted gives an error the exit code [CodeInterrupted].
func Interrupted(err error) error { return interruption{err} }

// EndSignals returns the signals after which a command shuts down in good order. SIGHUP, which a
// terminal sends when it is closed, is one of them unless the command was started by nohup.
func EndSignals() []os.Signal {
	list := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		list = append(list, syscall.SIGHUP)
	}
	return list
}

// EndOnSignal returns an action that calls the given one with a context that ends at the first
// signal. The process does not end before the action returns. So the action can print which moves
// go on in the cluster, and which settings it leaves there. A second signal ends the process at
// once.
func EndOnSignal(action cli.ActionFunc) cli.ActionFunc {
	return func(c *cli.Context) error {
		ctx, stop := signal.NotifyContext(c.Context, EndSignals()...)
		defer stop()
		context.AfterFunc(ctx, stop)
		c.Context = ctx
		err := action(c)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return interruption{err}
		}
		return err
	}
}
