package protection

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/internal/sockets"
	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// AdminProtection returns how the admin listener protects what it serves. The parameter address is
// that of the listener.
func (s *Security) AdminProtection(address string) (admin.Protection, error) {
	if s.opts.Settings["admin.security.protocol"] != "SASL_SSL" {
		if host, _, _ := net.SplitHostPort(address); !sockets.IsLoopback(host) {
			s.opts.Log.Warn("anyone who can connect to the admin listener can read the metrics of this node; admin.security.protocol=SASL_SSL asks for a login", "address", address)
		}
		return admin.Protection{}, nil
	}
	keys, err := tlskeys.NewListenerKeys(tlskeys.ForListener(s.opts.Settings, "admin", "SASL_SSL"), s.opts.Log.With("listener", "admin"))
	if err != nil {
		return admin.Protection{}, fmt.Errorf("admin.security.protocol: %w", err)
	}
	s.watchKeys("admin", keys)
	mechanism, err := sasl.New(sasl.Plain, func(string) string { return "" }, s.saslSources())
	if err != nil {
		return admin.Protection{}, fmt.Errorf("admin.security.protocol: %w", err)
	}
	login := func(ctx context.Context, user, password, host string) error {
		exchange := mechanism.Start(ctx)
		_, _, err := exchange.Next([]byte("\x00" + user + "\x00" + password))
		if refusal := (*sasl.Error)(nil); errors.As(err, &refusal) {
			const isReauth = false
			return errors.New(refusal.ClientMessage(isReauth))
		}
		if err != nil {
			return err
		}
		handlers, _ := s.opts.Serving()
		if handlers == nil {
			return errors.New("the node is starting, and does not know yet what this user may see: try again in a few seconds")
		}
		caller := auth.Caller{Principal: exchange.Identity().Principal, Host: host, Listener: "admin", Mechanism: sasl.Plain}
		if !handlers.Allows(caller, auth.Describe, auth.ClusterResource) {
			return fmt.Errorf("user %s may not describe the cluster; 'kraftgo acl grant %s describe cluster' allows it", escape.Name(user), escape.Argument(user))
		}
		return nil
	}
	encryption := keys.Config().Clone()
	// The result of keys.Config changes when the key files change. So each new connection asks for
	// it again.
	encryption.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return keys.Config(), nil }
	delay, _ := strconv.ParseInt(listenerSetting(s.opts.Settings, "admin", "", "connection.failed.authentication.delay.ms"), 10, 64) // the settings were checked before
	return admin.Protection{TLS: encryption, Authorize: login, FailureDelay: config.Milliseconds(delay)}, nil
}
