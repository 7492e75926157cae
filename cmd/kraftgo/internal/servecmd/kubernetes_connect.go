package servecmd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// chartProperties returns the client properties for the files of --login-dir; none without that flag.
func chartProperties(c *cli.Context) (map[string]string, error) {
	dir := c.String("login-dir")
	if dir == "" {
		return nil, nil
	}
	f, err := os.Open(filepath.Join(dir, "password"))
	if err != nil {
		return nil, fmt.Errorf("the administrator's Secret must exist, and have the key password: %w", err)
	}
	defer f.Close()
	password, err := terminal.ReadPasswordLine(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return map[string]string{
		"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": props.ScramLogin("admin", password),
		"ssl.truststore.type": "PEM", "ssl.truststore.location": filepath.Join(dir, "ca.crt"),
	}, nil
}

// chartSettings returns the settings of a client with the login of --login-dir.
func chartSettings(c *cli.Context) (connection.Settings, error) {
	client, err := connection.ClientSettings(c)
	if err != nil {
		return client, err
	}
	properties, err := chartProperties(c)
	if err != nil {
		return client, err
	}
	login, err := props.ClientOptions(properties, c.App.ErrWriter)
	if err != nil {
		return client, fmt.Errorf("--login-dir: %w", err)
	}
	client.Options = append(client.Options, login...)
	return client, nil
}

// connectAsChart opens a session with the login of --login-dir. It tries again for at most limit.
func connectAsChart(c *cli.Context, limit time.Duration) (s *connection.Session, err error) {
	client, err := chartSettings(c)
	if err != nil {
		return nil, err
	}
	err = kubernetes.Retry(c.Context, limit, reportChanges(c, func(context.Context) (err error) {
		s, err = connection.OpenWith(c.Context, client, connection.ReachTimeout)
		return err
	}))
	return s, err
}

// reportChanges returns a function that calls try, and prints its error if that is a new one.
func reportChanges(c *cli.Context, try func(context.Context) error) func(context.Context) error {
	last := ""
	return func(ctx context.Context) error {
		err := try(ctx)
		if err != nil && err.Error() != last {
			last = err.Error()
			output.PrintNote(c, "waiting: %s", last)
		}
		return err
	}
}

// connectToAllPods returns a session once each pod has a broker that is alive.
func connectToAllPods(c *cli.Context) (*connection.Session, error) {
	set, err := readSet(c)
	if err != nil {
		return nil, err
	}
	end := time.Now().Add(c.Duration("wait"))
	s, err := connectAsChart(c, time.Until(end))
	if err != nil {
		return nil, err
	}
	err = kubernetes.Retry(c.Context, time.Until(end), reportChanges(c, func(ctx context.Context) error {
		survey, err := s.Cluster.Survey(ctx)
		if err != nil {
			return err
		}
		return set.CheckComplete(survey)
	}))
	if err != nil {
		s.Close()
		return nil, exit.Refuse("%w", err)
	}
	return s, nil
}

func waitForPods(c *cli.Context) error {
	s, err := connectToAllPods(c)
	if err != nil {
		return err
	}
	s.Close()
	if c.String("out") == "" {
		return nil
	}
	properties, err := chartProperties(c)
	if err != nil {
		return err
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		text = append(text, config.FormatProperty(name, properties[name])...)
	}
	return os.WriteFile(c.String("out"), text, 0o600)
}
