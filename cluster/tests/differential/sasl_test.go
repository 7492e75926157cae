package differential

import (
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// saslCase returns a case in which a client tries to authenticate at a listener without
// authentication. Kafka refuses this with ILLEGAL_SASL_STATE. The request for metadata at the end
// shows whether the connection is still open.
func saslCase(name string, requests ...message.Request) testcase {
	return testcase{name, func(e *env) {
		for _, m := range requests {
			e.do(m)
		}
		e.do(metadataOf())
	}}
}

var saslCases = caseGroup{"sasl", []testcase{
	saslCase("handshake", &message.SASLHandshakeRequest{Mechanism: "PLAIN"}),
	saslCase("handshake-scram", &message.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-512"}),
	saslCase("handshake-empty", &message.SASLHandshakeRequest{}),
	saslCase("authenticate", &message.SASLAuthenticateRequest{AuthBytes: []byte("\x00alice\x00secret")}),
	saslCase("both", &message.SASLHandshakeRequest{Mechanism: "PLAIN"}, &message.SASLAuthenticateRequest{AuthBytes: []byte("\x00alice\x00secret")}),
	{"advertised", func(e *env) {
		a := roundTrip[*message.APIVersionsResponse](e, &message.APIVersionsRequest{ClientSoftwareName: "differ", ClientSoftwareVersion: "1.0", NodeID: wire.NoBroker}, 3)
		for _, k := range a.APIKeys {
			if k.APIKey == message.KeySASLHandshake || k.APIKey == message.KeySASLAuthenticate {
				e.note("%s %d to %d", message.Name(k.APIKey), k.MinVersion, k.MaxVersion)
			}
		}
	}},
}}
