package protection

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/admin"
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/cluster/security/httpauth"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file makes the doors for HTTP. Package httpauth has the table of what each one takes.

func (s *Security) newDoor(listener, title string) *httpauth.Authenticator {
	delay, _ := strconv.ParseInt(listenerSetting(s.opts.Settings, listener, "", "connection.failed.authentication.delay.ms"), 10, 64) // the settings were checked before
	return &httpauth.Authenticator{Listener: listener, Title: title, Ways: s.waysOfListeners(), FailureDelay: config.Milliseconds(delay), Log: s.opts.Log}
}

func (s *Security) keysOfDoor(listener string) (*tlskeys.ListenerKeys, error) {
	return tlskeys.NewListenerKeys(tlskeys.ForListener(s.opts.Settings, listener, "SASL_SSL"), s.opts.Log.With("listener", listener))
}

func (s *Security) isOn(setting string) bool {
	return strings.EqualFold(strings.TrimSpace(s.opts.Settings[setting]), "true")
}

func (s *Security) adminUsesTLS() bool {
	return s.opts.Settings["admin.security.protocol"] == "SASL_SSL"
}

// AdminProtection returns how the admin listener protects what it serves. The parameter address is
// that of the listener.
func (s *Security) AdminProtection(address string) (admin.Protection, error) {
	if !s.adminUsesTLS() {
		if host, _, _ := net.SplitHostPort(address); !sockets.IsLoopback(host) {
			s.opts.Log.Warn("anyone who can connect to the admin listener can read the metrics of this node; admin.security.protocol=SASL_SSL asks for a login", "address", address)
		}
		return admin.Protection{}, nil
	}
	keys, err := s.keysOfDoor("admin")
	if err != nil {
		return admin.Protection{}, fmt.Errorf("admin.security.protocol: %w", err)
	}
	s.watchKeys("admin", keys)
	d := s.newDoor("admin", "admin listener")
	// The listener asks for no certificate, since browsers would show a dialog for the console. So a
	// stored password always counts: it may be the only login that a scraper can have.
	d.Ways = slices.DeleteFunc(d.Ways, func(w httpauth.Way) bool { return w.Trust != nil })
	d.Ways = append(d.Ways, httpauth.Way{Mechanism: s.storedPasswords(allSCRAM)})
	p := admin.Protection{Authorize: func(r *http.Request) *httpauth.Refusal { return s.authorizeAdmin(d, r) }}
	// A listener for clients with the name ADMIN shares its settings with this one.
	p.NeedsCertificate = keys.Config().ClientAuth == tls.RequireAndVerifyClientCert
	// The result of keys.Config changes with the key files, so each connection asks for it again.
	p.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c := keys.Config()
		if p.NeedsCertificate {
			c = c.Clone()
			c.ClientAuth = tls.VerifyClientCertIfGiven // probes have none
		}
		return c, nil
	}}
	return p, nil
}

// authorizeAdmin implements [admin.Protection.Authorize].
func (s *Security) authorizeAdmin(d *httpauth.Authenticator, r *http.Request) *httpauth.Refusal {
	handlers, _ := s.opts.Serving()
	if handlers == nil {
		return httpauth.Unauthorized("the node is starting, and does not know yet what this user may see: try again in a few seconds")
	}
	caller, refusal := d.Login(r)
	if refusal != nil || handlers.Allows(caller, auth.Describe, auth.ClusterResource) {
		return refusal
	}
	user := caller.Principal.Name
	err := fmt.Errorf("user %s may not describe the cluster; 'kraftgo acl grant %s describe cluster' allows it", escape.Name(user), escape.Argument(user))
	d.LogRefusal(r, user, err)
	return httpauth.Unauthorized(err.Error())
}

// RegistryUsesTLS reports whether the listener of the schema registry speaks HTTPS.
func (s *Security) RegistryUsesTLS() bool {
	return cmp.Or(s.opts.Settings[config.RegistryProtocol], s.opts.Settings["admin.security.protocol"]) == "SASL_SSL"
}

// RegistryProtection returns who may use the listener of the schema registry.
func (s *Security) RegistryProtection() (registry.Protection, error) {
	d := s.registryDoor()
	p := registry.Protection{Door: d, Hosts: slices.Concat(s.Hosts, config.SplitList(s.opts.Settings["console.hosts"]))}
	isUsable := func(w httpauth.Way) bool { return w.Trust == nil || s.RegistryUsesTLS() }
	if !d.AllowsAnonymous && !slices.ContainsFunc(d.Ways, isUsable) {
		s.opts.Log.Warn("no caller can log in to the listener of the schema registry, which takes only the logins of the listeners for clients; " +
			"client certificates need " + config.RegistryProtocol + "=SASL_SSL, and " + config.RegistryPasswords + "=true adds the passwords of users")
	}
	if !s.RegistryUsesTLS() {
		return p, nil
	}
	keys, err := s.keysOfDoor("registry")
	if err != nil {
		return p, fmt.Errorf("%s: %w", config.RegistryProtocol, err)
	}
	s.reloadKeys("registry", keys)
	p.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return d.AskForCertificates(keys.Config()), nil }}
	return p, nil
}

func (s *Security) registryDoor() *httpauth.Authenticator {
	d := s.newDoor("registry", "schema registry")
	// The console is anonymous under the same conditions.
	d.AllowsAnonymous = s.hasAnonymousListener() && !s.RegistryUsesTLS() && !s.adminUsesTLS()
	d.AllowsRemoteAnonymous = s.isOn("console.remote.anonymous.enable")
	if s.isOn(config.RegistryPasswords) {
		d.Ways = s.withAllPasswords(d.Ways)
		return d
	}
	if len(d.Ways) == 0 && !d.AllowsAnonymous {
		d.Ways = s.waysBesideKerberos()
	}
	// No listener has a login, but the operator has asked for one here. A password is more than the listeners ask for.
	if len(d.Ways) == 0 && !d.AllowsAnonymous && s.hasAnonymousListener() {
		d.Ways = s.withAllPasswords(nil)
	}
	d.PasswordAdvice = "A password counts only as it would at a listener for clients, unless the node is started with " + config.RegistryPasswords + "=true."
	return d
}
