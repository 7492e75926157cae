package props

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestReferencesAreResolved(t *testing.T) {
	t.Parallel()
	env := environ.Env{Variables: []string{"SHOP_PASSWORD=hunter2", "NESTED=${env:SHOP_PASSWORD}"}}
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
		got, err := resolveProviders(cli.NewContext(&cli.App{ErrWriter: &message}, nil, &cli.Context{Context: environ.NewContext(t.Context(), env)}), settings)
		if err != nil {
			message.WriteString(err.Error())
		}
		if got["v"] != c.want || len(got) > 1 || !strings.Contains(message.String(), c.message) || (message.Len() == 0) != (c.message == "") {
			t.Errorf("%s with %q: got %q and %q, want %q and %q", c.value, c.providers, got, message.String(), c.want, c.message)
		}
	}
}

func FuzzReferences(f *testing.F) {
	for _, seed := range []string{"${env:A}", "${file:a/b:c}${", `${file:C:\a:b}`, "${::}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got, err := resolveProviders(cli.NewContext(&cli.App{ErrWriter: new(strings.Builder)}, nil, nil), map[string]string{"v": value})
		if err != nil || got["v"] != value || WithAbsoluteReferences(value, nil) != value {
			t.Errorf("without providers, %q became %q with the error %v; want it unchanged", value, got["v"], err)
		}
	})
}
