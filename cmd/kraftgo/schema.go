package main

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/security/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

func schemaCommand() *cli.Command {
	return &cli.Command{
		Name: "schema", Usage: "list, show, register, compare, check, delete and import the schemas of a schema registry",
		Description: "The commands use the cluster's own registry, with the login for the brokers. With --registry, or with schema.registry.url in\n" +
			"the client properties, they use any other registry with Confluent's API.",
		Subcommands: []*cli.Command{
			schemaListCommand(), schemaShowCommand(), schemaRegisterCommand(), schemaDiffCommand(), schemaCheckCommand(),
			schemaDeleteCommand(), schemaLevelCommand(), schemaModeCommand(), schemaImportCommand(),
		},
	}
}

// registryFlags returns a command's own flags, followed by those that say where the registry is.
func registryFlags(own ...cli.Flag) []cli.Flag {
	return connectionFlags(append(own, registryFlag())...)
}

func registryFlag() cli.Flag {
	return &cli.StringFlag{Name: "registry", Usage: "use the schema registry at `URL`", DefaultText: "schema.registry.url of the properties, or else the cluster's own"}
}

// registryURLs returns the addresses of the registry that the user has named, or "" for the cluster's own.
func registryURLs(c *cli.Context, properties map[string]string) (string, error) {
	if c.IsSet("registry") && strings.TrimSpace(c.String("registry")) == "" {
		return "", errors.New("--registry is empty: want the URL of a schema registry")
	}
	return cmp.Or(c.String("registry"), strings.TrimSpace(properties["schema.registry.url"])), nil
}

// registryAt returns a client of the registry at some URLs, with the login in the properties.
func registryAt(urls string, properties map[string]string) (*subjects.Client, error) {
	options, err := clientlogin.RegistryOptions(urls, properties)
	if err != nil {
		return nil, err
	}
	return subjects.New(options)
}

// registry returns a client of the registry that the user has named, or else of the cluster's own.
func (s *session) registry(c *cli.Context) (*subjects.Client, error) {
	urls, err := registryURLs(c, s.properties)
	if err != nil {
		return nil, err
	}
	if urls == "" {
		return subjects.Through(s.client).Client(), nil
	}
	client, err := registryAt(urls, s.properties)
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	return client, nil
}

// withRegistry calls do with a client of the registry. It connects to the cluster only if no URL
// names a registry. Each request of the client has a time limit of its own.
func withRegistry(c *cli.Context, do func(*subjects.Client) error) error {
	if err := checkFormat(c); err != nil && c.String("format") != "" {
		return err
	}
	given, err := clientSettings(c)
	if err != nil {
		return err
	}
	urls, err := registryURLs(c, given.properties)
	if err != nil {
		return err
	}
	s := &session{settings: given}
	if urls == "" {
		if s, err = connectTo(c.Context, given, reachTimeout); err != nil {
			return err
		}
		defer s.close()
	}
	client, err := s.registry(c)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(client)
}

// withRegistryChange is withRegistry for commands that change the registry.
func withRegistryChange(c *cli.Context, do func(*subjects.Client) error) error {
	if !c.IsSet("registry") {
		noteDefaultProfile(c)
	}
	return withRegistry(c, do)
}

// registryError returns the error of a request to a registry, with exit code 2, or nil. Its text
// begins with what was tried, such as "list the subjects".
func registryError(err error, format string, args ...any) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, subjects.ErrNoRegistry):
		return refuse("%w with --registry, or as schema.registry.url in the file of --command-config", subjects.ErrNoRegistry)
	}
	next := ""
	switch subjects.Code(err) {
	case subjects.CodeNoSubject, subjects.CodeNoVersion:
		next = ". 'kraftgo schema list --deleted' shows the subjects and their versions"
	case subjects.CodeUnauthorized:
		next = ". Give the login as basic.auth.user.info=USER:PASSWORD in the client properties"
	}
	// A registry's message may quote a schema, or a name that another client has chosen.
	return brokerError{rewordedError{err, escape.Line(fmt.Sprintf(format, args...) + ": " + err.Error() + next)}}
}

// parseSchemaVersion reads the number of a version, or the word latest.
func parseSchemaVersion(text string) (int32, error) {
	if strings.EqualFold(text, "latest") {
		return subjects.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("version %q: want a number from 1, or latest", text)
	}
	return int32(n), nil
}

// readSubjectAndVersion returns the arguments SUBJECT [VERSION]. The version is 0 if it is left out.
func readSubjectAndVersion(c *cli.Context) (subject string, number int32, err error) {
	words, err := readNames(c, "subject", 1, 2)
	if err != nil {
		return "", 0, err
	}
	if len(words) == 2 {
		number, err = parseSchemaVersion(words[1])
	}
	return words[0], number, err
}

func fetchVersion(c *cli.Context, registry *subjects.Client, subject string, number int32) (subjects.Version, error) {
	v, err := registry.Version(c.Context, subject, number)
	return v, registryError(err, "read subject %s", subject)
}
