package root

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/metadata"
)

// Build returns the version and commit of this program. For one that is given as "", it returns
// what the Go linker has recorded.
func Build(version, commit string) buildinfo.Build {
	b := buildinfo.Current()
	if version != "" {
		b.Version = version
	}
	if commit != "" {
		b.Commit = commit
	}
	return b
}

// versionReport is what 'kraftgo version' prints as JSON.
type versionReport struct {
	Version  string `json:"version"`
	Commit   string `json:"commit"`
	Release  string `json:"release"`
	MaxLevel int16  `json:"maxLevel"`
}

func versionCommand() *cli.Command {
	return &cli.Command{
		Name: "version", Usage: "print the version, the release and the highest feature level", UsageText: "kraftgo version [flags]",
		Description: cmdline.Example("  kraftgo version") + "\n\nStandard output has only the line with the version. The release, and the highest feature level of\n" +
			"kraftgo.version that this binary supports, are on standard error, and in the JSON.",
		Flags: []cli.Flag{output.FormatFlag()},
		Action: func(c *cli.Context) error {
			if err := output.CheckFormatAndNoArguments(c); err != nil {
				return err
			}
			if c.String("format") != "json" {
				cli.ShowVersion(c)
			}
			b := environ.Of(c).Build
			return output.PrintResult(c, versionReport{b.Version, b.Commit, buildinfo.Release, metadata.MaxLevel}, "release %s, which supports %s up to level %d", buildinfo.Release, operate.LevelFeature, metadata.MaxLevel)
		},
	}
}
