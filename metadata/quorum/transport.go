package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kraftgo/kraftgo/wire"
)

// Streams provides the connections between members. Both nodes have proved their identity to each
// other before a connection is used.
type Streams interface {
	// Accepted returns the listener for connections from other members.
	Accepted() net.Listener
	// Dial connects to a member at host:port. The parameter expect is the member's id. Dial fails
	// if the node at this address has another id. Without this check, a node with an empty
	// directory, at the old address of a member, would vote for any candidate.
	Dial(ctx context.Context, address string, expect wire.UUID) (net.Conn, error)
}

// memberAddress returns the address of a member as raft's configuration has it: uuid@host:port. The
// uuid is the id that [Streams.Dial] expects at this address.
func memberAddress(id wire.UUID, address string) raft.ServerAddress {
	return raft.ServerAddress(id.String() + "@" + address)
}

// splitMember is the inverse of memberAddress.
func splitMember(a raft.ServerAddress) (wire.UUID, string, error) {
	id, address, ok := strings.Cut(string(a), "@")
	if !ok {
		return wire.UUID{}, "", fmt.Errorf("raft server address %q is not of the form uuid@host:port", a)
	}
	u, err := wire.ParseUUID(id)
	if err != nil {
		return wire.UUID{}, "", fmt.Errorf("raft server address %q: %w", a, err)
	}
	return u, address, nil
}

// transport is raft's network transport over the connections of [Options.Streams]. In addition, it
// records the progress of the followers, and can make raft stand for election at once.
type transport struct {
	*raft.NetworkTransport
	self       raft.ServerID
	streams    *streamLayer
	followers  followers
	firstVote  firstVote
	incoming   chan raft.RPC // the requests that raft receives: from other members, and from the method campaign
	started    chan struct{} // closed when raft runs
	closed     chan struct{} // closed by Close
	closeOnce  sync.Once
	forwarding sync.WaitGroup // waits for the goroutines of the methods whose names begin with forward

	answeredHeartbeats chan raft.RPC // at most one, which raft has not got yet
	hasGotVotes        atomic.Bool   // see [Quorum.HasGotVotes]
}

// poolSize is how many idle connections raft keeps to each member.
const poolSize = 3

// callTimeout limits each request to a member. Sending a snapshot may take longer, depending on its
// size.
const callTimeout = 5 * time.Second

func newTransport(o Options, address raft.ServerAddress, log hclog.Logger) *transport {
	streams := newStreamLayer(o.Streams, address)
	config := &raft.NetworkTransportConfig{
		Stream: streams, Logger: log, MaxPool: poolSize, Timeout: callTimeout,
		MaxRPCsInFlight: 1, // with pipelining, replication to a follower stops for good after one failed write
	}
	if o.Resolve != nil {
		config.ServerAddressProvider = resolver(o.Resolve)
	}
	t := &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(config), self: raft.ServerID(o.ID.String()), streams: streams,
		incoming: make(chan raft.RPC), answeredHeartbeats: make(chan raft.RPC, 1), started: make(chan struct{}), closed: make(chan struct{}),
	}
	t.forwarding.Go(t.forward)
	t.forwarding.Go(t.forwardHeartbeats)
	return t
}

// forward passes the requests of other members to raft, until the transport is closed.
func (t *transport) forward() {
	for {
		select {
		case r := <-t.NetworkTransport.Consumer():
			if !t.admits(r) {
				continue
			}
			if response, err := t.firstVote.quorum.Load().edge.adapt(r); response != nil || err != nil {
				r.Respond(response, err)
				continue
			}
			if vote, ok := r.Command.(*raft.RequestPreVoteRequest); ok && t.firstVote.applies(vote) {
				t.forwarding.Go(func() { t.forwardVote(r, vote) })
				continue
			}
			t.pass(r)
		case <-t.closed:
			return
		}
	}
}

// pass waits until raft's main loop takes a request, or the transport is closed.
func (t *transport) pass(call raft.RPC) {
	t.firstVote.quorum.Load().vouchForCandidate(call.Command)
	select {
	case t.incoming <- call:
	case <-t.closed:
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.incoming }

// Close implements raft.WithClose.
func (t *transport) Close() error {
	t.closeOnce.Do(func() { close(t.closed) })
	t.forwarding.Wait()
	t.streams.closeAll()
	return t.NetworkTransport.Close()
}

// campaign makes this node's raft stand for election at once, as a TimeoutNow request does (section
// 3.10 of the Raft thesis). raft must be running already.
// This is for the only member of a quorum, and for a voter whose leader is dead. Neither need wait for
// the election timeout.
func (t *transport) campaign() {
	unread := make(chan raft.RPCResponse, 1) // has room for raft's response, which is not needed
	t.pass(raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: t.header()}, RespChan: unread})
}

// sendTimeoutNow sends a TimeoutNow request to a member, which then stands for election at once. It
// returns when the member has responded.
func (t *transport) sendTimeoutNow(member raft.ServerID, address raft.ServerAddress) error {
	return t.TimeoutNow(member, address, &raft.TimeoutNowRequest{RPCHeader: t.header()}, &raft.TimeoutNowResponse{})
}

// header returns the header of this node's messages.
func (t *transport) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.self), Addr: []byte(t.LocalAddr())}
}

// resolver is [Options.Resolve] as a raft.ServerAddressProvider.
type resolver func(wire.UUID) (string, bool)

// ServerAddr implements raft.ServerAddressProvider. After an error, raft uses the address in its
// configuration.
func (r resolver) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	u, err := wire.ParseUUID(string(id))
	if err != nil {
		return "", fmt.Errorf("raft server id: %w", err)
	}
	address, ok := r(u)
	if !ok {
		return "", fmt.Errorf("no address is known for %s", id)
	}
	return memberAddress(u, address), nil
}

// streamLayer implements raft.StreamLayer. It keeps a list of the open connections, so that
// closeAll can close them.
type streamLayer struct {
	streams Streams
	address raft.ServerAddress
	ctx     context.Context // canceled by closeAll
	cancel  context.CancelFunc
	lost    chan struct{} // a token: an accepted connection has ended

	mu   sync.Mutex // a leaf lock: no other lock of this package is taken while mu is held
	open map[*stream]struct{}
}

// stream is a connection between raft and another member.
type stream struct {
	net.Conn
	layer      *streamLayer
	isAccepted bool
}

// Close implements net.Conn.
func (c *stream) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.open, c)
	c.layer.mu.Unlock()
	if c.isAccepted {
		select {
		case c.layer.lost <- struct{}{}:
		default:
		}
	}
	return c.Conn.Close()
}

func newStreamLayer(s Streams, address raft.ServerAddress) *streamLayer {
	l := &streamLayer{streams: s, address: address, lost: make(chan struct{}, 1), open: map[*stream]struct{}{}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	conn, err := s.streams.Accepted().Accept()
	if err != nil {
		return nil, err
	}
	return s.track(conn, true)
}

// Close implements net.Listener.
func (s *streamLayer) Close() error { return s.streams.Accepted().Close() }

// Addr implements net.Listener.
func (s *streamLayer) Addr() net.Addr { return memberNetAddr(s.address) }

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, hostPort, err := splitMember(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	conn, err := s.streams.Dial(ctx, hostPort, id)
	if err != nil {
		return nil, err
	}
	return s.track(conn, false)
}

// track adds a connection to the open ones. After closeAll, it closes the connection instead, and
// returns errClosed.
func (s *streamLayer) track(conn net.Conn, isAccepted bool) (net.Conn, error) {
	c := &stream{conn, s, isAccepted}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, errors.Join(errClosed, conn.Close())
	}
	s.open[c] = struct{}{}
	return c, nil
}

// closeAll closes all connections. From then on, Accept and Dial return no connections.
func (s *streamLayer) closeAll() {
	s.cancel()
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.open))
	s.mu.Unlock()
	for _, c := range open {
		_ = c.Close() // the requests on these connections fail
	}
}

// memberNetAddr is a member's address as a net.Addr.
type memberNetAddr raft.ServerAddress

func (a memberNetAddr) Network() string { return "tcp" }
func (a memberNetAddr) String() string  { return string(a) }
