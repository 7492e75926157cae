package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file has the options with which each client makes a connection, and the commands that run
// the clients' programs.

func javaCommand(t *testing.T, name, topicsDir string) []string {
	t.Helper()
	path := compileJava(t, name, "Matrix.java", "consume-2.4/Consume.java", topicsDir+"/Topics.java", "Token.java")
	java := "java"
	if name == "java28" { // its SASL calls Subject.getSubject, which fails since Java 24
		java = filepath.Join(clientsHome(t), "jdk17", "conda", "lib", "jvm", "bin", "java")
	}
	return []string{java, "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Matrix"}
}

func pythonCommand(t *testing.T, name string) []string {
	t.Helper()
	return []string{filepath.Join(requireClient(t, name), "venv", "bin", "python"), clientSource(t, name, "matrix.py")}
}

// nodejsCommand returns the command that runs a client's program in Node.js.
func nodejsCommand(t *testing.T, name string) []string {
	t.Helper()
	dir := requireClient(t, name, "node")
	return []string{"node", clientSource(t, name, "matrix.mjs"), dir}
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// javaProperties returns the properties of Kafka's Java clients and tools.
func javaProperties(t *testing.T, c clientConfig) map[string]string {
	t.Helper()
	p := map[string]string{"bootstrap.servers": c.address, "security.protocol": c.protocol}
	if c.usesTLS() {
		p["ssl.truststore.type"], p["ssl.truststore.location"] = "PEM", c.authority
		if c.certificate != "" {
			// Version 2.8 of the Java client can read a key from a file, but only a key with a
			// password. The key here has no password. So the properties have the text of the file,
			// and not its name.
			keys := readText(t, c.certificate)
			p["ssl.keystore.type"], p["ssl.keystore.key"], p["ssl.keystore.certificate.chain"] = "PEM", keys, keys
		}
	}
	if c.isImpatient {
		p["default.api.timeout.ms"], p["request.timeout.ms"] = "2000", "2000"
	}
	if !c.usesSASL() {
		return p
	}
	p["sasl.mechanism"] = c.mechanism
	const modules = "org.apache.kafka.common.security."
	login := ` required username="` + c.user + `" password="` + strings.ReplaceAll(c.password, `"`, `\"`) + `";`
	switch c.mechanism {
	case mechanismPlain:
		p["sasl.jaas.config"] = modules + "plain.PlainLoginModule" + login
	case mechanismBearer:
		p["sasl.jaas.config"] = modules + `oauthbearer.OAuthBearerLoginModule required file="` + c.token + `";`
		p["sasl.login.callback.handler.class"] = "Token" // clients/java/Token.java
	default:
		p["sasl.jaas.config"] = modules + "scram.ScramLoginModule" + login
	}
	return p
}

func javaOptions(t *testing.T, c clientConfig) string {
	t.Helper()
	var b strings.Builder
	for name, value := range javaProperties(t, c) {
		b.WriteString(config.FormatProperty(name, value))
	}
	return b.String()
}

// librdkafkaOptions returns the properties for a client with librdkafka. kcat is such a client too.
func librdkafkaOptions(c clientConfig) map[string]string {
	p := map[string]string{"bootstrap.servers": c.address, "security.protocol": c.protocol}
	if c.usesTLS() {
		p["ssl.ca.location"] = c.authority
		if c.certificate != "" {
			p["ssl.certificate.location"], p["ssl.key.location"] = c.certificate, c.certificate
		}
	}
	if c.usesSASL() {
		p["sasl.mechanism"] = c.mechanism
		if c.mechanism != mechanismBearer {
			p["sasl.username"], p["sasl.password"] = c.user, c.password
		}
	}
	return p
}

func librdkafkaJSON(t *testing.T, c clientConfig) string {
	t.Helper()
	p := librdkafkaOptions(c)
	if c.mechanism == mechanismBearer {
		// oauth_cb must be a callback that returns the token. JSON cannot have a callback, so the
		// file has the token, and clients/librdkafka/matrix.py makes the callback.
		p["oauth_cb"] = readText(t, c.token)
	}
	return toJSON(t, p)
}

func aiokafkaOptions(t *testing.T, c clientConfig) string {
	t.Helper()
	p := map[string]any{"bootstrap_servers": c.address, "security_protocol": c.protocol}
	if c.usesTLS() {
		files := map[string]string{"cafile": c.authority}
		if c.certificate != "" {
			files["certfile"], files["keyfile"] = c.certificate, c.certificate
		}
		p["ssl_context"] = files
	}
	if c.usesSASL() {
		maps.Copy(p, map[string]any{"sasl_mechanism": c.mechanism, "sasl_plain_username": c.user, "sasl_plain_password": c.password})
		if c.mechanism == mechanismBearer {
			p["sasl_oauth_token_provider"] = readText(t, c.token)
		}
	}
	return toJSON(t, p)
}

// nodejsTLS returns the options for the TLS library of Node.js. This library takes the text of the
// files with keys and certificates, and not their names.
func nodejsTLS(t *testing.T, c clientConfig) map[string]string {
	t.Helper()
	o := map[string]string{"ca": readText(t, c.authority)}
	if c.certificate != "" {
		o["cert"], o["key"] = readText(t, c.certificate), readText(t, c.certificate)
	}
	return o
}

func kafkajsOptions(t *testing.T, c clientConfig) string {
	t.Helper()
	o := map[string]any{"brokers": []string{c.address}}
	if c.usesTLS() {
		o["ssl"] = nodejsTLS(t, c)
	}
	if c.usesSASL() {
		o["sasl"] = map[string]string{"mechanism": strings.ToLower(c.mechanism), "username": c.user, "password": c.password}
		if c.mechanism == mechanismBearer {
			o["sasl"] = map[string]string{"mechanism": "oauthbearer", "oauthBearerProvider": readText(t, c.token)}
		}
	}
	return toJSON(t, o)
}

func platformaticOptions(t *testing.T, c clientConfig) string {
	t.Helper()
	o := map[string]any{"bootstrapBrokers": []string{c.address}}
	if c.usesTLS() {
		o["tls"] = nodejsTLS(t, c)
	}
	if c.usesSASL() {
		o["sasl"] = map[string]string{"mechanism": c.mechanism, "username": c.user, "password": c.password}
		if c.mechanism == mechanismBearer {
			o["sasl"] = map[string]string{"mechanism": c.mechanism, "token": readText(t, c.token)}
		}
	}
	return toJSON(t, o)
}

// kafkaGoOptions returns the file that clients/kafkago/connect.go reads.
func kafkaGoOptions(t *testing.T, c clientConfig) string {
	t.Helper()
	o := map[string]string{"Address": c.address}
	if c.usesTLS() {
		o["Authority"], o["Certificate"] = c.authority, c.certificate
	}
	if c.usesSASL() {
		o["Mechanism"], o["User"], o["Password"] = c.mechanism, c.user, c.password
	}
	return toJSON(t, o)
}

func kgoOptions(t *testing.T, c clientConfig) []kgo.Opt {
	t.Helper()
	o := []kgo.Opt{kgo.SeedBrokers(strings.Split(c.address, ",")...)}
	if c.usesTLS() {
		settings := &tls.Config{RootCAs: x509.NewCertPool()}
		settings.RootCAs.AppendCertsFromPEM([]byte(readText(t, c.authority)))
		if c.certificate != "" {
			pair, err := tls.LoadX509KeyPair(c.certificate, c.certificate)
			if err != nil {
				t.Fatal(err)
			}
			settings.Certificates = []tls.Certificate{pair}
		}
		o = append(o, kgo.DialTLSConfig(settings))
	}
	if !c.usesSASL() {
		return o
	}
	switch c.mechanism {
	case mechanismPlain:
		return append(o, kgo.SASL(plain.Auth{User: c.user, Pass: c.password}.AsMechanism()))
	case mechanism256:
		return append(o, kgo.SASL(scram.Auth{User: c.user, Pass: c.password}.AsSha256Mechanism()))
	case mechanismBearer:
		return append(o, kgo.SASL(oauth.Auth{Token: readText(t, c.token)}.AsMechanism()))
	}
	return append(o, kgo.SASL(scram.Auth{User: c.user, Pass: c.password}.AsSha512Mechanism()))
}
