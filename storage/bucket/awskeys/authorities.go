package awskeys

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
)

// Trust adds the authorities of AWS_CA_BUNDLE, or else of the profile's ca_bundle, to those that c trusts. After an error, c is as it was.
//
// AWS's tools trust only the bundle. Here the machine's authorities stay, so a bundle for other programs stops no backup.
func (s *Source) Trust(c *tls.Config) error {
	name := os.Getenv("AWS_CA_BUNDLE")
	if name == "" {
		values, _ := readProfile(s.profileName()) // Get reports the error if it needs the profile
		name = values["ca_bundle"]
	}
	if name == "" {
		return nil
	}
	text, err := readSmallFile(name)
	if err != nil {
		return fmt.Errorf("the CA bundle cannot be read: %w", err)
	}
	pool := c.RootCAs
	if pool == nil {
		pool, err = x509.SystemCertPool()
	}
	if err != nil {
		pool = x509.NewCertPool()
	}
	if !pool.AppendCertsFromPEM(text) {
		return fmt.Errorf("the CA bundle %s has no certificate in the form PEM", name)
	}
	c.RootCAs = pool
	return nil
}

// client returns the client for STS and single sign-on.
func (s *Source) client() *http.Client {
	trusting := &tls.Config{MinVersion: tls.VersionTLS12}
	_ = s.Trust(trusting) // the request fails if the server needs the bundle
	return &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: trusting}}
}
