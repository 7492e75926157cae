package servecmd

import (
	"net"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

const (
	// notServingLimit is how long a node must fail to serve before its stop no longer waits. It is
	// longer than an election.
	notServingLimit = 10 * time.Second
	// stopPause is the time between the permission to stop and the stop. Services cease to choose the
	// pod meanwhile, and pods that are deleted together all get their permission before one stops.
	stopPause = 3 * time.Second
)

func prestop(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	p, err := proberOf(c)
	if err != nil {
		return err
	}
	for end := time.Now().Add(c.Duration("wait")); c.Context.Err() == nil; backoff.Sleep(c.Context, probeInterval) {
		shortage := p.ask(c.Context, "/readyz")
		switch {
		case shortage == nil, p.ask(c.Context, "/readyz?scope=aside") == nil:
			backoff.Sleep(c.Context, stopPause)
			return nil
		case p.waitForYes(c.Context, "/readyz?scope=node", min(notServingLimit, time.Until(end))) != nil:
			return nil
		case kubernetes.IsServiceDeleted(c.Context, c.String("service"), net.DefaultResolver.LookupHost):
			return nil // the missing pods will not come back
		case time.Now().After(end):
			return exit.Refuse("the node stops although the cluster cannot spare it: %w", shortage)
		}
	}
	return c.Context.Err()
}
