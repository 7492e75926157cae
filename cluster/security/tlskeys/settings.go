package tlskeys

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// Settings are Kafka's ssl.* settings by name, without the prefix of a listener. A setting that is
// missing or empty has its default.
type Settings map[string]string

// ForListener returns the settings of one listener. Settings with the listener's prefix, such as
// listener.name.clients.ssl.keystore.location, take precedence over those without it. As in Kafka,
// ssl.client.auth without a prefix has no effect on a listener with the protocol SASL_SSL: its
// clients authenticate with SASL, and most have no certificate.
func ForListener(all map[string]string, listener, protocol string) Settings {
	out := Settings{}
	for name, value := range all {
		if strings.HasPrefix(name, "ssl.") && (name != "ssl.client.auth" || !strings.EqualFold(protocol, "SASL_SSL")) {
			out[name] = value
		}
	}
	for name, value := range all {
		prefix := "listener.name." + listener + "."
		if len(name) > len(prefix) && strings.EqualFold(name[:len(prefix)], prefix) && strings.HasPrefix(name[len(prefix):], "ssl.") {
			out[name[len(prefix):]] = value
		}
	}
	return out
}

// value returns the value of a setting, or its default.
func (s Settings) value(name string) string {
	if v := s[name]; v != "" {
		return v
	}
	return config.Lookup(config.Broker, name).Default
}

// protocolVersions are the versions of TLS by Java's names.
var protocolVersions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// setVersions sets the versions of TLS in c to those in ssl.enabled.protocols.
func (s Settings) setVersions(c *tls.Config) (notes []string, err error) {
	var versions []uint16
	for _, name := range config.SplitList(s.value("ssl.enabled.protocols")) {
		switch v, ok := protocolVersions[name]; {
		case ok:
			versions = append(versions, v)
		case slices.Contains([]string{"TLSv1", "TLSv1.1", "SSLv2Hello", "SSLv3"}, name):
			notes = append(notes, fmt.Sprintf("ssl.enabled.protocols: %s is not safe any more, and is left out", name))
		default:
			return nil, fmt.Errorf("ssl.enabled.protocols: %s is unknown; want TLSv1.2, TLSv1.3 or both", name)
		}
	}
	if len(versions) == 0 {
		return nil, fmt.Errorf("ssl.enabled.protocols=%s: want TLSv1.2, TLSv1.3 or both", s.value("ssl.enabled.protocols"))
	}
	c.MinVersion, c.MaxVersion = slices.Min(versions), slices.Max(versions)
	return notes, nil
}

// setCiphers sets the cipher suites in c to those in ssl.cipher.suites. It can also disable a
// version of TLS that setVersions has enabled. So it must be called after setVersions.
//
// Go does not let a program choose the suites of TLS 1.3. If the list has at least one of them, TLS
// 1.3 stays enabled, with all of its suites that Go has. If the list has none of them, setCiphers
// disables TLS 1.3.
func (s Settings) setCiphers(c *tls.Config) (notes []string, err error) {
	list := config.SplitList(s.value("ssl.cipher.suites"))
	if len(list) == 0 {
		return nil, nil
	}
	tls13Suites := 0
	for _, name := range list {
		suite := findSuite(name)
		switch {
		case suite == nil && !looksLikeSuite(name):
			return nil, fmt.Errorf("ssl.cipher.suites: %s is no cipher suite; want names such as %s", name, tls.CipherSuites()[0].Name)
		case suite == nil:
			notes = append(notes, fmt.Sprintf("ssl.cipher.suites: %s is not supported, and is left out", name))
		case suite.SupportedVersions[0] == tls.VersionTLS13:
			tls13Suites++
		default:
			c.CipherSuites = append(c.CipherSuites, suite.ID)
		}
	}
	if len(c.CipherSuites) == 0 {
		c.MinVersion = tls.VersionTLS13
	}
	if tls13Suites == 0 {
		c.MaxVersion = min(c.MaxVersion, tls.VersionTLS12)
	}
	if c.MinVersion > c.MaxVersion || tls13Suites == 0 && len(c.CipherSuites) == 0 {
		return nil, errors.New("ssl.cipher.suites has no supported suite for a version in ssl.enabled.protocols; leave it empty for the default suites")
	}
	return notes, nil
}

// findSuite finds a safe cipher suite by the name that Java or OpenSSL has for it.
func findSuite(name string) *tls.CipherSuite {
	for _, suite := range tls.CipherSuites() {
		if name == suite.Name || name == openSSLName(suite.Name) {
			return suite
		}
	}
	return nil
}

// openSSLName returns OpenSSL's name for a suite: ECDHE-RSA-AES128-GCM-SHA256 for
// TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Suites of TLS 1.3 have the same name in OpenSSL and Java.
func openSSLName(name string) string {
	keyExchange, encryption, ok := strings.Cut(strings.TrimPrefix(name, "TLS_"), "_WITH_")
	if !ok {
		return name
	}
	encryption = strings.NewReplacer("AES_", "AES", "_CBC", "", "POLY1305_SHA256", "POLY1305").Replace(encryption)
	return strings.ReplaceAll(keyExchange+"-"+encryption, "_", "-")
}

// looksLikeSuite reports whether a name has the form of a cipher suite's name. Then it may be a
// suite that Go does not support.
func looksLikeSuite(name string) bool {
	return strings.HasPrefix(name, "TLS_") || strings.HasPrefix(name, "SSL_") || strings.Contains(name, "-") && strings.ToUpper(name) == name
}
