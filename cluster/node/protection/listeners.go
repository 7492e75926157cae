package protection

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/cluster/listen/login"
	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

// This file has the protection of the listeners for clients: encryption and authentication.

// protection is how a listener protects its clients. For the protocol PLAINTEXT it is the zero
// value.
type protection struct {
	keys       *tlskeys.ListenerKeys // nil: connections are not encrypted
	Mechanisms []sasl.Mechanism      // empty: clients need no login
	login      *login.Options        // nil: clients need no login
	proxies    []netip.Prefix        // the peers that may name another client
}

// Protect reads the keys and mechanisms of all listeners before any client is served. If one of
// them cannot be used, the node does not start.
func (s *Security) Protect() error {
	var names []string
	for _, e := range s.opts.Sockets.Endpoints {
		names = append(names, e.Name)
	}
	settings, err := WithCanonicalListenerNames(s.opts.Settings, names)
	if err != nil {
		return err
	}
	for name := range settings {
		// A member of a group could avoid its DENY at another listener, in the console or at the registry.
		for _, common := range []string{config.GroupsClaim, config.GroupsDelimiter, config.UnknownGroupsDeny} {
			if strings.HasPrefix(name, ListenerPrefix) && strings.HasSuffix(name, "."+common) {
				return fmt.Errorf("%s: groups cannot be for one listener alone; set %s", name, common)
			}
		}
	}
	s.protections = make([]protection, len(s.opts.Sockets.Endpoints))
	for i, e := range s.opts.Sockets.Endpoints {
		// After an error, the protections of earlier listeners are closed with the node.
		if s.protections[i], err = s.readProtection(e, settings); err != nil {
			return fmt.Errorf("listener %s: %w", e.Name, err)
		}
		if host, _, _ := net.SplitHostPort(e.Bind); e.Protocol == "PLAINTEXT" && !sockets.IsLoopback(host) {
			s.opts.Log.Warn("clients of this listener are neither authenticated nor encrypted, and it can be reached from other machines; choose SASL_SSL in listener.security.protocol.map",
				"listener", e.Name, "address", e.Bind)
		}
	}
	return nil
}

// readProtection reads the keys and mechanisms of a listener, and starts the goroutine that watches
// the files with the keys. The parameter all has the settings as [WithCanonicalListenerNames]
// returns them.
func (s *Security) readProtection(e sockets.Endpoint, all map[string]string) (p protection, err error) {
	if p.proxies, err = sockets.ParseProxies(listenerSetting(all, e.Name, "", "proxy.protocol.addresses")); err != nil {
		return p, err
	}
	if strings.HasSuffix(e.Protocol, "SSL") {
		log := s.opts.Log.With("listener", e.Name)
		if p.keys, err = tlskeys.NewListenerKeys(tlskeys.ForListener(all, e.Name, e.Protocol), log); err != nil {
			return p, err
		}
		s.watchKeys(strings.ToUpper(e.Name), p.keys)
	}
	if !strings.HasPrefix(e.Protocol, "SASL_") {
		return p, nil
	}
	enabled := config.SplitList(listenerSetting(all, e.Name, "", "sasl.enabled.mechanisms"))
	if len(enabled) == 0 {
		return p, errors.New("sasl.enabled.mechanisms is empty: name at least one of " + strings.Join(sasl.Mechanisms, ", "))
	}
	milliseconds := func(mechanism, setting string) time.Duration {
		ms, _ := strconv.ParseInt(listenerSetting(all, e.Name, mechanism, setting), 10, 64) // it was checked
		return config.Milliseconds(ms)
	}
	loginLifetimes := map[string]time.Duration{} // how long a login lasts, by mechanism
	for _, name := range enabled {
		loginLifetimes[name] = milliseconds(name, "connections.max.reauth.ms")
		m, err := sasl.New(name, func(setting string) string { return listenerSetting(all, e.Name, name, setting) }, s.saslSources())
		if err != nil {
			return p, err
		}
		p.Mechanisms = append(p.Mechanisms, m)
		if name == sasl.Plain && p.keys == nil {
			s.opts.Log.Warn("passwords of clients travel in clear over this listener; choose SASL_SSL for PLAIN", "listener", e.Name)
		}
	}
	p.login = &login.Options{
		Mechanisms:   func() []sasl.Mechanism { return p.Mechanisms },
		MaxSession:   func(mechanism string) time.Duration { return loginLifetimes[mechanism] },
		FailureDelay: milliseconds("", "connection.failed.authentication.delay.ms"), Log: s.opts.Log,
		IsChanged: s.credentials.isChanged,
	}
	return p, nil
}

// reloadKeys starts the goroutine that uses the changed key files of a listener.
func (s *Security) reloadKeys(listener string, keys *tlskeys.ListenerKeys) {
	worker := s.opts.Duties.Start(s.opts.Context, background.TLSKeys, "listener "+listener)
	s.opts.Background.Go(func() { keys.Watch(s.opts.Context, worker) })
}

// watchKeys starts the goroutine that watches the key files of a listener, and adds its certificate
// to those that the node reports. The names of listeners for clients are in capital letters, so
// none is that of the admin listener.
func (s *Security) watchKeys(listener string, keys *tlskeys.ListenerKeys) {
	s.reloadKeys(listener, keys)
	if s.Keys == nil {
		s.Keys = map[string]*tlskeys.ListenerKeys{}
	}
	s.Keys[listener] = keys
	s.Certificates = append(s.Certificates, func() measure.Certificate {
		k := keys.Status()
		expiresWithCA := s.usesIssuedCertificate() && k.Expires.Equal(s.authority.Expires())
		return measure.Certificate{Listener: listener, Subject: k.Subject, Expires: k.Expires, Refusal: k.Refusal, ExpiresWithCA: expiresWithCA}
	})
}

const ListenerPrefix = "listener.name."

// WithCanonicalListenerNames returns the settings with canonical names. The name of a setting for
// one listener becomes listener.name.NAME.SETTING or listener.name.NAME.MECHANISM.SETTING, with
// NAME and MECHANISM in lower case. Other names do not change. The parameter listeners has the
// names of the listeners for clients.
//
// A setting for a listener that does not exist is an error. If it were ignored, a listener could
// stay open although the operator believes that it is protected.
func WithCanonicalListenerNames(all map[string]string, listeners []string) (map[string]string, error) {
	out, givenAs := map[string]string{}, map[string]string{} // both by canonical name
	controllers := config.SplitList(all["controller.listener.names"])
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(all)) {
		canonical := name
		if rest, ok := strings.CutPrefix(name, ListenerPrefix); ok {
			if canonical = CanonicalListenerSetting(rest, listeners); canonical == "" {
				if CanonicalListenerSetting(rest, controllers) == "" {
					errs = append(errs, fmt.Errorf("%s is for no listener of this node, which has %s. Write it as %sNAME.SETTING or %[3]sNAME.MECHANISM.SETTING with one of these names, or remove it",
						name, strings.Join(listeners, ", "), ListenerPrefix))
				}
				continue // settings of Kafka's controllers have no effect
			}
		}
		if other, isTwice := givenAs[canonical]; isTwice && all[other] != all[name] {
			errs = append(errs, fmt.Errorf("%s and %s are the same setting with two values; remove one", other, name))
		}
		out[canonical], givenAs[canonical] = all[name], name
	}
	return out, errors.Join(errs...)
}

// CanonicalListenerSetting returns the canonical name of a setting for one listener (see
// [WithCanonicalListenerNames]). It returns "" if the setting is for none of the listeners. The
// parameter rest is the name without ListenerPrefix.
//
// In a name that comes from an environment variable, each underscore has become a dot. So
// client.tls can stand for the listener CLIENT_TLS. A listener whose name fits without this change
// takes precedence.
func CanonicalListenerSetting(rest string, listeners []string) string {
	// First the name of the listener is compared as it is, and then with dots instead of
	// underscores.
	for _, spell := range []func(string) string{
		func(listener string) string { return listener },
		func(listener string) string { return strings.ReplaceAll(listener, "_", ".") },
	} {
		for _, listener := range listeners {
			setting, ok := cutFold(rest, spell(listener)+".")
			if !ok {
				continue
			}
			prefix := ListenerPrefix + strings.ToLower(listener) + "."
			if isBrokerSetting(setting) {
				return prefix + setting
			}
			for _, mechanism := range sasl.Mechanisms {
				ofMechanism, ok := cutFold(setting, mechanism+".")
				if ok && isBrokerSetting(ofMechanism) && (strings.HasPrefix(ofMechanism, "sasl.") || ofMechanism == "connections.max.reauth.ms") {
					return prefix + strings.ToLower(mechanism) + "." + ofMechanism
				}
			}
		}
	}
	return ""
}

// cutFold is like [strings.CutPrefix], but upper and lower case letters are equal.
func cutFold(s, prefix string) (rest string, ok bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return s, false
	}
	return s[len(prefix):], true
}

// isBrokerSetting reports whether a name is that of a broker setting, without the prefix for a
// listener.
func isBrokerSetting(name string) bool {
	return !strings.HasPrefix(name, ListenerPrefix) && config.Lookup(config.Broker, name) != nil
}

// listenerSetting returns the value of a setting that is in force for a listener and a mechanism.
// This is the most specific value that is given, or else the default. If the parameter mechanism is
// "", settings for one mechanism are ignored. The parameter all has the settings as
// [WithCanonicalListenerNames] returns them.
func listenerSetting(all map[string]string, listener, mechanism, setting string) string {
	prefix := ListenerPrefix + strings.ToLower(listener) + "."
	names := []string{prefix + setting, setting}
	if mechanism != "" {
		names = append([]string{prefix + strings.ToLower(mechanism) + "." + setting}, names...)
	}
	for _, name := range names {
		if v, ok := all[name]; ok {
			return v
		}
	}
	return config.Lookup(config.Broker, setting).Default
}

// saslSources returns what SASL mechanisms need from the node: the stored credentials, the
// delegation tokens, the log, and a key that depends on the cluster's secret.
func (s *Security) saslSources() sasl.Sources {
	sources := sasl.Sources{
		Now: s.opts.Now, Duties: s.opts.Duties,
		Credential: func(user string, mechanism metadata.ScramMechanism) *metadata.Credential {
			for _, c := range s.opts.Image().CredentialsOf(user) {
				if c.Mechanism == mechanism {
					return c
				}
			}
			return nil
		},
		Token: sasl.DelegationTokens(auth.TokenKey(control.Settings{Static: s.opts.Settings}.StaticText("delegation.token.secret.key")), func(id string) *metadata.DelegationToken { return s.opts.Image().DelegationToken(id) }),
		GroupsClaim: sasl.GroupsClaim{
			Name:             strings.TrimSpace(s.opts.Settings[config.GroupsClaim]),
			Delimiter:        s.opts.Settings[config.GroupsDelimiter],
			IsAbsenceUnknown: s.deniesUnknownGroups,
		},
		Warn: func(err error) {
			s.opts.Log.Warn("authentication of clients needs attention", "error", err)
		},
	}
	if len(s.opts.Secret) > 0 {
		sources.Secret = secrets.Derive(s.opts.Secret, "kraftgo salts of unknown users")
	}
	return sources
}

// deniesUnknownGroups is asked at each login, since the metadata can change the answer.
func (s *Security) deniesUnknownGroups() bool {
	return control.Settings{Static: s.opts.Settings}.Bool(s.opts.Image(), config.UnknownGroupsDeny)
}

// WithProtection adds the protection to the options of a listener.
func (p *protection) WithProtection(o listen.Options) listen.Options {
	o.Proxies = p.proxies
	if p.keys != nil {
		o.TLS = p.keys.Config
		o.CertificatePrincipal = func(c *x509.Certificate) (auth.Principal, error) {
			name, err := p.keys.Principal(c)
			return auth.User(name), err
		}
	}
	if p.login != nil {
		o.Authenticate = p.login.Begin
	}
	return o
}

// close closes the mechanisms.
func (p *protection) close() {
	for _, m := range p.Mechanisms {
		m.Close()
	}
}
