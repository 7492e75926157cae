package protection

import (
	"crypto/tls"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata"
)

// This file turns the logins of the listeners for clients into logins for HTTP.

var allSCRAM = []metadata.ScramMechanism{metadata.ScramSHA256, metadata.ScramSHA512}

// waysOfListeners returns the logins of all listeners, except for Kerberos, which the doors do not speak.
func (s *Security) waysOfListeners() []httpauth.Way {
	var ways, ofSCRAM []httpauth.Way
	for _, p := range s.protections {
		if len(p.Mechanisms) == 0 && p.keys != nil && p.keys.Config().ClientAuth != tls.NoClientCert {
			ways = append(ways, httpauth.Way{Trust: p.keys})
		}
		var scram []metadata.ScramMechanism
		for _, m := range p.Mechanisms {
			switch m.Name() {
			case sasl.Plain, sasl.OAuthBearer:
				ways = append(ways, httpauth.Way{Trust: p.neededTrust(), Mechanism: m})
			case sasl.ScramSHA256:
				scram = append(scram, metadata.ScramSHA256)
			case sasl.ScramSHA512:
				scram = append(scram, metadata.ScramSHA512)
			}
		}
		if len(scram) > 0 {
			ofSCRAM = append(ofSCRAM, httpauth.Way{Trust: p.neededTrust(), Mechanism: s.storedPasswords(scram)})
		}
	}
	// Each way that refuses a password costs milliseconds. PLAIN comes first, since it knows more users.
	return append(ways, ofSCRAM...)
}

// waysBesideKerberos lets a stored password take the place of a ticket, but not of a certificate.
func (s *Security) waysBesideKerberos() (ways []httpauth.Way) {
	for _, p := range s.protections {
		if slices.ContainsFunc(p.Mechanisms, func(m sasl.Mechanism) bool { return m.Name() == sasl.GSSAPI }) {
			ways = append(ways, httpauth.Way{Trust: p.neededTrust(), Mechanism: s.storedPasswords(allSCRAM)})
		}
	}
	return ways
}

// withAllPasswords returns ways in which each password of a user is enough by itself.
func (s *Security) withAllPasswords(ways []httpauth.Way) []httpauth.Way {
	for i, w := range ways {
		if w.Mechanism != nil && w.Mechanism.Name() == sasl.Plain {
			ways[i].Trust = nil
		}
	}
	return append(ways, httpauth.Way{Mechanism: s.storedPasswords(allSCRAM)})
}

// storedPasswords returns a PLAIN mechanism for the passwords that users have for some kinds of SCRAM.
func (s *Security) storedPasswords(kinds []metadata.ScramMechanism) sasl.Mechanism {
	sources := s.saslSources()
	find := sources.Credential
	sources.Credential = func(user string, kind metadata.ScramMechanism) *metadata.Credential {
		if !slices.Contains(kinds, kind) {
			return nil
		}
		return find(user, kind)
	}
	m, err := sasl.New(sasl.Plain, func(string) string { return "" }, sources)
	if err != nil {
		panic(err) // only a setting can be wrong, and there is none
	}
	return m
}

// neededTrust returns [httpauth.Way.Trust] for a listener with SASL.
func (p *protection) neededTrust() *tlskeys.ListenerKeys {
	if p.NeedsCertificate() {
		return p.keys
	}
	return nil
}

func (s *Security) hasAnonymousListener() bool {
	for i := range s.opts.Sockets.Endpoints {
		if p := s.OfEndpoint(i); len(p.Mechanisms) == 0 && !p.NeedsCertificate() {
			return true
		}
	}
	return false
}
