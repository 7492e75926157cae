package protection

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/vfs"
)

// This file has the certificate that a node of a secure cluster issues for itself.

const (
	// certificateLifetime is how long a node's certificate is valid.
	certificateLifetime = 90 * 24 * time.Hour
	// certificateRenewal is the age at which a node replaces its certificate by a new one.
	certificateRenewal = 30 * 24 * time.Hour
	// certificateCheckInterval is how often a node compares its certificate with the wall clock.
	// One long timer would not do: timers stand still during a suspend, and do not follow a
	// correction of the clock.
	certificateCheckInterval = 2 * time.Second
	// certificateRetry is the pause after a certificate could not be renewed.
	certificateRetry = 30 * time.Second
)

// clockLag returns by how much the clock is behind for certain. A machine without a battery begins
// in 1970, and an authority that it makes then must not have expired once its clock is set.
func clockLag(now time.Time) time.Duration {
	return max(0, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Sub(now))
}

// usesIssuedCertificate reports whether this node issues the certificate that it shows to clients.
// It does if it is in a secure cluster, and the operator has not given it another certificate.
func (s *Security) usesIssuedCertificate() bool {
	return s.authority != nil && s.opts.Settings["ssl.keystore.location"] == filepath.Join(s.opts.Data, datadir.NodeCertificateName)
}

// OwnHosts returns the names and addresses by which clients and operators reach this node. The
// parameter adminAddress is that of the admin listener.
func OwnHosts(endpoints []sockets.Endpoint, adminAddress string) []string {
	hosts := []string{"localhost", "127.0.0.1", "::1"}
	add := func(host string) {
		host, _, _ = strings.Cut(host, "%") // a certificate has no zones of IPv6 addresses
		if host != "" && !sockets.IsEveryAddress(host) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	for _, e := range endpoints {
		for _, address := range []string{e.Advertise, e.Bind} {
			host, _, err := net.SplitHostPort(address)
			if err == nil && host == "" && e.Domain == "" {
				host, _ = sockets.HostName() // if clients need the name, its error ends the start later
			}
			add(host)
		}
		if e.Domain != "" {
			add(e.Domain)
			add("*." + e.Domain)
		}
	}
	host, _, _ := net.SplitHostPort(adminAddress)
	add(host)
	return hosts
}

// IssueCertificate issues the certificate that this node shows to clients. It does nothing if the
// node has no authority, or if the operator has given it another certificate.
func (s *Security) IssueCertificate() error {
	if !s.usesIssuedCertificate() {
		return nil
	}
	now := time.Now()
	certificate, err := s.authority.IssueNode("kraftgo node", s.Hosts, certificateLifetime)
	if err != nil {
		return fmt.Errorf("issue the node's certificate: %w", err)
	}
	if err := vfs.WritePrivateFile(s.opts.Settings["ssl.keystore.location"], append(certificate.PEM(), s.authority.ChainPEM()...)); err != nil {
		return fmt.Errorf("write the node's certificate: %w", err)
	}
	s.issuedAt = now
	return nil
}

// isRenewalDue reports whether a certificate is old by the wall clock, or was issued by a clock
// that has been set back since.
func isRenewalDue(issuedAt, now time.Time) bool {
	age := now.Round(0).Sub(issuedAt.Round(0))
	return age >= certificateRenewal || age < -time.Minute
}

// RenewCertificate issues a new certificate whenever that is due. It returns when the node stops.
// The listeners notice that the file has changed.
func (s *Security) RenewCertificate() {
	if !s.usesIssuedCertificate() {
		return
	}
	worker := s.opts.Duties.Start(s.opts.Context, background.Certificate, "")
	for pause := certificateCheckInterval; ; {
		worker.Expect(pause)
		if !backoff.Sleep(s.opts.Context, pause) {
			return
		}
		pause = certificateCheckInterval
		if !isRenewalDue(s.issuedAt, time.Now()) {
			worker.Forget("") // the clock may have been corrected
			continue
		}
		err := s.IssueCertificate()
		worker.Report("", err)
		if err != nil {
			s.opts.Log.Error("could not renew the certificate that clients see; trying again", "expires", s.issuedAt.Add(certificateLifetime), "error", err)
			pause = certificateRetry
		}
	}
}
