package registries

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Flags returns a command's own flags, followed by those that say where the registry is.
func Flags(own ...cli.Flag) []cli.Flag {
	return connection.Flags(append(own, Flag())...)
}

// Flag returns the flag that names a registry.
func Flag() cli.Flag {
	return &cli.StringFlag{Name: "registry", Usage: "use the schema registry at `URL`", DefaultText: "schema.registry.url of the properties, or else the cluster's own"}
}

// URLs returns the addresses of the registry that the user has named, or "" for the cluster's own.
func URLs(c *cli.Context, properties map[string]string) (string, error) {
	if c.IsSet("registry") && strings.TrimSpace(c.String("registry")) == "" {
		return "", errors.New("--registry is empty: want the URL of a schema registry")
	}
	return cmp.Or(c.String("registry"), strings.TrimSpace(properties["schema.registry.url"])), nil
}

// At returns a client of the registry at some URLs, with the login in the properties.
func At(urls string, properties map[string]string) (*subjects.Client, error) {
	options, err := clientlogin.RegistryOptions(urls, properties)
	if err != nil {
		return nil, err
	}
	return subjects.New(options)
}

// Of returns a client of the registry that the user has named, or else of the cluster's own.
func Of(c *cli.Context, s *connection.Session) (*subjects.Client, error) {
	urls, err := URLs(c, s.Properties)
	if err != nil {
		return nil, err
	}
	if urls == "" {
		return subjects.Through(s.Client).Client(), nil
	}
	client, err := At(urls, s.Properties)
	if err != nil {
		return nil, fmt.Errorf("schema registry: %w", err)
	}
	return client, nil
}

// With calls do with a client of the registry. It connects to the cluster only if no URL
// names a registry. Each request of the client has a time limit of its own.
func With(c *cli.Context, do func(*subjects.Client) error) error {
	if err := output.CheckFormat(c); err != nil && c.String("format") != "" {
		return err
	}
	given, err := connection.ClientSettings(c)
	if err != nil {
		return err
	}
	urls, err := URLs(c, given.Properties)
	if err != nil {
		return err
	}
	s := &connection.Session{Settings: given}
	if urls == "" {
		if s, err = connection.OpenWith(c.Context, given, connection.ReachTimeout); err != nil {
			return err
		}
		defer s.Close()
	}
	client, err := Of(c, s)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(client)
}

// WithChange is With for commands that change the registry.
func WithChange(c *cli.Context, do func(*subjects.Client) error) error {
	if !c.IsSet("registry") {
		connection.NoteDefaultProfile(c)
	}
	return With(c, do)
}

// WrapError returns the error of a request to a registry, with exit code 2, or nil. Its text
// begins with what was tried, such as "list the subjects".
func WrapError(err error, format string, args ...any) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, subjects.ErrNoRegistry):
		return exit.Refuse("%w with --registry, or as schema.registry.url in the file of --command-config", subjects.ErrNoRegistry)
	}
	next := ""
	switch subjects.Code(err) {
	case subjects.CodeNoSubject, subjects.CodeNoVersion:
		next = ". 'kraftgo schema list --deleted' shows the subjects and their versions"
	case subjects.CodeUnauthorized:
		next = ". Give the login as basic.auth.user.info=USER:PASSWORD in the client properties"
	}
	// A registry's message may quote a schema, or a name that another client has chosen.
	return exit.Refuse("%w", exit.Reworded(err, escape.Line(fmt.Sprintf(format, args...)+": "+err.Error()+next)))
}

// ParseVersion reads the number of a version, or the word latest.
func ParseVersion(text string) (int32, error) {
	if strings.EqualFold(text, "latest") {
		return subjects.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("version %q: want a number from 1, or latest", text)
	}
	return int32(n), nil
}

// DecoderOptions returns the options of a decoder for the registry at the addresses in registryURLs.
func DecoderOptions(registryURLs string, properties map[string]string) (schemas.Options, error) {
	o, err := clientlogin.RegistryOptions(registryURLs, properties)
	return schemas.Options{URLs: o.URLs, TLS: o.TLS, User: o.User, Password: o.Password, Token: o.Token}, err
}
