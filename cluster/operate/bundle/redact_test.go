package bundle

import (
	"encoding/json"
	"strings"
	"testing"
)

// Each of these texts has the word "PLANTED" in a secret, and the word "kept" outside the secret.
func TestSecretsAreRemoved(t *testing.T) {
	for _, text := range []string{
		`kept ssl.keystore.password=PLANTED kept`,
		`kept password: "PLANTED with blanks \" and quotes", kept`,
		`kept {"client_secret":"PLANTED","user":"kept"}`,
		`kept --password PLANTED kept`,
		`kept jdbc:oracle:thin:scott/PLANTED@db;pwd=PLANTED kept`,
		`kept --token 'PLANTED' kept`,
		`kept KRAFTGO_TOKEN=PLANTED kept`,
		"kept sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"PLANTED\";\nkept",
		"kept ScramLoginModule required username=\"PLANTED\";\nkept",
		"kept\n-----BEGIN PRIVATE KEY-----\nPLANTED\n-----END PRIVATE KEY-----\nkept",
		"kept -----BEGIN RSA PRIVATE KEY-----\\nPLANTED\\n",
		"PLANTED\n-----END EC PRIVATE KEY-----\nkept",
		`kept https://user:PLANTED@host/path kept`,
		`kept Authorization: Basic PLANTEDPLANTED`,
		`kept header "Bearer PLANTED.abc_def" kept`,
		`kept token kraftgo1.PLANTED9eyJ kept`,
		`kept eyJhbGciOi.PLANTED.c2ln kept`,
		`kept the known one is here: PLANTED-known, kept`,
	} {
		got := string(newRedactor([]string{"x", "PLANTED-known"}).clean([]byte(text)))
		if strings.Contains(got, "PLANTED") || !strings.Contains(got, "kept") || !strings.Contains(got, leftOut) {
			t.Errorf("%s\nbecomes\n%s\nwant it without the secret", text, got)
		}
	}
	// The known secret "secret" is also the word by which a pattern finds the value of
	// client.secret.
	known := newRedactor([]string{`first,PLANTED`, `quote"PLANTED`, "secret"})
	for text, want := range map[string]string{
		`password=first,PLANTED kept`:          `password=(left-out) kept`,
		`msg="refused quote\"PLANTED" kept`:    `msg="refused (left-out)" kept`,
		`TOKEN=kraftgo1.PLANTED9eyJ kept`:      `TOKEN=(left-out) kept`,
		`client.secret=PLANTED is not a known`: `client.(left-out)=(left-out) is not a known`,
	} {
		if got := string(known.clean([]byte(text))); got != want {
			t.Errorf("%s\nbecomes\n%s\nwant\n%s", text, got, want)
		}
	}
	for _, text := range []string{
		`time=2026-01-02T03:04:05Z level=INFO msg="topic created" topic=orders partitions=6 by=User:alice host=10.0.0.7`,
		`refused: CLUSTER_AUTHORIZATION_FAILED: Cluster authorization failed.`,
		`msg="listening" client=127.0.0.1:9092 url=http://127.0.0.1:9644/readyz`,
	} {
		if got := string(newRedactor(nil).clean([]byte(text))); got != text {
			t.Errorf("%s\nbecomes\n%s\nwant it unchanged", text, got)
		}
	}
	clean := newRedactor(nil).clean([]byte(`{"a": {"my.password": "1234", "b": 5}}`))
	if !json.Valid(clean) || strings.Contains(string(clean), "1234") {
		t.Errorf("JSON becomes %s; want valid JSON without the password", clean)
	}
}

func TestSettingsAreCleaned(t *testing.T) {
	got := newRedactor(nil).cleanSettings(map[string]string{
		"plugin.password": "1234", "plugin.jaas": "x", "delegation.token.expiry.time.ms": "86400000", "retention.ms": "5", "plugin.url": "https://a:b@host", "empty.secret": "",
	})
	for name, want := range map[string]string{
		"plugin.password": leftOut, "plugin.jaas": leftOut, "delegation.token.expiry.time.ms": "86400000", "retention.ms": "5", "plugin.url": "https://" + leftOut + "host", "empty.secret": "",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}

func TestLabelsOfMetricsAreCleaned(t *testing.T) {
	const metrics = `# HELP requests Requests with a token: all.
requests{client="{a} password=PLANTED",topic="t"} 1
bytes{client="{a} password=PLANTED",topic="t"} 2
bytes{client="KNOWN"} 3
up 1`
	want := strings.NewReplacer("PLANTED", leftOut, "KNOWN", leftOut).Replace(metrics)
	if got := newRedactor([]string{"KNOWN"}).cleanMetrics([]byte(metrics)); string(got) != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// The properties of a client have passwords under names that are also settings of brokers.
func TestSecretsOfClientsAreHidden(t *testing.T) {
	for _, name := range []string{"ssl.keystore.password", "ssl.key.password", "ssl.keystore.key", "ssl.truststore.password", "sasl.jaas.config", "sasl.password", "basic.auth.user.info", "bearer.auth.token"} {
		properties := map[string]string{name: "1234", "client.id": "kept"}
		if got := HideSecrets(properties); got[name] != leftOut || got["client.id"] != "kept" {
			t.Errorf("%s: got %v, want only its value hidden", name, got)
		}
		if got := Secrets(properties); len(got) != 1 || got[0] != "1234" {
			t.Errorf("%s: the secrets are %q, want its value", name, got)
		}
	}
}

// adminAddress returns the address at which this machine reaches a broker's admin listener. If the
// listener is on loopback and the broker runs on another machine, there is no such address. Then
// adminAddress returns an error.
func TestAdminAddress(t *testing.T) {
	for _, c := range []struct{ host, listener, want, wantError string }{
		{"127.0.0.1", "127.0.0.1:9644", "127.0.0.1:9644", ""},
		{"10.255.255.254", "0.0.0.0:9644", "10.255.255.254:9644", ""},
		{"10.255.255.254", ":9644", "10.255.255.254:9644", ""},
		{"10.255.255.254", "10.255.255.253:9644", "10.255.255.253:9644", ""},
		{"10.255.255.254", "127.0.0.1:9644", "", "run the command on 10.255.255.254 too"},
		{"127.0.0.1", "", "", "no admin listener"},
	} {
		got, err := adminAddress(c.host, c.listener)
		if got != c.want || (err != nil) != (c.wantError != "") || err != nil && !strings.Contains(err.Error(), c.wantError) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
