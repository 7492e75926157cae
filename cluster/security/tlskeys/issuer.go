package tlskeys

import (
	"crypto/tls"
)

// IssuerConfig returns the configuration with which a client reaches the issuer of its tokens, if
// it has no settings for the issuer. The parameter s has its settings for the brokers, and host is
// the issuer's. The client trusts the machine's authorities, and those that it trusts for brokers.
func IssuerConfig(s Settings, host string) (*tls.Config, error) {
	c, _, err := ClientConfig(s)
	if err != nil {
		return nil, err
	}
	own, skipsName := c.RootCAs, c.InsecureSkipVerify
	c.InsecureSkipVerify = true // VerifyConnection takes the place of the library's check
	c.VerifyConnection = func(state tls.ConnectionState) error {
		// The name is always checked with the machine's authorities, which issue to anyone.
		err := verifyChain(state, nil, host)
		switch {
		case err == nil || own == nil:
			return err
		case skipsName:
			return verifyChain(state, own, "")
		}
		return verifyChain(state, own, host)
	}
	return c, nil
}
