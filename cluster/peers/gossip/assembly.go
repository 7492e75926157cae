package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/preauth"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/wire"
)

// Several nodes that start at the same time with empty directories must become one cluster, and not
// several. So each node draws an id, and has one vote. When a node has reached all the others
// (AssemblyOptions.Nodes is the number of nodes), it votes for the lowest id. The node that has all
// votes founds the cluster.
//
// A node keeps its vote, so that no second node can get all votes later:
//
//	node 1 gets the votes of 2 and 3, and founds the cluster
//	node 2 restarts before it knows of the cluster, and draws a lower id than node 1's
//	node 2 gets no vote from node 1, which keeps its vote for itself
//
// A node changes its vote only while it reaches enough nodes: at least AssemblyOptions.Nodes,
// itself included. If it has voted for another node, it changes its vote in two cases only. In the
// first case, the other node does not vote for itself. In the second case, the other node is not
// reached any more. If it has voted for itself, it changes its vote if it sees a lower id, but
// never after it has begun to found the cluster.

// assemblyMagic is the first byte on a connection over which a node asks an assembling node for its
// vote. A node that is in a cluster closes such a connection.
const assemblyMagic = 0xB6

// vote says for which node an assembling node votes. An assembling node is one that has no cluster
// yet.
type vote struct {
	ID  wire.UUID // the id of the node that votes
	For wire.UUID // the id that the node votes for; zero: it has not voted
}

// next returns the node's vote after it has seen the others' votes. The result mustFound is true if
// the node has to found the cluster. The parameter nodes is the number of nodes that form the new
// cluster.
func (v vote) next(nodes int, others []vote) (_ vote, mustFound bool) {
	if nodes == 0 || len(others)+1 < nodes {
		return v, false
	}
	lowest, votes := v.ID, 1
	candidate := slices.IndexFunc(others, func(o vote) bool { return o.ID == v.For })
	for _, o := range others {
		if slices.Compare(o.ID[:], lowest[:]) < 0 {
			lowest = o.ID
		}
		if o.For == v.ID {
			votes++
		}
	}
	// The node votes for the lowest id in three cases:
	//   - it has not voted yet;
	//   - it has voted for itself, and another node has a lower id;
	//   - it has voted for another node, which is not reached any more or does not vote for itself.
	switch {
	case v.For.IsZero(), v.For == v.ID && lowest != v.ID, v.For != v.ID && (candidate < 0 || others[candidate].For != v.For):
		return vote{v.ID, lowest}, false
	}
	return v, v.For == v.ID && votes >= nodes
}

// AssemblyOptions says which nodes become a cluster.
type AssemblyOptions struct {
	Listen net.Listener // where the other nodes reach this one; nil: there are no others
	// Seeds are HOST:PORT. A name may stand for several nodes, this one included, and need not
	// resolve yet.
	Seeds []string
	// Nodes is how many nodes form the new cluster, this one included. 0: this node founds no
	// cluster, and waits until it can join one.
	Nodes int
	// FoundingDelay is how long this node only looks for a cluster to join, before it votes or
	// founds one.
	FoundingDelay time.Duration
	Secret        []byte
	Log           *slog.Logger
	Dial          Dialer // nil: over TCP
	// Lookup returns the addresses of a host. nil: the system's resolver.
	Lookup func(ctx context.Context, host string) ([]string, error)
}

// Assemble waits until there is a cluster to join, and returns the gossip address of a member. It
// returns "" if this node has to found the cluster. Seeds that do not answer are retried until ctx
// ends. An error that is [Permanent] ends the wait.
func Assemble(ctx context.Context, o AssemblyOptions) (member string, err error) {
	if o.Lookup == nil {
		o.Lookup = net.DefaultResolver.LookupHost
	}
	a := &assembly{AssemblyOptions: o}
	if _, err := rand.Read(a.ownVote.ID[:]); err != nil {
		return "", fmt.Errorf("draw an id: %w", err)
	}
	if o.Listen != nil {
		a.serve()
		defer a.close()
	}
	var loggedAt time.Time
	start := time.Now()
	for wait := 50 * time.Millisecond; ; wait = backoff.Next(wait, 0, time.Second) {
		member, others, faults := a.surveySeeds(ctx)
		for _, err := range faults {
			if Permanent(err) {
				return "", err
			}
		}
		if member != "" || ctx.Err() != nil {
			return member, ctx.Err()
		}
		if time.Since(start) >= o.FoundingDelay && a.updateVote(others) {
			return "", nil
		}
		if time.Since(loggedAt) > 10*time.Second {
			attributes := []any{"nodes", len(others) + 1, "wanted", o.Nodes, "seeds", strings.Join(o.Seeds, ", ")}
			if err := errors.Join(faults...); err != nil {
				attributes = append(attributes, "error", err)
			}
			o.Log.Info("waiting for a cluster to join, or for enough nodes to create a new one; the seeds must name all nodes of a new cluster", attributes...)
			loggedAt = time.Now()
		}
		if !backoff.Sleep(ctx, wait) {
			return "", ctx.Err()
		}
	}
}

type assembly struct {
	AssemblyOptions
	running sync.WaitGroup

	mu      sync.Mutex // no other mutex is locked while this one is
	ownVote vote
}

// updateVote decides for which node this one votes, from the votes of the other nodes. The result
// mustFound is true if this node has to found the cluster.
func (a *assembly) updateVote(others []vote) (mustFound bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ownVote, mustFound = a.ownVote.next(a.Nodes, others)
	return mustFound
}

// surveySeeds calls all nodes that the seeds name. The result member is the address of a node that
// is in a cluster, or "" if there is none. The result others has the votes of the assembling nodes.
// The result faults has the errors of the seeds whose names were not resolved, and of the calls
// that failed.
func (a *assembly) surveySeeds(ctx context.Context) (member string, others []vote, faults []error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	addresses, faults := a.addresses(ctx)
	var mu sync.Mutex
	var running sync.WaitGroup
	for _, address := range addresses {
		running.Go(func() {
			_, err := Hello(ctx, a.Dial, address, secrets.NewRing(a.Secret))
			var v vote
			if errors.Is(err, ErrAssembling) {
				v, err = a.fetchVote(ctx, address)
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				faults = append(faults, err)
			case v.ID.IsZero(): // the node answered the hello, so it is in a cluster
				member = cmp.Or(member, address)
			case !slices.ContainsFunc(others, func(o vote) bool { return o.ID == v.ID }):
				others = append(others, v)
			}
		})
	}
	running.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	// The seeds may include this node.
	others = slices.DeleteFunc(others, func(o vote) bool { return o.ID == a.ownVote.ID })
	return member, others, faults
}

// addresses returns the addresses of the seeds. A name may have several.
func (a *assembly) addresses(ctx context.Context) (out []string, faults []error) {
	for _, seed := range a.Seeds {
		host, port, err := net.SplitHostPort(seed)
		if err != nil {
			faults = append(faults, fmt.Errorf("seed %s: a seed is HOST:PORT: %w", seed, err))
			continue
		}
		hosts, err := a.Lookup(ctx, host)
		if err != nil {
			faults = append(faults, fmt.Errorf("seed %s: %w", seed, err))
		}
		for _, h := range hosts {
			out = append(out, net.JoinHostPort(h, port))
		}
	}
	slices.Sort(out)
	return slices.Compact(out), faults
}

// fetchVote gets the id and the vote of another assembling node.
func (a *assembly) fetchVote(ctx context.Context, address string) (v vote, err error) {
	c, err := a.Dial.dial(ctx, address)
	if err != nil {
		return v, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	body, err := exchangeAsClient(c, assemblyMagic, a.Secret)
	if err != nil {
		return v, fmt.Errorf("%s: %w", address, err)
	}
	r := wire.NewReader(body)
	v = vote{r.UUID(), r.UUID()}
	return v, r.Err()
}

// serve starts a goroutine that answers the other nodes until the listener is closed.
func (a *assembly) serve() {
	pending := preauth.New(maxPendingStreams)
	a.running.Go(func() {
		for {
			c, err := a.Listen.Accept()
			if err != nil {
				return // the listener was closed
			}
			guest := pending.Enter(c)
			if guest == nil {
				continue
			}
			a.running.Go(func() {
				defer guest.Leave()
				defer c.Close()
				if err := a.serveStream(c, guest); err != nil {
					a.Log.Debug("could not answer a node", "peer", c.RemoteAddr(), "error", err)
				}
			})
		}
	})
}

func (a *assembly) serveStream(c net.Conn, guest *preauth.Guest) error {
	if err := c.SetDeadline(time.Now().Add(firstByteTimeout)); err != nil {
		return err
	}
	magic, err := guest.ReadFirstByte()
	if err != nil {
		return err
	}
	switch magic {
	case assemblyMagic:
	case helloMagic:
		// Bytes left unread would reset the connection before the client has read the response.
		if _, err := io.CopyN(io.Discard, c, 2+nonceSize); err != nil {
			return err
		}
		_, err := c.Write([]byte{helloAssembling})
		return err
	default:
		return fmt.Errorf("a stream that begins with %#x", magic)
	}
	return exchangeAsServer(c, secrets.NewRing(a.Secret), a.Log, func() []byte {
		a.mu.Lock()
		defer a.mu.Unlock()
		return wire.AppendUUID(wire.AppendUUID(nil, a.ownVote.ID), a.ownVote.For)
	})
}

func (a *assembly) close() {
	// The error is ignored. The caller binds the port again soon, and gets an error then if the
	// port is not free.
	_ = a.Listen.Close()
	a.running.Wait()
}
