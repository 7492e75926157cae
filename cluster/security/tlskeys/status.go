package tlskeys

import (
	"crypto/tls"
	"crypto/x509"
	"time"
)

// Status says how long the keys of a listener will work.
type Status struct {
	Subject string    // of the certificate that expires first, among those that the listener shows
	Expires time.Time // when that certificate expires
	Refusal string    // why changed files are not used; "": the present files are in use
}

// Status returns the status of the keys that are in use.
func (s *ListenerKeys) Status() Status {
	c := s.current.Load().firstToExpire
	out := Status{Subject: DistinguishedName(c.RawSubject), Expires: c.NotAfter}
	if refusal := s.refusal.Load(); refusal != nil {
		out.Refusal = *refusal
	}
	return out
}

// firstToExpire returns the certificate that expires first in some chains. There must be a chain.
func firstToExpire(chains []tls.Certificate) *x509.Certificate {
	first := chains[0].Leaf
	for _, chain := range chains {
		for _, der := range chain.Certificate {
			if c, err := parseCertificate(der); err == nil && c.NotAfter.Before(first.NotAfter) {
				first = c
			}
		}
	}
	return first
}
