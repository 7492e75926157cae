package main

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/buildinfo"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata"
)

// version and commit are set by the release build (-ldflags "-X main.version=..."). If one is "",
// build returns what the Go linker has recorded.
var version, commit string

// build returns the version and commit of this program.
func build(version, commit string) buildinfo.Build {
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
		Name: "version", Usage: "print the version, the release and the highest level", UsageText: "kraftgo version [flags]",
		Description: example("  kraftgo version") + "\n\nStandard output has only the line with the version. The release, and the highest level of\n" +
			"kraftgo.version that this program supports, are on standard error, and in the JSON.",
		Flags: []cli.Flag{formatFlag()},
		Action: func(c *cli.Context) error {
			if err := checkFormatAndNoArguments(c); err != nil {
				return err
			}
			if c.String("format") != "json" {
				cli.ShowVersion(c)
			}
			b := environ.Of(c).Build
			return printResult(c, versionReport{b.Version, b.Commit, buildinfo.Release, metadata.MaxLevel}, "release %s, which supports %s up to level %d", buildinfo.Release, operate.LevelFeature, metadata.MaxLevel)
		},
	}
}
