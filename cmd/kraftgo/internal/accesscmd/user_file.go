package accesscmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// The values of --out-format.
const (
	formatJava       = "java"
	formatLibrdkafka = "librdkafka"
)

// writeLoginFiles writes the file of --out, with which a user logs in. It returns the names of the
// new files, that of --out first.
func writeLoginFiles(c *cli.Context, s *connection.Session, user, password, mechanism string) (files []string, err error) {
	own, err := props.Read(c, c.String("command-config"))
	if err != nil {
		return nil, err
	}
	out, hasTLS := c.String("out"), strings.HasSuffix(strings.ToUpper(own["security.protocol"]), "SSL")
	text := connectionProperties(s, own) + config.FormatProperty("sasl.mechanism", mechanism)
	if c.String("out-format") == formatJava {
		return []string{out}, output.WriteSecret(out, text+props.JavaLogin(own, hasTLS, user, password))
	}
	if strings.TrimSpace(user) != user || strings.ContainsAny(user, "\r\n") {
		return nil, errors.New("--out-format librdkafka: its files cannot have a name with a line break, or with a blank at either end")
	}
	text += props.FormatClientProperty("sasl.username", user) + props.FormatClientProperty("sasl.password", password)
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
		return []string{out}, output.WriteSecret(out, text)
	}
	// A value for librdkafka has only one line, so the certificates need a file of their own.
	authorityFile, err := filepath.Abs(out + ".ca.pem")
	if err == nil {
		err = output.WriteSecret(out, text+props.FormatClientProperty("ssl.ca.location", authorityFile))
	}
	if err != nil {
		return nil, err
	}
	if err := output.WriteSecret(authorityFile, string(authorities)); err != nil {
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

// connectionProperties returns the addresses and the protocol for a user's file. The parameter own
// has the properties of this command. If it does not log in with SASL, it is connected to a
// listener without a login, and the user must add the address of another listener.
func connectionProperties(s *connection.Session, own map[string]string) string {
	text := "# bootstrap.servers is the address of a listener at which users log in.\n"
	protocol := strings.ToUpper(own["security.protocol"])
	if strings.HasPrefix(protocol, "SASL") {
		servers := s.Servers
		if brokers, err := s.Admin.ListBrokers(s.Ctx); err == nil { // all of them, since one may be down when the user logs in
			servers = nil
			for _, b := range brokers {
				servers = append(servers, connection.HostPort(b.Host, b.Port))
			}
		}
		text = config.FormatProperty("bootstrap.servers", strings.Join(servers, ","))
	}
	if strings.HasSuffix(protocol, "SSL") {
		return text + "security.protocol=SASL_SSL\n"
	}
	return text + "# SASL_SSL if that listener has TLS\nsecurity.protocol=SASL_PLAINTEXT\n"
}
