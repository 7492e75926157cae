package lifecycle

import (
	"context"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// migrationBackoff is the time between two attempts at a migration.
const migrationBackoff = time.Second

// migrate returns when the metadata needs no migration, or ctx has ended. The migration is a single change, so a crash
// leaves all of it or nothing, and the next controller knows which.
func (l *Supervisor) migrate(ctx context.Context) {
	for m := l.opts.Quorum.Image(); m.NeedsMigration(); m = l.opts.Quorum.Image() {
		err := l.opts.CheckMigration(ctx, m)
		if err == nil {
			err = l.opts.Controller.Change(ctx, control.Migrate)
		}
		if err == nil {
			l.opts.Log.Info("the cluster was migrated; 'kraftgo manual upgrading' has the next steps", "from_level", m.Level(), "to_level", metadata.MinLevel)
			return
		}
		if ctx.Err() == nil {
			l.opts.Log.Warn("could not migrate the cluster; retrying", "error", err)
		}
		if !backoff.Sleep(ctx, migrationBackoff) {
			return
		}
	}
}
