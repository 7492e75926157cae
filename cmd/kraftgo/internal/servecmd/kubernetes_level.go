package servecmd

import (
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// levelCheckTimeout is short, since each install and each repair of a cluster that is down waits for it.
const levelCheckTimeout = 2 * time.Second

// checkRollingUpgrade refuses if the running cluster is too old to take pods of this release one by one. A cluster that
// does not answer passes: its pods then check their own data.
func checkRollingUpgrade(c *cli.Context, name string) error {
	client, err := chartSettings(c)
	if err != nil {
		return nil // before an install, the login does not exist yet
	}
	s, err := connection.OpenWith(c.Context, client, levelCheckTimeout)
	if err != nil {
		return nil
	}
	defer s.Close()
	level, _ := s.Cluster.FinalizedLevel(s.Ctx) // 0 after an error
	if level == 0 || level >= metadata.MinLevel {
		return nil
	}
	return exit.Refuse("nothing was changed, since the cluster is at level %d of %s, and this release needs level %d. Either upgrade to release %s and run "+
		"'kraftgo cluster upgrade finalize' there, or stop all pods with 'helm uninstall %s', which keeps the volumes, and install this release with the setting %s=true",
		level, metadata.VersionFeature, metadata.MinLevel, metadata.Release(metadata.MinLevel), name, config.Migrate)
}
