package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// The values of --out-format.
const (
	formatJava       = "java"
	formatLibrdkafka = "librdkafka"
)

// writeLoginFiles writes the file of --out, with which a user logs in. It returns the names of the
// new files, that of --out first.
func (s *session) writeLoginFiles(c *cli.Context, user, password, mechanism string) (files []string, err error) {
	own, err := readProperties(c, c.String("command-config"))
	if err != nil {
		return nil, err
	}
	out, hasTLS := c.String("out"), strings.HasSuffix(strings.ToUpper(own["security.protocol"]), "SSL")
	text := s.connectionProperties(own) + config.FormatProperty("sasl.mechanism", mechanism)
	if c.String("out-format") == formatJava {
		return []string{out}, writeSecret(out, text+javaLogin(own, hasTLS, user, password))
	}
	if strings.TrimSpace(user) != user || strings.ContainsAny(user, "\r\n") {
		return nil, errors.New("--out-format librdkafka: its files cannot have a name with a line break, or with a blank at either end")
	}
	text += formatClientProperty("sasl.username", user) + formatClientProperty("sasl.password", password)
	var authorities []byte
	if hasTLS {
		if algorithm, given := own["ssl.endpoint.identification.algorithm"]; given && algorithm == "" {
			text += "ssl.endpoint.identification.algorithm=none\n"
		}
		if authorities, err = tlskeys.TrustedPEM(own); err != nil {
			return nil, err
		}
	}
	if authorities == nil {
		return []string{out}, writeSecret(out, text)
	}
	// A value for librdkafka has only one line, so the certificates need a file of their own.
	authorityFile, err := filepath.Abs(out + ".ca.pem")
	if err == nil {
		err = writeSecret(out, text+formatClientProperty("ssl.ca.location", authorityFile))
	}
	if err != nil {
		return nil, err
	}
	if err := writeSecret(authorityFile, string(authorities)); err != nil {
		return nil, errors.Join(err, os.Remove(out))
	}
	return []string{out, authorityFile}, nil
}

func removeFiles(names []string) (err error) {
	for _, name := range names {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}

// writeSecret creates a file that only its owner can read. It returns an error if the file exists.
func writeSecret(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("--out %s: the file exists; remove it, or name another", name)
	}
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("--out: %w", errors.Join(err, os.Remove(name)))
	}
	return nil
}

// connectionProperties returns the addresses and the protocol for a user's file. The parameter own
// has the properties of this command. If it does not log in with SASL, it is connected to a
// listener without a login, and the user must add the address of another listener.
func (s *session) connectionProperties(own map[string]string) string {
	text := "# bootstrap.servers is the address of a listener at which users log in.\n"
	protocol := strings.ToUpper(own["security.protocol"])
	if strings.HasPrefix(protocol, "SASL") {
		servers := s.servers
		if brokers, err := s.admin.ListBrokers(s.ctx); err == nil { // all of them, since one may be down when the user logs in
			servers = nil
			for _, b := range brokers {
				servers = append(servers, hostPort(b.Host, b.Port))
			}
		}
		text = config.FormatProperty("bootstrap.servers", strings.Join(servers, ","))
	}
	if strings.HasSuffix(protocol, "SSL") {
		return text + "security.protocol=SASL_SSL\n"
	}
	return text + "# SASL_SSL if that listener has TLS\nsecurity.protocol=SASL_PLAINTEXT\n"
}

// javaLogin returns the login for Kafka's Java clients, and the trust store in own.
func javaLogin(own map[string]string, hasTLS bool, user, password string) string {
	text := config.FormatProperty("sasl.jaas.config", scramLogin(user, password))
	if !hasTLS {
		return text
	}
	if own["ssl.truststore.certificates"] != "" {
		own["ssl.truststore.type"] = "PEM" // Java needs the type, which a file of librdkafka does not have
	}
	for _, key := range []string{"ssl.truststore.location", "ssl.truststore.type", "ssl.truststore.certificates", "ssl.endpoint.identification.algorithm"} {
		if value, ok := own[key]; ok {
			text += config.FormatProperty(key, value)
		}
	}
	return text
}

// scramLogin returns the value of sasl.jaas.config with which a user logs in.
func scramLogin(user, password string) string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	return `org.apache.kafka.common.security.scram.ScramLoginModule required username="` + quote(user) + `" password="` + quote(password) + `";`
}
