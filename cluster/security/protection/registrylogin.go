package protection

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/registry"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// registryLogin logs callers of the schema registry in as the listeners for clients would.
type registryLogin struct {
	passwords, tokens []sasl.Mechanism
	certificates      *tlskeys.ListenerKeys // of a listener whose clients are known by their certificates, or nil
}

// RegistryUsesTLS reports whether the listener of the schema registry speaks HTTPS.
func (s *Security) RegistryUsesTLS() bool {
	return cmp.Or(s.opts.Settings[config.RegistryProtocol], s.opts.Settings["admin.security.protocol"]) == "SASL_SSL"
}

// RegistryProtection returns who may use the listener of the schema registry.
func (s *Security) RegistryProtection() (p registry.Protection, _ error) {
	settings, login := s.opts.Settings, &registryLogin{}
	usesTLS := s.RegistryUsesTLS()
	hasSCRAM := false
	for i, e := range s.opts.Sockets.Endpoints {
		own := s.OfEndpoint(i)
		p.AllowsAnonymous = p.AllowsAnonymous || len(own.Mechanisms) == 0 && !own.NeedsCertificate()
		if e.Protocol == "SSL" && own.keys != nil && own.keys.Config().ClientAuth != tls.NoClientCert && login.certificates == nil {
			login.certificates = own.keys
		}
		for _, m := range own.Mechanisms {
			switch m.Name() {
			case sasl.Plain:
				login.passwords = append(login.passwords, m)
			case sasl.OAuthBearer:
				login.tokens = append(login.tokens, m)
			case sasl.ScramSHA256, sasl.ScramSHA512:
				hasSCRAM = true
			}
		}
	}
	// The console is anonymous under the same conditions.
	p.AllowsAnonymous = p.AllowsAnonymous && !usesTLS && settings["admin.security.protocol"] != "SASL_SSL"
	p.AllowsRemoteAnonymous = strings.EqualFold(strings.TrimSpace(settings["console.remote.anonymous.enable"]), "true")
	p.Hosts = slices.Concat(s.Hosts, config.SplitList(settings["console.hosts"]))
	if len(login.passwords) == 0 && (hasSCRAM || !p.AllowsAnonymous) {
		stored, err := sasl.New(sasl.Plain, func(string) string { return "" }, s.saslSources())
		if err != nil {
			return p, err
		}
		login.passwords = append(login.passwords, stored)
	}
	if len(login.passwords)+len(login.tokens) > 0 {
		p.Login = login.caller
	}
	delay, _ := strconv.ParseInt(listenerSetting(settings, "registry", "", "connection.failed.authentication.delay.ms"), 10, 64) // the settings were checked before
	if p.FailureDelay = config.Milliseconds(delay); !usesTLS {
		return p, nil
	}
	keys, err := tlskeys.NewListenerKeys(tlskeys.ForListener(settings, "registry", "SASL_SSL"), s.opts.Log.With("listener", "registry"))
	if err != nil {
		return p, fmt.Errorf("%s: %w", config.RegistryProtocol, err)
	}
	s.reloadKeys("registry", keys)
	p.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if login.certificates == nil {
			return keys.Config(), nil
		}
		c := keys.Config().Clone()
		c.ClientAuth, c.ClientCAs, c.SessionTicketsDisabled = tls.VerifyClientCertIfGiven, login.certificates.Config().ClientCAs, true
		return c, nil
	}}
	return p, nil
}

// caller implements [registry.Protection.Login].
func (l *registryLogin) caller(r *http.Request) (_ auth.Caller, ok bool, _ error) {
	if user, password, ok := r.BasicAuth(); ok {
		return authenticate(r.Context(), l.passwords, "\x00"+user+"\x00"+password)
	}
	switch scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); {
	case strings.EqualFold(scheme, "Bearer"):
		return authenticate(r.Context(), l.tokens, "n,,\x01auth=Bearer "+strings.TrimSpace(token)+"\x01\x01")
	case scheme != "":
		return auth.Caller{}, true, errors.New("the header Authorization is neither Basic nor Bearer")
	case l.certificates != nil && r.TLS != nil && len(r.TLS.VerifiedChains) > 0:
		name, err := l.certificates.Principal(r.TLS.PeerCertificates[0])
		return auth.Caller{Principal: auth.User(name), Mechanism: "SSL"}, true, err
	}
	return auth.Caller{}, false, nil
}

// authenticate returns the caller that one of some mechanisms finds in their first message.
func authenticate(ctx context.Context, mechanisms []sasl.Mechanism, message string) (_ auth.Caller, ok bool, err error) {
	err = errors.New("no listener for clients has such logins")
	for _, m := range mechanisms {
		exchange := m.Start(ctx)
		_, isDone, failure := exchange.Next([]byte(message))
		if isDone && failure == nil {
			return auth.Caller{Principal: exchange.Identity().Principal, Mechanism: m.Name(), Groups: exchange.Identity().Groups}, true, nil
		}
		err = cmp.Or(failure, exchange.Refusal(), err)
	}
	return auth.Caller{}, true, err
}
