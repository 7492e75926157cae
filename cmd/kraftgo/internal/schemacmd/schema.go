package schemacmd

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/registries"
)

// Command returns 'kraftgo schema'.
func Command() *cli.Command {
	return &cli.Command{
		Name: "schema", Usage: "list, show, register, compare, check, delete and import the schemas of a schema registry",
		Description: "The commands use the cluster's own registry, with the credentials for the brokers. With --registry, or with schema.registry.url in\n" +
			"the client properties, they use any other registry with Confluent's API.",
		Subcommands: []*cli.Command{
			schemaListCommand(), schemaShowCommand(), schemaRegisterCommand(), schemaDiffCommand(), schemaCheckCommand(),
			schemaDeleteCommand(), schemaLevelCommand(), schemaModeCommand(), schemaImportCommand(), schemaAmbiguousCommand(),
		},
	}
}

// readSubjectAndVersion returns the arguments SUBJECT [VERSION]. The version is 0 if it is left out.
func readSubjectAndVersion(c *cli.Context) (subject string, number int32, err error) {
	words, err := cmdline.ReadNames(c, "subject", 1, 2)
	if err != nil {
		return "", 0, err
	}
	if len(words) == 2 {
		number, err = registries.ParseVersion(words[1])
	}
	return words[0], number, err
}

func fetchVersion(c *cli.Context, registry *subjects.Client, subject string, number int32) (subjects.Version, error) {
	v, err := registry.Version(c.Context, subject, number)
	return v, registries.WrapError(err, "read subject %s", subject)
}
