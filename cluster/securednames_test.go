package cluster

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/node/protection"
)

// A setting for one listener has effect in each form of its name, also as an environment variable.
// A setting for a listener that does not exist is refused. Otherwise a listener that seems to be
// protected could stay open.
func TestSettingsForOneListener(t *testing.T) {
	listeners := []string{"LOCAL", "CLIENT_TLS", "SASL_SSL"}
	// The column want is the canonical name, "" if the setting is refused, or "ignored". The names
	// client_tsl and plian are typing errors on purpose.
	for _, tc := range []struct{ name, want string }{
		{"listener.name.client_tls.ssl.client.auth", "listener.name.client_tls.ssl.client.auth"},
		{"listener.name.CLIENT_TLS.ssl.client.auth", "listener.name.client_tls.ssl.client.auth"},
		{"listener.name.SASL_SSL.SCRAM-SHA-256.sasl.jaas.config", "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config"},
		{"KRAFTGO_LISTENER_NAME_CLIENT_TLS_SSL_CLIENT_AUTH", "listener.name.client_tls.ssl.client.auth"},
		{"KRAFTGO_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH", "listener.name.sasl_ssl.ssl.client.auth"},
		{"KRAFTGO_LISTENER_NAME_SASL_SSL_PLAIN_SASL_JAAS_CONFIG", "listener.name.sasl_ssl.plain.sasl.jaas.config"},
		{"listener.name.client.ssl.client.auth", ""},
		{"listener.name.client_tsl.ssl.client.auth", ""},
		{"listener.name.client_tls.plain.ssl.client.auth", ""}, // no mechanism has settings for TLS
		{"listener.name.sasl_ssl.plian.sasl.jaas.config", ""},
		{"KRAFTGO_LISTENER_NAME_CLIENT_SSL_CLIENT_AUTH", ""},
		{"listener.name.controller.ssl.client.auth", "ignored"},
	} {
		given := map[string]string{tc.name: "required"}
		if strings.HasPrefix(tc.name, "KRAFTGO_") {
			var err error
			if given, err = Environment([]string{tc.name + "=required"}); err != nil {
				t.Errorf("%s: %v", tc.name, err)
				continue
			}
		}
		if _, err := CheckSettings(given); err != nil {
			t.Errorf("%s: %v", tc.name, err)
		}
		given["controller.listener.names"] = "CONTROLLER"
		got, err := protection.WithCanonicalListenerNames(given, listeners)
		switch {
		case tc.want == "":
			if err == nil || !strings.Contains(err.Error(), "is for no listener of this node, which has LOCAL, CLIENT_TLS, SASL_SSL") {
				t.Errorf("%s: got %v, error %v; want an error that names the listeners", tc.name, got, err)
			}
		case err != nil:
			t.Errorf("%s: %v", tc.name, err)
		case tc.want != "ignored" && got[tc.want] != "required" || tc.want == "ignored" && len(got) != 1:
			t.Errorf("%s: got %v, want the setting as %s", tc.name, got, tc.want)
		}
	}
	twice := map[string]string{"listener.name.LOCAL.ssl.client.auth": "required", "listener.name.local.ssl.client.auth": "none"}
	if _, err := protection.WithCanonicalListenerNames(twice, listeners); err == nil || !strings.Contains(err.Error(), "two values") {
		t.Errorf("a setting that is given in two spellings with two values: got error %v, want one that says so", err)
	}
}
