package servecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/backups"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// takeLastPoint only warns if it gets no point, since a hook that fails would forbid the uninstall.
func takeLastPoint(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	if err := takeExactPoint(c, c.Duration("wait")); err != nil {
		output.PrintNote(c, "warning: the backup has no exact last point, so keep the volumes, which may have newer records: %v", err)
	}
	return nil
}

func takeExactPoint(c *cli.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(c.Context, limit)
	defer cancel()
	c.Context = ctx
	s, err := connectAsChart(c, limit)
	if err != nil {
		return err
	}
	defer s.Close()
	return kubernetes.Retry(ctx, limit, func(ctx context.Context) error {
		point, err := backups.TakePoint(ctx, s.Cluster)
		if err != nil {
			return err
		}
		if !point.IsExact {
			return fmt.Errorf("point %d is inconsistent", point.Number)
		}
		fmt.Fprintf(c.App.Writer, "took the consistent point %d of the backup\n", point.Number)
		return nil
	})
}
