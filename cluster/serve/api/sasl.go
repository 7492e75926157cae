package api

import (
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Package login serves these requests as long as the client may log in. The handlers here get them
// on a listener without SASL. They also get them if a client has logged in, and may not log in
// again: either its session has no end, or its last login began less than a second ago. A client
// that is set up for SASL must get an error at once. If its connection were closed instead, the
// client would treat the broker as unreachable, and retry for minutes. The responses are Kafka's.
var (
	saslHandshakeHandler = handle(message.KeySASLHandshake, func(*Broker, *listen.Request, *message.SASLHandshakeRequest) message.Response {
		return &message.SASLHandshakeResponse{ErrorCode: wire.ErrIllegalSASLState}
	})
	saslAuthenticateHandler = handle(message.KeySASLAuthenticate, func(*Broker, *listen.Request, *message.SASLAuthenticateRequest) message.Response {
		return &message.SASLAuthenticateResponse{
			ErrorCode: wire.ErrIllegalSASLState, ErrorMessage: textOrNil("SaslAuthenticate request received after successful authentication"), AuthBytes: []byte{},
		}
	})
)
