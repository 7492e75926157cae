package schemacmd

import (
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func schemaAmbiguousCommand() *cli.Command {
	return &cli.Command{
		Name: "ambiguous", Usage: "list the Protobuf schemas whose nested messages clients may mistake for each other", UsageText: "kraftgo schema ambiguous [PREFIX] [flags]",
		Description: cmdline.Example("  kraftgo schema ambiguous") +
			"\n\nA record names its message by an index, and clients do not agree on the index of a nested message after a map<>. Only records\n" +
			"that are such a message themselves, or one inside it, are affected. 'kraftgo manual schemas' says what to do.",
		Flags:  registries.Flags(output.FormatFlag()),
		Action: schemaAmbiguous,
	}
}

// ambiguousVersion is a row of 'kraftgo schema ambiguous'.
type ambiguousVersion struct {
	subjectVersion
	ID        int32    `json:"id"`
	IsDeleted bool     `json:"deleted"`
	Messages  []string `json:"messages"`
}

func schemaAmbiguous(c *cli.Context) error {
	if _, err := cmdline.ReadNames(c, "prefix", 0, 1); err != nil {
		return err
	}
	return registries.With(c, func(registry *subjects.Client) error {
		list, err := findAmbiguous(c, registry)
		if err != nil {
			return err
		}
		return output.PrintData(c, list, func(t *output.Table) {
			if len(list) == 0 {
				t.AddLine("no schema has a nested message behind a map")
				return
			}
			t.AddRow("SUBJECT", "VERSION", "ID", "DELETED", "MESSAGES")
			for _, v := range list {
				t.AddRow(v.Subject, v.Version, v.ID, v.IsDeleted, operate.FormatNames(v.Messages))
			}
			t.AddLine("If producers write one of these messages as a record, declare it before the maps in its file, register that as the latest version,")
			t.AddLine("and rebuild the producers. Those in Go must use that version, and register none. See 'kraftgo manual schemas'.")
		})
	})
}

// findAmbiguous also reads the versions that are deleted softly, since records may have their ids.
func findAmbiguous(c *cli.Context, registry *subjects.Client) ([]ambiguousVersion, error) {
	all, err := registry.Subjects(c.Context, c.Args().First())
	if err != nil {
		return nil, registries.WrapError(err, "list the subjects")
	}
	if c.Args().First() == "" { // Preload needs the whole list
		registry = registry.Preload(c.Context, all, func(string) bool { return true })
	}
	list := []ambiguousVersion{}
	for _, s := range all {
		for _, listed := range s.Versions {
			v, err := fetchVersion(c, registry, s.Name, listed.Number)
			if err != nil {
				return nil, err
			}
			names, err := ambiguousMessages(c, registry, v.Schema)
			if err != nil {
				output.PrintNote(c, "warning: version %d of subject %s was not checked: %s", listed.Number, escape.Name(s.Name), escape.Line(err.Error()))
			} else if len(names) > 0 {
				list = append(list, ambiguousVersion{subjectVersion{s.Name, listed.Number}, v.ID, listed.IsDeleted, names})
			}
		}
	}
	return list, nil
}

func ambiguousMessages(c *cli.Context, registry *subjects.Client, s subjects.Schema) ([]string, error) {
	if s.Format() != schema.Protobuf || !strings.Contains(s.Text, "map") {
		return nil, nil
	}
	source, err := registry.Source(c.Context, s)
	if err != nil {
		return nil, err
	}
	parsed, err := protobuf.Parse(c.Context, source)
	if err != nil {
		return nil, err
	}
	return parsed.(*protobuf.Schema).AmbiguousMessages(), nil
}
