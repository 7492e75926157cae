package listen

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/wire"
)

// Frame returns the request as it arrived: header and body, without the length. It is valid until
// the request is completed.
func (r *Request) Frame() []byte { return r.frame.bytes }

// ReplyFrame completes the request with a frame that another broker made: header and body, without
// the length. The frame must have the correlation id of the request.
func (r *Request) ReplyFrame(frame []byte) {
	r.out = GetBuffer(4 + len(frame))
	r.out.B = append(wire.AppendInt32(r.out.B, int32(len(frame))), frame...)
	r.pieces = append(r.pieces[:0], Piece{Bytes: r.out.B})
	r.finishReply()
}

// IsRelayed reports whether the request was relayed: a client sent it to another broker, which
// passed it on to this one (see [ServeRelayed]).
func (r *Request) IsRelayed() bool { return r.relayed != nil }

// RelayID returns the id that the relaying broker gave the request. The id is the same if that
// broker sends the request again. It is zero if the request came from a client.
func (r *Request) RelayID() wire.UUID {
	if r.relayed == nil {
		return wire.UUID{}
	}
	return r.relayed.id
}

// HandBack completes a relayed request without a response: [ServeRelayed] returns err, and the
// broker that relayed the request may send it to another broker.
func (r *Request) HandBack(err error) {
	x := r.relayed
	x.mu.Lock()
	x.handedBack = err
	x.mu.Unlock()
	r.pieces = nil
	r.finishReply()
}

// relayed is the part of a request that only relayed requests have.
type relayed struct {
	caller auth.Caller
	mu     sync.Mutex
	ready  chan struct{} // closed when the request is completed
	frame  []byte        // the response, without the length; nil: there is none
	reason string        // why there is no response

	id         wire.UUID
	handedBack error // what HandBack was called with
}

// relayedConn stands for the client's connection in a relayed request. The client is connected to
// another broker, so only RemoteAddr can be called.
type relayedConn struct {
	net.Conn
	clientAddress address
}

func (c relayedConn) RemoteAddr() net.Addr { return c.clientAddress }

// address is a host and a port, as a [net.Addr].
type address string

func (a address) Network() string { return "tcp" }
func (a address) String() string  { return string(a) }

// ServeRelayed serves a request that a client sent to another broker, and returns the frame of the
// response. It blocks until the handler has completed the request, or ctx ends.
//
// The parameter caller is the client as the other broker has authenticated it. The id stands for
// the request: it is the same if the other broker sends the request again. The parameter frameBytes
// has header and body of the request, without the length.
func ServeRelayed(ctx context.Context, h Handler, o Options, id wire.UUID, caller auth.Caller, clientAddress string, frameBytes []byte) ([]byte, error) {
	o.Name = caller.Listener
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &Conn{listener: &Listener{opts: o.withDefaults()}, net: relayedConn{clientAddress: address(clientAddress)}, done: make(chan struct{}), ctx: ctx, cancel: cancel}
	c.session, c.endSession = ctx, cancel
	c.ip, _, _ = net.SplitHostPort(clientAddress)
	defer close(c.done)
	r := &Request{Conn: c, frame: frame{bytes: frameBytes}, relayed: &relayed{ready: make(chan struct{}), id: id}}
	if err := r.parse(); err != nil {
		return nil, err
	}
	caller.Host = c.ip
	if r.Header.ClientID != nil {
		caller.ClientID = *r.Header.ClientID
	}
	r.relayed.caller = caller
	h.Handle(r)
	select {
	case <-r.relayed.ready:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r.relayed.mu.Lock()
	defer r.relayed.mu.Unlock()
	if r.relayed.handedBack != nil {
		return nil, r.relayed.handedBack
	}
	if r.relayed.frame == nil {
		return nil, errors.New(r.relayed.reason)
	}
	return r.relayed.frame, nil
}

// finishRelayed passes the response of a relayed request to [ServeRelayed].
func (r *Request) finishRelayed() {
	x := r.relayed
	x.mu.Lock()
	defer x.mu.Unlock()
	select {
	case <-x.ready:
		panic("listen: a relayed request was answered twice")
	default:
	}
	hasFiles := false
	for _, p := range r.pieces {
		hasFiles = hasFiles || p.File != nil
		x.frame = append(x.frame, p.Bytes...)
	}
	switch {
	case hasFiles:
		x.frame, x.reason = nil, "the response has file ranges, which cannot be relayed"
	case r.isAborted:
		x.frame, x.reason = nil, "the request was refused"
	case len(x.frame) < 4:
		x.frame, x.reason = nil, "the request has no response"
	default:
		x.frame = x.frame[4:]
	}
	r.free()
	close(x.ready)
}
