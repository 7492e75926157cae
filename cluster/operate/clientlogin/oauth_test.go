package clientlogin

import (
	"testing"
	"time"
)

func TestWhichAuthoritiesAreTrustedForTheIssuer(t *testing.T) {
	properties, right, _ := startIssuer(t, time.Hour)
	other := writeFile(t, string(newAuthority(t).CertificatePEM()))
	for _, c := range []struct {
		forBrokers, inJAAS string
		want               bool
	}{{"", "", false}, {right, "", true}, {other, "", false}, {other, right, true}, {right, other, false}} {
		properties["ssl.truststore.location"] = c.forBrokers
		login := map[string]string{}
		if c.inJAAS != "" {
			login["ssl.truststore.location"] = c.inJAAS
		}
		source, err := newTokenSource(properties, login)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := source.auth(t.Context()); (err == nil) != c.want {
			t.Errorf("%+v, where %s is the issuer's: got the error %v", c, right, err)
		}
	}
}

func TestLoginsShareATokenWhileItIsFresh(t *testing.T) {
	properties, certificate, issued := startIssuer(t, time.Hour)
	source, err := newTokenSource(properties, map[string]string{"ssl.truststore.location": certificate, "extension_logicalCluster": "c1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		passed time.Duration
		want   int32
	}{{0, 1}, {0, 1}, {40 * time.Minute, 1}, {50 * time.Minute, 2}} {
		source.now = func() time.Time { return time.Now().Add(c.passed) }
		auth, err := source.auth(t.Context())
		if err != nil || issued.Load() != c.want || auth.Extensions["logicalCluster"] != "c1" {
			t.Errorf("after %s: %d tokens were fetched, with the extensions %v and the error %v; want %d, with the extension", c.passed, issued.Load(), auth.Extensions, err, c.want)
		}
	}
}
