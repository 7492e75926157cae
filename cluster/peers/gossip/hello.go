package gossip

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"syscall"
	"time"

	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// helloMagic begins the stream of a new node. memberlist's streams begin with a message type
	// (below 32) or a label (244).
	helloMagic      = 0xB5
	helloVersion    = 1
	nonceSize       = 32
	maxHelloBytes   = 64 << 10 // how many bytes a response has at most
	maxHelloMembers = 64       // how many members a response has at most
)

// These are the values of the status byte. During a hello, the seed sends two messages (see
// [computeProof]), and each of them begins with this byte.
const (
	helloOK              = iota + 1
	helloNeedsSecret     // the seed has a secret, the new node has none
	helloSeedHasNoSecret // the new node has a secret, the seed has none
	helloBadSecret
	helloBadVersion
	helloAssembling // there is no cluster yet, see [Assemble]
)

var (
	// ErrSecret is the result of a hello between nodes that do not have the same secret.
	ErrSecret = errors.New("the cluster's secret does not match")
	// ErrVersion is the result of a hello that the called node does not understand, because it runs
	// another version of kraftgo.
	ErrVersion = errors.New("another version of kraftgo")
	// ErrOtherCluster is the result of a [Check] of a node that is of another cluster.
	ErrOtherCluster = errors.New("a node of another cluster")
	// ErrAssembling is the result of a hello to a node that has no cluster yet, and waits for other
	// nodes with which it can found or join one.
	ErrAssembling = errors.New("the node has no cluster yet, and waits for other nodes")
	// ErrNotGossip is the result of a hello to an address where something else listens.
	ErrNotGossip = errors.New("not a kraftgo gossip address")
)

// Permanent reports whether a hello failed for a reason that waiting does not change.
func Permanent(err error) bool {
	return errors.Is(err, ErrSecret) || errors.Is(err, ErrVersion) || errors.Is(err, ErrOtherCluster)
}

// HelloResponse is what a seed sends to a new node.
type HelloResponse struct {
	Cluster string
	Members []Member // the members that the seed knows, itself first
}

// computeProof returns the proof that a node knows the secret. It is an HMAC over the role of the
// node and over the given parts. Without a secret, it is all zeros.
//
// The new node (newcomer) has to send its proof first, because the response is only for nodes that
// know the secret. Both sides draw a nonce:
//
//	newcomer -> magic | version | has a secret | nonce
//	seed     -> status | nonce
//	newcomer -> proof
//	seed     -> status | length | response | proof over the response
func computeProof(secret []byte, role string, parts ...[]byte) []byte {
	if len(secret) == 0 {
		return make([]byte, sha256.Size)
	}
	mac := hmac.New(sha256.New, secrets.Derive(secret, "kraftgo gossip hello"))
	mac.Write([]byte(role))
	for _, p := range parts {
		mac.Write(binary.BigEndian.AppendUint32(nil, uint32(len(p))))
		mac.Write(p)
	}
	return mac.Sum(nil)
}

// Hello asks a seed for the id of its cluster, and for the members that the seed knows. It tries
// all secrets, the newest first. The text of an error says what an operator can do.
func Hello(ctx context.Context, dial Dialer, seed string, ring *secrets.Ring) (response HelloResponse, err error) {
	list := ring.All()
	if len(list) == 0 {
		list = [][]byte{nil} // the cluster has no secret
	}
	for _, secret := range list {
		if response, err = helloWith(ctx, dial, seed, secret); !errors.Is(err, ErrSecret) {
			break
		}
	}
	return response, err
}

func helloWith(ctx context.Context, dial Dialer, seed string, secret []byte) (HelloResponse, error) {
	fail := func(err error) (HelloResponse, error) { return HelloResponse{}, fmt.Errorf("seed %s: %w", seed, err) }
	if _, _, err := hostPort(seed); err != nil {
		return fail(fmt.Errorf("a seed is HOST:PORT: %w", err))
	}
	c, err := dial.dial(ctx, seed)
	if err != nil {
		return fail(err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	body, err := exchangeAsClient(c, helloMagic, secret)
	if err != nil {
		return fail(err)
	}
	response, err := decodeHello(body)
	if err != nil {
		return fail(err)
	}
	return response, nil
}

// Check is like [Hello], and returns an [ErrOtherCluster] if the seed is not of the given cluster.
func Check(ctx context.Context, dial Dialer, seed string, ring *secrets.Ring, cluster string) (HelloResponse, error) {
	response, err := Hello(ctx, dial, seed, ring)
	if err == nil && response.Cluster != cluster {
		err = fmt.Errorf("seed %s: %w: the seed is of cluster %s, and this node's data directory is of cluster %s. "+
			"If the seed has lost its directory and created a new cluster, keep this directory, which has the records, and stop the seed. "+
			"Otherwise give the node a seed of its own cluster, or join with a new directory", seed, ErrOtherCluster, response.Cluster, cluster)
	}
	return response, err
}

// exchangeAsClient sends a request to a seed or to an assembling node, and returns the body of the
// response. The parameter magic is the first byte of the stream. It is helloMagic or assemblyMagic,
// and says which response is wanted.
func exchangeAsClient(c net.Conn, magic byte, secret []byte) (body []byte, err error) {
	opening := make([]byte, 3+nonceSize)
	opening[0], opening[1] = magic, helloVersion
	if len(secret) > 0 {
		opening[2] = 1
	}
	nonce := opening[3:]
	if _, err := rand.Read(nonce); err != nil {
		return nil, err
	}
	if _, err := c.Write(opening); err != nil {
		return nil, err
	}
	if err := readStatus(c); err != nil {
		return nil, err
	}
	seedNonce := make([]byte, nonceSize)
	if _, err := io.ReadFull(c, seedNonce); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotGossip, err)
	}
	if _, err := c.Write(computeProof(secret, "newcomer", nonce, seedNonce)); err != nil {
		return nil, err
	}
	if err := readStatus(c); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotGossip, err)
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxHelloBytes {
		return nil, fmt.Errorf("%w: a response of %d bytes", ErrNotGossip, n)
	}
	body = make([]byte, int(n)+sha256.Size)
	if _, err := io.ReadFull(c, body); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotGossip, err)
	}
	body, mac := body[:n], body[n:]
	if !hmac.Equal(mac, computeProof(secret, "seed", nonce, seedNonce, body)) {
		return nil, fmt.Errorf("%w: the seed has not proved that it knows this node's secret; check the address of the seed", ErrSecret)
	}
	return body, nil
}

// readStatus reads a status byte, and returns the error that it stands for.
func readStatus(c net.Conn) error {
	var b [1]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return fmt.Errorf("%w: it closed the connection; give the address that the node prints as gossip=", ErrNotGossip)
		}
		return err
	}
	switch b[0] {
	case helloOK:
		return nil
	case helloNeedsSecret:
		return fmt.Errorf("%w: the cluster has a secret, and this node has none; give this node --secret-file or KRAFTGO_CLUSTER_SECRET, or join with a token of 'kraftgo cluster token'", ErrSecret)
	case helloSeedHasNoSecret:
		return fmt.Errorf("%w: the cluster has no secret, and this node was given one; leave it out, or give the cluster's nodes the same secret", ErrSecret)
	case helloBadSecret:
		return fmt.Errorf("%w: the cluster has another secret than this node; all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET", ErrSecret)
	case helloAssembling:
		return ErrAssembling
	case helloBadVersion:
		return fmt.Errorf("%w: it does not understand version %d of the hello; give both nodes the same kraftgo", ErrVersion, helloVersion)
	}
	return fmt.Errorf("%w: it answers with byte %#x; give the address that the node prints as gossip=", ErrNotGossip, b[0])
}

// serveHello answers the hello of a new node, after the first byte of the stream was read.
func (g *Gossip) serveHello(c net.Conn) {
	if err := g.tryServeHello(c); err != nil {
		g.opts.Log.Debug("could not answer the hello of a new node", "peer", c.RemoteAddr(), "error", err)
	}
}

// tryServeHello does the work of serveHello, and returns the error that serveHello logs.
func (g *Gossip) tryServeHello(c net.Conn) error {
	return exchangeAsServer(c, g.opts.Secrets, g.opts.Log, func() []byte {
		self := g.self.Load()
		a := HelloResponse{Cluster: self.Cluster, Members: []Member{*self}}
		for _, m := range g.Members() {
			if m.Directory != self.Directory && len(a.Members) < maxHelloMembers {
				a.Members = append(a.Members, m)
			}
		}
		return a.appendTo(nil)
	})
}

// exchangeAsServer answers a request, after the first byte of the stream was read. When the client
// has proved that it knows one of the secrets, exchangeAsServer calls makeBody, which returns the
// body of the response.
func exchangeAsServer(c net.Conn, ring *secrets.Ring, log *slog.Logger, makeBody func() []byte) error {
	head := make([]byte, 2+nonceSize)
	if _, err := io.ReadFull(c, head); err != nil {
		return err
	}
	writeStatus := func(status byte, more ...byte) error {
		_, err := c.Write(append([]byte{status}, more...))
		return err
	}
	hasSecret := ring != nil
	switch {
	case head[0] != helloVersion:
		return writeStatus(helloBadVersion)
	case head[1] == 0 && hasSecret:
		return writeStatus(helloNeedsSecret)
	case head[1] != 0 && !hasSecret:
		return writeStatus(helloSeedHasNoSecret)
	}
	clientNonce, ownNonce := head[2:], make([]byte, nonceSize)
	if _, err := rand.Read(ownNonce); err != nil {
		return err
	}
	if err := writeStatus(helloOK, ownNonce...); err != nil {
		return err
	}
	mac := make([]byte, sha256.Size)
	if _, err := io.ReadFull(c, mac); err != nil {
		return err
	}
	var secret []byte
	proved := !hasSecret
	for _, secret = range ring.All() {
		if proved = hmac.Equal(mac, computeProof(secret, "newcomer", clientNonce, ownNonce)); proved {
			break
		}
	}
	if !proved {
		log.Warn("refused a new node that does not know the cluster's secret", "peer", c.RemoteAddr())
		return writeStatus(helloBadSecret)
	}
	body := makeBody()
	out := binary.BigEndian.AppendUint32(nil, uint32(len(body)))
	out = append(append(out, body...), computeProof(secret, "seed", clientNonce, ownNonce, body)...)
	return writeStatus(helloOK, out...)
}

func (a *HelloResponse) appendTo(b []byte) []byte {
	b = wire.AppendString(b, a.Cluster, true)
	b = wire.AppendArrayLength(b, len(a.Members), true)
	for i := range a.Members {
		b = a.Members[i].appendTo(b)
	}
	return b
}

func decodeHello(b []byte) (a HelloResponse, err error) {
	r := wire.NewReader(b)
	a.Cluster = r.String(true)
	const minMemberSize = 30 // bytes, less than any encoded member has
	for n := r.ArrayLength(true, false, minMemberSize); n > 0 && r.Err() == nil; n-- {
		a.Members = append(a.Members, readMember(&r))
	}
	if r.Err() == nil && r.Remaining() > 0 {
		r.Fail("%d bytes left over", r.Remaining())
	}
	if err := r.Err(); err != nil {
		return HelloResponse{}, fmt.Errorf("%w: %w", ErrNotGossip, err)
	}
	return a, nil
}
