// Package rpc has the brokers' internal listener, and the calls between brokers. Other nodes open
// streams of several kinds ([Kind]) to one TCP port. Each stream begins with a mutual handshake,
// whose first byte is the kind. Streams of calls are one of the kinds.
//
//	dialler  -> kind | magic | version | hello: identity, nonce, which node is expected
//	acceptor -> status | hello: identity, nonce | proof
//	dialler  -> status | proof
//	acceptor -> status, and the stream begins
//
// A proof is an HMAC-SHA256 under a key that is derived from the cluster's secret. It covers the
// role of the side that sends it (dialler or acceptor), the kind, the magic, the version and both
// hellos. The acceptor sends its proof first, and the proof covers a nonce that the dialler has
// just drawn. So the dialler sends its own proof only to a node that knows the secret. An impostor
// that dials gets the acceptor's proof, but cannot use that proof elsewhere: it covers a nonce that
// is not used again, and no acceptor accepts it as the proof of a dialler.
//
// Without a secret the proofs are zeros, and an identity is only a claim. The node must then listen
// on loopback only.
//
// # Encryption
//
// If the cluster has a secret, its nodes encrypt all streams with TLS 1.3. The dialler then begins
// with the TLS handshake, and all of the above is sent inside. The certificates are derived from
// the secret (package secrets). A node that has a secret refuses plain streams.
//
// # Which goroutine calls what
//
// Every function may be called from any goroutine. [Handler.Handle] runs in a goroutine of its own
// for each call. While [Options.MaxCalls] calls of a connection run, the next call waits, and
// nothing after it is read from the connection. [Handler.HandleNotification] runs on the goroutine
// that reads the connection.
//
// # Notifications
//
// A node can also send a message that has no response, which costs less than a call. Such a
// notification may be lost if the connection breaks, or if the other side cannot handle it. In both
// cases the client calls the function that the sender has passed to [Client.TryNotify] or
// [Client.Notify]. The sender must then send its notifications again.
//
// # What if
//
//   - another node responds than was expected, for example after a directory was wiped: the
//     acceptor refuses, and Dial returns [ErrUnexpectedNode];
//   - the other node is of another cluster, has another secret or none, or runs from an older copy
//     of a directory ([Options.Check]): it is refused, and both sides get the reason;
//   - another program connects and sends any bytes: its handshake fails after
//     [Options.HandshakeTimeout] at the latest. At most [Options.MaxHandshakes] connections are in
//     the handshake at a time, and each message of the handshake has a largest size. Idle
//     connections make room for those of nodes;
//   - a connection breaks during a call: the call returns [ErrUnknownOutcome]. The next call
//     connects again;
//   - a node does not read its responses: the connection is closed when a write takes longer than
//     [Options.WriteTimeout].
package rpc
