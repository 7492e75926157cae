package standincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/clientlogin"
	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// clientSettings returns the settings from a tool's flags, and from Java's options in the environment.
func clientSettings(c *cli.Context, a arguments) (connection.Settings, error) {
	if err := a.require(append(a.given("command-config"), "bootstrap-server")...); err != nil {
		return connection.Settings{}, err
	}
	properties, err := props.Read(c, a.value("command-config"))
	if err == nil {
		properties = withInlineProperties(a, properties)
		err = addJavaLogin(c, properties)
	}
	if err != nil {
		return connection.Settings{}, err
	}
	return connection.SettingsOf(c, a.value("bootstrap-server"), true, a.value("command-config"), properties)
}

// checkInlineProperties refuses a --command-property that is neither for the connection nor one of the tool's own.
func checkInlineProperties(a arguments, own ...string) error {
	known := slices.Concat(own, clientlogin.Properties, []string{"client.id", "client.rack"})
	for _, pair := range a.flags["command-property"] {
		if name, _, _ := strings.Cut(pair, "="); !slices.Contains(known, name) {
			return fmt.Errorf("%w the client property %q", errUnsupported, name)
		}
	}
	return nil
}

// withInlineProperties returns the properties of a file, overridden by those of --command-property.
func withInlineProperties(a arguments, ofFile map[string]string) map[string]string {
	properties := map[string]string{}
	maps.Copy(properties, ofFile)
	for _, pair := range a.flags["command-property"] {
		name, value, _ := strings.Cut(pair, "=")
		properties[name] = value
	}
	return properties
}

// addJavaLogin adds the login of a JAAS file to properties that need one.
func addJavaLogin(c *cli.Context, properties map[string]string) error {
	protocol := strings.ToUpper(cmp.Or(properties["security.protocol"], "PLAINTEXT"))
	if protocol == "PLAINTEXT" {
		return nil
	}
	container := kafkaimage.Container{Variables: environ.Of(c).Variables, ReadFile: func(name string) ([]byte, bool, error) {
		content, err := os.ReadFile(name)
		return content, err == nil, err
	}}
	needsLogin := strings.HasPrefix(protocol, "SASL_") && properties["sasl.jaas.config"]+properties["sasl.username"] == ""
	login, err := kafkaimage.ClientLogin(container, needsLogin)
	if login != "" {
		properties["sasl.jaas.config"] = login
	}
	return err
}

// connect waits for a broker as long as Kafka's admin client does. Many set-up steps rely on that.
func connect(c *cli.Context, a arguments) (s *connection.Session, err error) {
	settings, err := clientSettings(c, a)
	if err != nil {
		return nil, err
	}
	millis, err := strconv.ParseUint(cmp.Or(settings.Properties["default.api.timeout.ms"], "60000"), 10, 31)
	if err != nil {
		return nil, fmt.Errorf("default.api.timeout.ms: %w; want a number of milliseconds", err)
	}
	var notice sync.Once
	repeat(c.Context, time.Duration(millis)*time.Millisecond, func() bool {
		s, err = connection.OpenWith(c.Context, settings, connection.ReachTimeout)
		if err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
			return true
		}
		notice.Do(func() { fmt.Fprintln(c.App.ErrWriter, "kraftgo: waiting for a broker:", escape.Line(err.Error())) })
		return false
	})
	return s, err
}

// repeat calls try at least once, and until it reports that it is done or the time has passed.
func repeat(ctx context.Context, limit time.Duration, try func() (isDone bool)) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for !try() {
		if !backoff.Sleep(ctx, 200*time.Millisecond) {
			return
		}
	}
}
