package props

import (
	"io"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestPropertiesOfLibrdkafka(t *testing.T) {
	t.Parallel()
	key, certificate := selfSigned(t)
	certificateFile := writeFile(t, string(certificate))
	paths := strings.NewReplacer("KEY", writeFile(t, string(key)), "CERTIFICATE", certificateFile, "DIR", filepath.Dir(certificateFile), "|", "\r\n")
	for _, c := range []struct{ file, key, want string }{ // want is a part of the value; without a key, of the error
		{"metadata.broker.list=a:1", "bootstrap.servers", "a:1"},
		{"auto.offset.reset=smallest", "auto.offset.reset", "earliest"},
		{`security.protocol=sasl_plaintext|sasl.mechanisms=PLAIN|sasl.username=AD\user|sasl.password=a"b\ `, "sasl.jaas.config", `"password"="a\"b\\" "username"="AD\\user";`},
		{"security.protocol=sasl_ssl|sasl.mechanism=OAUTHBEARER|sasl.oauthbearer.method=oidc|sasl.oauthbearer.token.endpoint.url=https://127.0.0.1/token|" +
			"sasl.oauthbearer.client.id=a|sasl.oauthbearer.client.secret=b|sasl.oauthbearer.extensions=x=1,y=2", "sasl.jaas.config", `"extension_x"="1" "extension_y"="2"`},
		{"security.protocol=ssl|ssl.ca.location=DIR", "ssl.truststore.certificates", string(certificate)},
		{"security.protocol=ssl|ssl.ca.location=probe|ssl.endpoint.identification.algorithm=none", "security.protocol", "ssl"},
		{"security.protocol=ssl|ssl.ca.location=CERTIFICATE|ssl.certificate.location=CERTIFICATE|ssl.key.location=KEY", "ssl.keystore.key", string(key)},
		{`sasl.username=a|sasl.jaas.config=a.B required username="a";`, "sasl.jaas.config", "a.B"},
		{`sasl.username=b|sasl.jaas.config=a.B required username="a";`, "", "different logins"},
		{"sasl.mechanism=PLAIN|sasl.mechanisms=GSSAPI", "", "different values"},
		{"security.protocol=ssl|ssl.ca.location=DIR/none", "", "ssl.ca.location: open"},
		{"security.protocol=sasl_ssl|sasl.username=a|sasl.password=b", "", "sasl.mechanism is missing"},
	} {
		properties, err := Read(cli.NewContext(&cli.App{}, nil, nil), writeFile(t, paths.Replace(c.file)))
		if err == nil {
			_, err = ClientOptions(properties, io.Discard)
		}
		got := properties[c.key]
		if err != nil {
			got = err.Error()
		}
		if (err != nil) != (c.key == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.file, got, c.want)
		}
	}
}

// A password gets unchanged from a line of librdkafka to the login.
func FuzzPasswordsOfLibrdkafka(f *testing.F) {
	for _, seed := range []string{`a\ub`, `a\`, `"';=#`, "\u00fc x"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, password string) {
		if password == "" || strings.TrimSpace(password) != password || strings.ContainsAny(password, "\r\n\x00\ufffd") {
			return
		}
		line := FormatClientProperty("sasl.password", password)
		p, err := config.ParseProperties(escapeLibrdkafkaLines([]byte(line)))
		if err != nil {
			t.Fatal(err)
		}
		translated := clientProperties(maps.Clone(p))
		if err := translated.translateLogin(); err != nil {
			t.Fatal(err)
		}
		if login, err := sasl.ParseJAAS(translated["sasl.jaas.config"]); err != nil || login.Options["password"] != password {
			t.Errorf("%q became %q with the error %v", password, login.Options["password"], err)
		}
	})
}
