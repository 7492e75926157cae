package configcmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
)

// WithReview calls apply, which makes the changes, unless one is probably in the wrong unit. If it succeeds,
// WithReview says which of them can delete records, which are probably mistakes, and which a mirror can undo.
func WithReview(c *cli.Context, s *connection.Session, r operate.Resource, changes []operate.SettingChange, apply func() error) error {
	if err := s.Cluster.CheckUnits(s.Ctx, r, changes...); err != nil {
		return err
	}
	losses := s.Cluster.SettingLosses(s.Ctx, r, changes...)
	if err := apply(); err != nil {
		return err
	}
	for _, loss := range losses {
		output.PrintNote(c, "note: %s", loss)
	}
	output.PrintWarnings(c, s.Cluster.SettingWarnings(s.Ctx, r.Type, changes...))
	output.PrintWarnings(c, s.Cluster.MirrorWarnings(s.Ctx, r, changes...))
	return nil
}
