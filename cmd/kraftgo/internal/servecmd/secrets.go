//go:build linux || darwin

package servecmd

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// minSecretBytes is the least length of cluster.secret, as that of a file with the secret.
const minSecretBytes = 16

// readGivenSecrets sets the cluster's secret, the administrator's password and the authority in
// conf, as its settings give them. A node that is given one of the last two is for a secure cluster
// only.
func readGivenSecrets(c *cli.Context, conf *cluster.Config) (err error) {
	s := conf.Settings
	for _, name := range []string{"cluster.secret", "cluster.admin.password"} {
		if s[name] != "" && s[name+".file"] != "" {
			return fmt.Errorf("%s and %[1]s.file are both set; remove one", name)
		}
	}
	if name := s["cluster.secret.file"]; name != "" {
		if conf.Secret, err = datadir.ReadSecret(name); err != nil {
			return err
		}
		warnIfReadableByAll(conf.Log, name)
	} else if s["cluster.secret"] != "" {
		if conf.Secret = []byte(strings.TrimSpace(s["cluster.secret"])); len(conf.Secret) < minSecretBytes {
			return fmt.Errorf("cluster.secret has %d bytes, and at least %d are needed; make one for a new cluster with: head -c 32 /dev/urandom | base64", len(conf.Secret), minSecretBytes)
		}
	}
	if conf.AdminPassword, err = readAdminPassword(s); err != nil {
		return err
	}
	if conf.Authority, err = readGivenAuthority(s); err != nil {
		return err
	}
	conf.RequireSecure = conf.AdminPassword != "" || conf.Authority != nil
	if conf.RequireSecure && !c.Bool("secure") && c.Command.Name != "join" && c.Command.Name != "start" {
		return errors.New("cluster.admin.password and cluster.authority.* are for a secure cluster: give --secure to 'kraftgo run' or 'kraftgo init', or remove these settings")
	}
	return nil
}

// readAdminPassword returns the administrator's password that settings give; "": none.
func readAdminPassword(settings map[string]string) (string, error) {
	setting := "cluster.admin.password"
	password := settings[setting]
	if name := settings[setting+".file"]; name != "" {
		setting += ".file"
		f, err := os.Open(name)
		if err != nil {
			return "", fmt.Errorf("%s: %w", setting, err)
		}
		defer f.Close()
		if password, err = terminal.ReadPasswordLine(f); err != nil {
			return "", fmt.Errorf("%s: %w", setting, err)
		}
	} else if password == "" {
		return "", nil
	}
	if err := syntax.CheckPassword("admin", password); err != nil {
		return "", fmt.Errorf("%s: %w; make one with: head -c 24 /dev/urandom | base64", setting, err)
	}
	return password, nil
}

// readGivenAuthority returns the key and the certificate of the authority that settings give, in
// PEM; nil: none.
func readGivenAuthority(settings map[string]string) ([]byte, error) {
	const certificateSetting, keySetting = "cluster.authority.certificate.file", "cluster.authority.key.file"
	switch hasCertificate, hasKey := settings[certificateSetting] != "", settings[keySetting] != ""; {
	case !hasCertificate && !hasKey:
		return nil, nil
	case !hasCertificate || !hasKey:
		return nil, fmt.Errorf("a CA needs both %s and %s; 'kraftgo cert ca' makes the two files", certificateSetting, keySetting)
	}
	certificate, err := os.ReadFile(settings[certificateSetting])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certificateSetting, err)
	}
	var key []byte
	if settings[keySetting] != settings[certificateSetting] { // one file may have both
		if key, err = os.ReadFile(settings[keySetting]); err != nil {
			return nil, fmt.Errorf("%s: %w", keySetting, err)
		}
	}
	authority := tlskeys.JoinPEM(key, certificate)
	if _, err := tlskeys.ReadAuthority(authority, nil); err != nil {
		return nil, fmt.Errorf("the CA in %s and %s: %w; 'kraftgo cert ca' makes one", settings[certificateSetting], settings[keySetting], err)
	}
	return authority, nil
}
