package calls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/quorum"
	"github.com/kraftgo/kraftgo/wire"
)

// Quorum is what calls need of this node's [quorum.Quorum].
type Quorum interface {
	// LeaderTerm returns the term in which this node is the controller; 0: it is not.
	LeaderTerm() wire.Term
	// Leader returns the directory and the address of the raft leader; a zero directory if this
	// node does not know the leader.
	Leader() (wire.UUID, string, error)
	// ReceivesLog reports whether this node is the raft leader, or has received a message from the
	// leader within the given time.
	ReceivesLog(within time.Duration) bool
	Status() (quorum.Status, error)
	ChallengeSoleVoter(ctx context.Context, id wire.UUID, address string) error
}

// Metadata is this node's copy of the metadata, as far as a [Client] needs it.
type Metadata interface {
	Image() *metadata.Image
	// WaitPublished waits until the metadata up to an index has taken effect on this node. It
	// returns an error if ctx ends before.
	WaitPublished(ctx context.Context, index wire.Index) error
}

// ClientOptions are what a [Client] needs of its node.
type ClientOptions struct {
	Addresses  *Addresses
	Connection rpc.Options // for every connection to another broker
	Quorum     Quorum
	Metadata   Metadata
	Stopping   context.Context // ends when the node begins to stop
	// OnNewController is called when another node than before has responded as the controller. It
	// must not block, and may be nil.
	OnNewController func()
}

// Client calls the other brokers, and finds the controller among them. Any goroutine may use it.
type Client struct {
	opts  ClientOptions
	local *Server // serves the calls that this broker makes to itself

	trusted     sync.Map // by directory id, the nonce of the last process that has passed checkAuthority
	unconfirmed sync.Map // the same for the last process that has not

	mu             sync.Mutex
	connections    map[connectionKey]*rpc.Client
	hint           Target // where the controller last responded, or where it is according to another broker; zero: not known
	lastController Target // where the controller last responded
	// unanswered is the last broker that was called as the controller, and has not responded. The
	// gossip may go on naming it as the controller for many seconds.
	unanswered Target
	closed     bool
}

// connectionKey identifies a connection to a broker. There can be several connections to one
// broker, because the broker executes at most [rpc.Options.MaxCalls] calls from each connection at
// a time. While that many calls run, the broker reads no other calls from the connection.
// Heartbeats, fetches of metadata and the reports of followers must not wait until a long call
// ends. So clients' requests to the controller, and other calls that may take long, have a
// connection of their own.
type connectionKey struct {
	Target
	longCalls bool // true: the connection carries the requests of clients, and the other long calls
	// apiKey is set if the connection is used only by [Client.Send], and only for requests of the
	// Kafka protocol with this API key. Requests with different keys need different connections,
	// since one may wait for another. For example, AddPartitionsToTxn for a new transaction waits
	// until WriteTxnMarkers has written the markers of the last one. [Client.Shares] uses the key of
	// ShareFetch.
	apiKey wire.APIKey
	lane   lane // if it is set, the connection is used only by [Client.callOn] or [Client.Deliver]
}

// NewClient returns a client. It can call other brokers at once, and this broker after [NewServer]
// was called.
func NewClient(o ClientOptions) *Client {
	return &Client{opts: o, connections: map[connectionKey]*rpc.Client{}}
}

// connectionTo returns the connection to a broker. The connection is opened when it is first used.
func (c *Client) connectionTo(t connectionKey) (*rpc.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errors.New("the node is stopping")
	}
	r := c.connections[t]
	if r == nil {
		r = rpc.NewClient(c.opts.Connection, t.Address, t.Directory)
		c.connections[t] = r
	}
	return r, nil
}

// Close closes all connections. Calls fail from then on.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	connections := c.connections
	c.connections = nil
	c.mu.Unlock()
	var errs []error
	for _, r := range connections {
		errs = append(errs, r.Close())
	}
	return errors.Join(errs...)
}

// targets returns all other brokers that are known, in the order of [Addresses.targets]. But a
// broker that has left a call to the controller unanswered comes last.
func (c *Client) targets() []Target {
	var members []quorum.Member
	if status, err := c.opts.Quorum.Status(); err == nil {
		members = status.Members
	}
	all := c.opts.Addresses.targets(members)
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(all, c.unanswered); i >= 0 {
		all = append(slices.Delete(all, i, i+1), c.unanswered)
	}
	return all
}

// Controller returns the other node that seems to be the controller. It returns false if no such
// node is known.
func (c *Client) Controller() (Target, bool) {
	if id, address, err := c.opts.Quorum.Leader(); err == nil && !id.IsZero() && id != c.opts.Addresses.Self {
		if moved, ok := c.opts.Addresses.Resolve(id); ok {
			address = moved
		}
		return Target{id, address}, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hint, c.hint.Address != ""
}

func (c *Client) setHint(t Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hint = t
}

// noteController is called when t has responded as the controller.
func (c *Client) noteController(t Target) {
	c.mu.Lock()
	isNew := c.lastController != t
	c.hint, c.lastController = t, t
	if c.unanswered == t {
		c.unanswered = Target{}
	}
	c.mu.Unlock()
	if isNew && c.opts.OnNewController != nil {
		c.opts.OnNewController()
	}
}

// clearHint removes the hint if it names t, which was not reached.
func (c *Client) clearHint(t Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unanswered = t
	if c.hint == t {
		c.hint = Target{}
	}
}

// callController calls the controller, which may be this node, until it responds or ctx ends. It
// returns the response, or the [*control.Refusal] of the controller, or a [quorum.ErrNotLeader]
// after ctx has ended. After any other error, it sends the call again, even if the controller may
// have executed it. So every method must allow that.
func (c *Client) callController(ctx context.Context, m rpc.Method, body []byte) ([]byte, error) {
	var lastErr error
	for attempt := 0; ; attempt++ {
		response, err := c.tryController(ctx, m, body)
		var refusal *control.Refusal
		switch {
		case err == nil, errors.As(err, &refusal):
			return response, err
		case ctx.Err() == nil || lastErr == nil:
			lastErr = err // a later error that only says that ctx has ended does not replace it
		}
		timer := time.NewTimer(min(time.Duration(attempt)*10*time.Millisecond, 200*time.Millisecond))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, fmt.Errorf("%w: the controller was not reached in time: %w", quorum.ErrNotLeader, lastErr)
		}
	}
}

// tryController searches for the controller once. If this node is the controller, it executes the
// call itself. Otherwise tryController calls the broker that seems to be the controller, and then
// all known brokers in turn, until one executes the call.
func (c *Client) tryController(ctx context.Context, m rpc.Method, body []byte) ([]byte, error) {
	if c.opts.Quorum.LeaderTerm() != 0 {
		response, err := c.local.serve(ctx, m, body)
		if !errors.Is(err, quorum.ErrNotLeader) {
			return response, err
		}
	}
	if t, ok := c.Controller(); ok {
		response, err := c.callCandidate(ctx, t, m, body)
		if !errors.Is(err, errTryNext) {
			return response, err
		}
	}
	err := errors.New("no other broker is known yet")
	for _, t := range c.targets() {
		var response []byte
		if response, err = c.callCandidate(ctx, t, m, body); !errors.Is(err, errTryNext) {
			return response, err
		}
		if next, ok := c.Controller(); ok && next != t {
			if response, err = c.callCandidate(ctx, next, m, body); !errors.Is(err, errTryNext) {
				return response, err
			}
		}
	}
	return nil, err
}

// errTryNext means that a broker certainly did not execute a call: it is not the controller, or was
// not reached.
var errTryNext = errors.New("another broker must be called")

// callTimeout bounds each call in the search for the controller. The search must go on when a
// broker does not respond.
const callTimeout = 10 * time.Second

// callCandidate calls a broker that may be the controller. It returns an errTryNext if another
// broker must be called. It sets or clears the hint by the result.
func (c *Client) callCandidate(ctx context.Context, t Target, m rpc.Method, body []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil { // the call would fail, and count against the broker
		return nil, err
	}
	r, err := c.connectionTo(connectionKey{Target: t, longCalls: m == callRelay || m == callCreateTopics || m == callJudgeCuts})
	if err != nil {
		return nil, err
	}
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response, err := c.callAuthority(bounded, r, t, m, body)
	var theirs *rpc.Error
	switch {
	case err == nil:
		c.noteController(t)
		return response, nil
	case errors.As(err, &theirs) && theirs.Code == codeRefused:
		refusal := &control.Refusal{}
		if json.Unmarshal([]byte(theirs.Text), refusal) != nil {
			return nil, err
		}
		return nil, refusal
	case errors.As(err, &theirs) && theirs.Code == codeNotController:
		var hint Target
		if theirs.Text == "" || json.Unmarshal([]byte(theirs.Text), &hint) != nil || hint.Directory == c.opts.Addresses.Self {
			hint = Target{}
		}
		c.setHint(hint)
		return nil, fmt.Errorf("%w: %s is not the controller", errTryNext, t.Address)
	case errors.As(err, &theirs):
		return nil, fmt.Errorf("%s: %w", t.Address, err)
	case errors.Is(err, rpc.ErrUnknownOutcome):
		c.clearHint(t)
		return nil, fmt.Errorf("%s: %w", t.Address, err)
	case errors.Is(err, rpc.ErrRefused):
		// The other broker has refused this one, for example because a node was started later from
		// the same data directory, or from a copy of it. The other broker would refuse the next
		// call too.
		return nil, &control.Refusal{Code: wire.ErrDuplicateBrokerRegistration, Message: err.Error()}
	}
	c.clearHint(t)
	return nil, fmt.Errorf("%w: %w", errTryNext, err)
}

// callBroker calls a broker, which may be this one. The request and the response are sent as JSON.
func (c *Client) callBroker(ctx context.Context, b *metadata.BrokerInfo, m rpc.Method, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	var out []byte
	if b.Directory == c.opts.Addresses.Self {
		out, err = c.local.serve(ctx, m, body)
	} else {
		var r *rpc.Client
		if r, err = c.connectionTo(connectionKey{Target: Target{b.Directory, b.Internal}}); err != nil {
			return err
		}
		out, err = r.Call(ctx, m, body)
	}
	if err != nil {
		return fmt.Errorf("broker %d at %s: %w", b.Broker, b.Internal, err)
	}
	if err := json.Unmarshal(out, response); err != nil {
		return fmt.Errorf("broker %d's response: %w", b.Broker, err)
	}
	return nil
}

// probeTimeout bounds how long [Client.Probe] takes.
const probeTimeout = 2 * time.Second

// Probe reports whether the process that registered as b still runs. The result is false if nothing
// listens at the address of b, or if another process listens there. An error means that the result
// is not known.
func (c *Client) Probe(ctx context.Context, b *metadata.BrokerInfo) (runs bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := rpc.Dial(ctx, c.opts.Connection, b.Internal, rpc.KindRPC, b.Directory)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, rpc.ErrUnexpectedNode):
		return false, nil
	case err != nil:
		return false, err
	}
	return conn.Peer.Nonce == b.Nonce, conn.Close()
}
