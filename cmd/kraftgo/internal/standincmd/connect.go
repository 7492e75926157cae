package standincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/kafkaimage"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/storage/backoff"
)

// clientSettings returns the settings from a tool's flags, and from Java's options in the environment.
func clientSettings(c *cli.Context, a arguments) (connection.Settings, error) {
	if err := a.require(append(a.given("command-config"), "bootstrap-server")...); err != nil {
		return connection.Settings{}, err
	}
	properties, err := props.Read(c, a.value("command-config"))
	if err == nil {
		err = addJavaLogin(c, properties)
	}
	if err != nil {
		return connection.Settings{}, err
	}
	return connection.SettingsOf(c, a.value("bootstrap-server"), true, a.value("command-config"), properties)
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
