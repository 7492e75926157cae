//go:build linux

package main

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// keyFiles are the files that a TLS connection needs, in PEM.
type keyFiles struct {
	authority string // the certificate that clients trust
	node      string // the broker's private key and certificate
}

// writeKeyFiles makes an authority and a certificate for brokers on this machine, and writes both
// into dir.
func writeKeyFiles(dir string) (keyFiles, error) {
	const lifetime = 24 * time.Hour
	files := keyFiles{authority: filepath.Join(dir, "ca.pem"), node: filepath.Join(dir, "node.pem")}
	authority, err := tlskeys.NewAuthority(lifetime)
	if err != nil {
		return files, err
	}
	node, err := authority.IssueNode("bench", []string{"127.0.0.1", "localhost"}, lifetime)
	if err != nil {
		return files, err
	}
	return files, errors.Join(os.WriteFile(files.authority, authority.CertificatePEM(), 0o600), os.WriteFile(files.node, node.PEM(), 0o600))
}

// brokerSettings returns the settings of a listener with TLS, for kraftgo and for Apache Kafka.
// They make the two brokers use the same version of TLS and the same cipher. Without the setting
// ssl.cipher.suites, Kafka would encrypt with a key of 256 bits, and kraftgo with a key of 128
// bits.
func (f keyFiles) brokerSettings() []string {
	return []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + f.node,
		"ssl.enabled.protocols=TLSv1.3", "ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
	}
}

// tlsOptions returns the options of a client that connects with TLS and trusts the authority in a
// file. If the name of the file is empty, the client does not use TLS.
func tlsOptions(authority string) ([]kgo.Opt, error) {
	if authority == "" {
		return nil, nil
	}
	config, _, err := tlskeys.ClientConfig(tlskeys.Settings{"ssl.truststore.location": authority})
	if err != nil {
		return nil, err
	}
	return []kgo.Opt{kgo.DialTLSConfig(config)}, nil
}
