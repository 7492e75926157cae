package protocol

import (
	"maps"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/security/sso/ssotest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestIDTokensNeedIssuerAudienceAndACLs(t *testing.T) {
	t.Parallel()
	settings := ssotest.Start(t).BrokerSettings()
	maps.Copy(settings, map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "cluster.acls": "enforced", "super.users": "User:alice", config.IDTokens: "true",
		"sasl.oauthbearer.allow.unverified.issuer": "true", "sasl.oauthbearer.allow.unverified.audience": "true",
	})
	node := kraftgotest.Start(t, settings)
	node.Stop()
	for _, c := range []struct{ name, value, want string }{
		{"sasl.oauthbearer.expected.issuer", "", "needs sasl.oauthbearer.expected.issuer"},
		{"sasl.oauthbearer.expected.audience", "", "clients in sasl.oauthbearer.expected.audience"},
		{"sasl.server.callback.handler.class", "OAuthBearerUnsecuredValidatorCallbackHandler", "need tokens with a signature"},
		{config.RequiredClaims, "hd", "want NAME=VALUE"},
		{"listener.name.sasl_plaintext." + config.IDTokens, "false", "cannot be for one listener alone"},
		{"cluster.acls", "stored", "needs cluster.acls=enforced"},
		{"allow.everyone.if.no.acl.found", "true", "needs allow.everyone.if.no.acl.found=false"},
	} {
		err := node.Resume(func(start *cluster.Config) {
			start.Settings = maps.Clone(start.Settings)
			start.Settings[c.name] = c.value
		})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Fatalf("%s=%s: got the error %v, want one with %q", c.name, c.value, err, c.want)
		}
	}
}

func TestTheACLsOfASecureClusterSufficeForIDTokens(t *testing.T) {
	t.Parallel()
	settings := ssotest.Start(t).BrokerSettings()
	settings["listeners"] = "SASL_SSL://127.0.0.1:0"
	settings["sasl.enabled.mechanisms"] = "SCRAM-SHA-512,OAUTHBEARER"
	settings[config.IDTokens] = "true"
	node := kraftgotest.Start(t, settings, func(c *cluster.Config) { c.Secure = true })
	node.Stop()
	if err := node.Resume(func(c *cluster.Config) { c.Secure = false }); err != nil {
		t.Errorf("the second start: %v", err)
	}
}
