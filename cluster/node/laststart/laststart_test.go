package laststart

import (
	"maps"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// pairsOf parses "a=1 b=2".
func pairsOf(text string) map[string]string {
	out := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = value
	}
	return out
}

func TestOmittedSettingsStayIfTheyWereSafer(t *testing.T) {
	const protocols = protocolMapSetting + "="
	for _, c := range []struct{ last, listeners, given, want string }{
		{last: "log.retention.hours=8760", want: "log.retention.hours=8760"},
		{last: "log.retention.hours=1"},
		{last: "log.retention.hours=8760", given: "log.retention.hours=1"},
		{last: "log.retention.hours=8760", given: "log.retention.ms=1000"},
		{last: "log.retention.ms=-1 log.retention.hours=24", given: "log.retention.hours=24", want: "log.retention.ms=-1"},
		{last: "log.retention.hours=-1", want: "log.retention.hours=-1"},
		{last: "log.cleanup.policy=compact", want: "log.cleanup.policy=compact"},
		{last: "log.cleanup.policy=compact,delete log.durability=replicated unclean.leader.election.enable=true"},
		{last: "log.cleaner.threads=0", want: "log.cleaner.threads=0"},
		{last: "log.cleaner.threads=4"},
		{last: "min.insync.replicas=2 log.flush.interval.ms=10", want: "min.insync.replicas=2 log.flush.interval.ms=10"},
		{last: "cluster.acls=enforced super.users=User:ANONYMOUS allow.everyone.if.no.acl.found=true", want: "cluster.acls=enforced"},
		{last: "cluster.acls=enforced", given: "cluster.acls=off"},
		{last: "cluster.acls=stored"},
		{last: "console.enable=false console.read.only=true console.remote.anonymous.enable=true", want: "console.enable=false console.read.only=true"},
		{last: "sasl.oauthbearer.required.claims=hd=a.example", want: "sasl.oauthbearer.required.claims=hd=a.example"},
		{last: "sasl.oauthbearer.groups.claim.name=groups", want: "sasl.oauthbearer.groups.claim.name=groups"},
		{last: "sasl.oauthbearer.groups.unknown.deny=true", want: "sasl.oauthbearer.groups.unknown.deny=true"},
		{last: "cluster.topic.policy.protected=ledger cluster.topic.policy.max.partitions=0", want: "cluster.topic.policy.protected=ledger"},
		{last: "cluster.topic.policy.protected=ledger", given: "cluster.topic.policy.protected="},
		{last: "console.export.enable=false", given: "console.export.enable=true"},
		{last: "sasl.enabled.mechanisms=GSSAPI audit.log.file=audit", want: "sasl.enabled.mechanisms=GSSAPI audit.log.file=audit"},
		{last: "sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256,PLAIN"},
		{listeners: "SSL:SSL", last: "listener.name.ssl.connections.max.reauth.ms=99000", given: "connections.max.reauth.ms=5000"},
		{last: "authorizer.class.name=" + config.StandardAuthorizer, want: "authorizer.class.name=" + config.StandardAuthorizer},
		{last: "authorizer.class.name=" + config.StandardAuthorizer, given: "authorizer.class.name="},
		{last: "admin.security.protocol=SASL_SSL", want: "admin.security.protocol=SASL_SSL"},
		{listeners: "CLIENT:SSL", want: protocols + "CLIENT:SSL"},
		{listeners: "PLAINTEXT:SASL_SSL", given: "listeners=:9092", want: protocols + "PLAINTEXT:SASL_SSL"},
		{listeners: "SSL:SASL_SSL SASL_PLAINTEXT:SASL_PLAINTEXT", want: protocols + "SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"},
		{listeners: "SASL_SSL:SASL_SSL LOCAL:PLAINTEXT"},
		{listeners: "SSL:SSL", given: "listeners=:9092 advertised.listeners=a:9092", want: "listeners=SSL://:9092 advertised.listeners=SSL://a:9092"},
		{listeners: "SSL:SSL", given: "listeners=PLAINTEXT://:9092"},
		{listeners: "SSL:SSL:1 SASL_SSL:SASL_SSL:2", given: "listeners=:1", want: "listeners=SSL://:1"},
		{listeners: "SSL:SSL:1 SASL_SSL:SASL_SSL:2", given: "listeners=:2", want: "listeners=SASL_SSL://:2"},
		{listeners: "SSL:SSL:1 SASL_SSL:SASL_SSL:2", given: "listeners=:3", want: "listeners=SASL_SSL://:3"},
		{listeners: "PLAINTEXT:PLAINTEXT:1 SASL_SSL:SASL_SSL:2", given: "listeners=:1"},
		{listeners: "PLAINTEXT:PLAINTEXT:1 SASL_SSL:SASL_SSL:2", given: "listeners=[::1]:2", want: "listeners=SASL_SSL://[::1]:2"},
		{listeners: "LOCAL:PLAINTEXT:1 SASL_SSL:SASL_SSL:2", given: "listeners=:1", want: "listeners=SASL_SSL://:1"},
		{listeners: "CLIENT:SSL", given: protocols + "CLIENT:PLAINTEXT"},
		{listeners: "SSL:SSL", last: "ssl.client.auth=required", want: "ssl.client.auth=required"},
		{listeners: "SSL:SSL", last: "listener.name.ssl.ssl.client.auth=required", want: "listener.name.ssl.ssl.client.auth=required"},
		{listeners: "SSL:SSL", last: "listener.name.ssl.ssl.client.auth=required", given: "listener.name.SSL.ssl.client.auth=none"},
		{listeners: "SSL:SSL", last: "listener.name.ssl.ssl.client.auth=required", given: "listeners=SASL_SSL://:9092"},
	} {
		last := datadir.LastStart{Settings: pairsOf(c.last)}
		for l := range strings.FieldsSeq(c.listeners) {
			name, protocol, _ := strings.Cut(l, ":")
			protocol, port, _ := strings.Cut(protocol, ":")
			last.Listeners = append(last.Listeners, datadir.LastListener{Name: name, Protocol: protocol, Port: port})
		}
		if got := omittedSettings(last, pairsOf(c.given)); !maps.Equal(got, pairsOf(c.want)) {
			t.Errorf("after %q with listeners %q, a start with %q keeps %v, want %q", c.last, c.listeners, c.given, got, c.want)
		}
	}
}
