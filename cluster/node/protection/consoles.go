package protection

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/node/sockets"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
)

// NeedsCertificate reports whether clients must show a certificate, which a console cannot do for them.
func (p *protection) NeedsCertificate() bool {
	return p.keys != nil && slices.Contains([]tls.ClientAuthType{tls.RequireAnyClientCert, tls.RequireAndVerifyClientCert}, p.keys.Config().ClientAuth)
}

// AdmitConsoles passes the connections of consoles to the listeners for clients, until streams is closed.
func (s *Security) AdmitConsoles(streams net.Listener) {
	for {
		stream, err := streams.Accept()
		if err != nil {
			return
		}
		s.opts.Background.Go(func() {
			name, c, err := rpc.ReadBrowser(s.opts.Context, stream)
			i := slices.IndexFunc(s.opts.Sockets.Endpoints, func(e sockets.Endpoint) bool { return strings.EqualFold(e.Name, name) })
			if err != nil || i < 0 || s.OfEndpoint(i).NeedsCertificate() {
				s.opts.Log.Debug("connection of a console refused", "listener", name, "peer", stream.RemoteAddr(), "reason", cmp.Or(err, errors.New("the listener is missing, or needs a certificate")))
				_ = stream.Close() // nothing was written
				return
			}
			_, listeners := s.opts.Serving()
			listeners[i].AdmitEncrypted(c)
		})
	}
}
