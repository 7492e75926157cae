package servecmd

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
)

// The flags that a node prints for its next start have no passwords in them, and can be typed in a
// shell.
func TestPrintedSettingsHaveNoPasswords(t *testing.T) {
	t.Parallel()
	var got string
	app := &cli.App{HideHelpCommand: true, Flags: NodeFlags(), DisableSliceFlagSeparator: true, Action: func(c *cli.Context) error {
		got = flagsToRepeat(c)
		return nil
	}}
	args := []string{"kraftgo", "--config", "f"}
	for _, pair := range []string{"ssl.key.password=secret", " ssl.keystore.key =secret", "listener.name.USERS.PLAIN.sasl.jaas.config=secret=a,b", "log.retention.hours=3", "log.dirs=/a b,/it's"} {
		args = append(args, "--set", pair)
	}
	const want = " --config f --set ssl.key.password=... --set ssl.keystore.key=... --set listener.name.USERS.PLAIN.sasl.jaas.config=... --set log.retention.hours=3 --set log.dirs=/a\\ b,/it\\'s"
	if err := app.Run(args); err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// A node resolves references in its file, flags and environment, before it checks the values.
func TestANodeResolvesReferences(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Setenv("KRAFTGO_CONFIG_PROVIDERS", "e")
	sh.Setenv("KRAFTGO_CONFIG_PROVIDERS_E_CLASS", "EnvVarConfigProvider")
	sh.Setenv("KRAFTGO_LOG_RETENTION_HOURS", "${e:NUMBER}")
	sh.Setenv("NUMBER", "7")
	ctx := environ.NewContext(t.Context(), sh.Env())
	var got map[string]string
	app := &cli.App{HideHelpCommand: true, Flags: NodeFlags(), Action: func(c *cli.Context) error {
		conf, err := nodeConfig(c)
		got = conf.Settings
		return err
	}}
	if err := app.RunContext(ctx, []string{"kraftgo", "--config", commandtest.WriteFile(t, "num.partitions=${e:NUMBER}"), "--set", "ssl.key.password=${e:NUMBER}"}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log.retention.hours", "num.partitions", "ssl.key.password"} {
		if got[name] != "7" {
			t.Errorf("%s=%s, want 7", name, got[name])
		}
	}
	if err := app.RunContext(ctx, []string{"kraftgo", "--set", "sasl.oauthbearer.jwks.endpoint.url=https://a:${e:NUMBER}@issuer.test"}); err == nil || !strings.Contains(err.Error(), "gives this URL a password") {
		t.Errorf("a password in a setting that brokers report: got the error %v, want a refusal", err)
	}
}

// No request makes a broker resolve a reference, or declares a provider.
func TestRequestsCannotUseProviders(t *testing.T) {
	t.Setenv("RETENTION", "1000") // in the process, where a broker would look for it
	sh := commandtest.NewShell(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(sh.StartBroker(t, nil).Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, value := range map[string]string{"config.providers": "env", "log.retention.ms": "${env:RETENTION}"} {
		answers, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}})
		if err != nil || answers[0].Err == nil {
			t.Errorf("%s=%s: got %+v and the error %v, want a refusal", name, value, answers, err)
		}
	}
}
