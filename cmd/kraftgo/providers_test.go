package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestReferencesAreResolved(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.setenv("SHOP_PASSWORD", "hunter2")
	sh.setenv("NESTED", "${env:SHOP_PASSWORD}")
	file := writeFile(t, "key=from a file\n")
	paths := strings.NewReplacer("FILE", file, "DIR", filepath.Dir(file), "BASE", filepath.Base(file))
	for _, c := range []struct{ providers, value, want, message string }{
		{"env,file", `a="${env:SHOP_PASSWORD}" b="${file:FILE:key}"`, `a="hunter2" b="from a file"`, ""},
		{"e\nconfig.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider", "${e:SHOP_PASSWORD}", "hunter2", ""},
		{"dir", "${dir:DIR:BASE}", "key=from a file\n", ""},
		{"env", "${env:NESTED}", "${env:SHOP_PASSWORD}", ""},
		{"env", "${x:y} ${env} $", "${x:y} ${env} $", ""},
		{"", "${env:SHOP_PASSWORD}", "${env:SHOP_PASSWORD}", "set config.providers=env"},
		{"file\nconfig.providers.file.param.allowed.paths=DIR", "${file:FILE:key}", "from a file", ""},
		{"file\nconfig.providers.file.param.allowed.paths=DIR/sub", "${file:DIR/sub/../BASE:key}", "", "allowed.paths"},
		{"env\nconfig.providers.env.param.allowlist.pattern=SHOP", "${env:SHOP_PASSWORD}", "", "allowlist.pattern"},
		{"env", "${env:NOT_SET_ANYWHERE}", "", "v: ${env:NOT_SET_ANYWHERE}: this environment variable is not set"},
		{"file", "${file:FILE:other}", "", "no line other=VALUE"},
		{"file", "${file:FILE}", "", "want a path and a key"},
		{"dir", "${dir:DIR:../x}", "", "name of a file"},
		{"vault", "", "", "config.providers.vault.class"},
	} {
		settings, _ := config.ParseProperties([]byte(paths.Replace("config.providers=" + c.providers + "\nv=" + c.value)))
		var message strings.Builder
		got, err := resolveProviders(cli.NewContext(&cli.App{ErrWriter: &message}, nil, &cli.Context{Context: environ.NewContext(t.Context(), sh.env())}), settings)
		if err != nil {
			message.WriteString(err.Error())
		}
		if got["v"] != c.want || len(got) > 1 || !strings.Contains(message.String(), c.message) || (message.Len() == 0) != (c.message == "") {
			t.Errorf("%s with %q: got %q and %q, want %q and %q", c.value, c.providers, got, message.String(), c.want, c.message)
		}
	}
}

// A profile keeps the reference, and commands resolve it each time.
func TestAProfileHasNoResolvedSecret(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.setenv("SHOP_SERVERS", sh.startBroker(t, nil).Client())
	sh.setenv("SHOP_PASSWORD", "hunter2")
	sh.must(t, "", "profile", "set", "shop", "--command-config", writeFile(t, "config.providers=env\nbootstrap.servers=${env:SHOP_SERVERS}\nssl.key.password=${env:SHOP_PASSWORD}\n"))
	sh.must(t, "", "topic", "list", "--profile", "shop")
	profiles, _ := openProfiles(sh.env())
	if text, err := os.ReadFile(profiles.file("shop")); err != nil || !strings.Contains(string(text), "${env:SHOP_PASSWORD}") {
		t.Errorf("the profile has %q (%v), want the reference", text, err)
	}
}

// No request makes a broker resolve a reference, or declares a provider.
func TestRequestsCannotUseProviders(t *testing.T) {
	t.Setenv("RETENTION", "1000") // in the process, where a broker would look for it
	sh := newShell(t)
	client, err := kgo.NewClient(kgo.SeedBrokers(sh.startBroker(t, nil).Client()))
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

// A node resolves references in its file, flags and environment, before it checks the values.
func TestANodeResolvesReferences(t *testing.T) {
	t.Parallel()
	sh := newShell(t)
	sh.setenv("KRAFTGO_CONFIG_PROVIDERS", "e")
	sh.setenv("KRAFTGO_CONFIG_PROVIDERS_E_CLASS", "EnvVarConfigProvider")
	sh.setenv("KRAFTGO_LOG_RETENTION_HOURS", "${e:NUMBER}")
	sh.setenv("NUMBER", "7")
	ctx := environ.NewContext(t.Context(), sh.env())
	var got map[string]string
	app := &cli.App{Flags: nodeFlags(), Action: func(c *cli.Context) error {
		conf, err := nodeConfig(c)
		got = conf.Settings
		return err
	}}
	if err := app.RunContext(ctx, []string{"kraftgo", "--config", writeFile(t, "num.partitions=${e:NUMBER}"), "--set", "ssl.key.password=${e:NUMBER}"}); err != nil {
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

func FuzzReferences(f *testing.F) {
	for _, seed := range []string{"${env:A}", "${file:a/b:c}${", `${file:C:\a:b}`, "${::}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got, err := resolveProviders(cli.NewContext(&cli.App{ErrWriter: new(strings.Builder)}, nil, nil), map[string]string{"v": value})
		if err != nil || got["v"] != value || withAbsoluteReferences(value, nil) != value {
			t.Errorf("without providers, %q became %q with the error %v; want it unchanged", value, got["v"], err)
		}
	})
}
