package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Kafka's own tool creates, lists, renews and expires delegation tokens, and Kafka's Java client
// logs in with one.
func TestClientToolsDelegationTokens(t *testing.T) {
	tier.Second(t)
	requireClient(t, "tools", "java", "bash")
	p := startNode(t, "--client", "SASL_PLAINTEXT://"+port.Reserve(t), "--set", "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT",
		"--set", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "--set", "delegation.token.secret.key=cluster-wide-key",
		"--set", `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`)
	k := kafkaTools(t)
	// writeLoginFile writes a file with the settings for a login, and returns the name of the file.
	writeLoginFile := func(name, mechanism, module, options string) string {
		file := filepath.Join(t.TempDir(), name)
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=" + mechanism + "\nsasl.jaas.config=org.apache.kafka.common.security." + module + " required " + options + ";\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	alice := writeLoginFile("alice.properties", "PLAIN", "plain.PlainLoginModule", `username="alice" password="secret"`)
	// asAlice returns the arguments of a tool. Before them, it puts the address of the node and the
	// file with which the tool logs in as alice.
	asAlice := func(args ...string) []string {
		return append([]string{"--bootstrap-server", p.clientAddr, "--command-config", alice}, args...)
	}
	const command = "DelegationTokenCommand"
	text := k.run("", command, asAlice("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob"), []string{`Created delegation token with tokenId : \S{22}`, `User:alice\s+User:alice\s+\[User:bob\]`})
	token := regexp.MustCompile(`(?m)^(\S{22})\s+(\S{88})\s+User:alice`).FindStringSubmatch(text)
	if token == nil {
		t.Fatalf("the tool lists no token: %s", text)
	}
	id, hmac := token[1], token[2]
	k.run("", command, asAlice("--describe", "--owner-principal", "User:alice"), []string{regexp.QuoteMeta(id)})
	k.run("", command, asAlice("--renew", "--renew-time-period", "1000000", "--hmac", hmac), []string{"Completed renew operation"})

	withToken := writeLoginFile("token.properties", "SCRAM-SHA-512", "scram.ScramLoginModule", `username="`+id+`" password="`+hmac+`" tokenauth="true"`)
	// With these arguments, a tool logs in with the token.
	tokenLoginArgs := []string{"--bootstrap-server", p.clientAddr, "--command-config", withToken}
	k.run("", "TopicCommand", append(tokenLoginArgs, "--create", "--topic", "by-token"), []string{"Created topic by-token"})
	if text, err := k.tryRun("", command, append(tokenLoginArgs, "--create", "--max-life-time-period", "-1")...); err == nil || !strings.Contains(text, "UnsupportedByAuthenticationException") {
		t.Errorf("create a token with a token: got %v, %s; want UnsupportedByAuthenticationException", err, text)
	}

	k.run("", command, asAlice("--expire", "--expiry-time-period", "-1", "--hmac", hmac), []string{"Completed expire operation"})
	if text := k.run("", command, asAlice("--describe"), nil); strings.Contains(text, id) {
		t.Errorf("the tool lists a token that it has removed: %s", text)
	}
	if text, err := k.tryRun("", "TopicCommand", append(tokenLoginArgs, "--list")...); err == nil || !strings.Contains(text, "SaslAuthenticationException") {
		t.Errorf("log in with a removed token: got %v, %s; want SaslAuthenticationException", err, text)
	}
}
