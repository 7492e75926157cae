package rpc

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/wire"
)

// Kind is the first byte of a stream. No other connection begins with such a byte: the first byte
// of a TLS connection, or of a Kafka client's request, is below 0x80.
type Kind byte

// The kinds of stream.
const (
	KindRaft         Kind = 0x80 + iota // the transport of raft
	KindRPC                             // calls
	KindFetch                           // fetches of followers, in the protocol of Kafka
	KindConsole                         // requests that a console makes for a browser
	KindClient                          // the connection of a client that another broker passes on
	KindConsoleRelay                    // the HTTP requests that a console relays
	kindEnd                             // the number after the last kind
)

// Identity is what a node says of itself in a handshake. If the cluster has a secret, only a node
// that knows the secret is believed.
type Identity struct {
	Cluster      string
	Directory    wire.UUID
	Broker       wire.BrokerID // NoBroker: not registered yet
	Generation   int64         // of the directory; rises with every start
	Nonce        uint64        // drawn at every start, so it differs between two processes
	HistoryID    string        // id of the history of the node's metadata; used by Options.Check only
	HoldsHistory bool          // the node has metadata of that history, and not only its id
}

// The reasons for which a handshake fails. The text of a returned error says more.
var (
	ErrOtherCluster   = errors.New("a node of another cluster")
	ErrUnexpectedNode = errors.New("not the node that was expected")
	ErrSecret         = errors.New("the cluster's secret does not match")
	ErrRefused        = errors.New("this node is refused")      // refused by the other node
	ErrUnwanted       = errors.New("the other node is refused") // refused by this one
	ErrNotKraftgo     = errors.New("not a kraftgo internal listener")
)

var errClosed = errors.New("the connection was closed")

// isAbandoned reports whether a handshake failed because one side closed the connection, as a node
// does that stops, or that has got its answer from another one.
func isAbandoned(err error) bool {
	return slices.ContainsFunc([]error{errClosed, io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE, context.Canceled},
		func(target error) bool { return errors.Is(err, target) })
}

// status is the byte with which one side accepts or refuses the handshake of the other side.
type status byte

const (
	accepted status = iota
	otherCluster
	notExpected
	badSecret
	refused // by Options.Check, or since the connection is plain or of another version
)

// statusErrors has the error that a node returns when the other side sends a status.
var statusErrors = map[status]error{otherCluster: ErrOtherCluster, notExpected: ErrUnexpectedNode, badSecret: ErrSecret, refused: ErrRefused}

const (
	handshakeMagic   = "KGin"
	handshakeVersion = 1
	nonceSize        = 32
	proofSize        = sha256.Size
	maxHelloBytes    = 256 // a cluster id has 22 characters
	maxReasonBytes   = 1024
)

// hello is the first message of each side.
type hello struct {
	identity          Identity
	nonce             [nonceSize]byte // of this handshake; identity.Nonce is that of the node's start
	expectedDirectory wire.UUID       // the directory of the node that the dialler wants; zero: any
	hasSecret         bool
}

func (h *hello) appendTo(b []byte) []byte {
	b = wire.AppendString(b, h.identity.Cluster, true)
	b = wire.AppendUUID(b, h.identity.Directory)
	b = wire.AppendInt32(b, int32(h.identity.Broker))
	b = wire.AppendInt64(b, h.identity.Generation)
	b = wire.AppendInt64(b, int64(h.identity.Nonce))
	b = wire.AppendString(b, h.identity.HistoryID, true)
	b = wire.AppendBool(b, h.identity.HoldsHistory)
	b = append(b, h.nonce[:]...)
	b = wire.AppendUUID(b, h.expectedDirectory)
	return wire.AppendBool(b, h.hasSecret)
}

func decodeHello(b []byte) (h hello, err error) {
	r := wire.NewReader(b)
	h.identity.Cluster, h.identity.Directory = r.String(true), r.UUID()
	h.identity.Broker, h.identity.Generation, h.identity.Nonce = wire.BrokerID(r.Int32()), r.Int64(), uint64(r.Int64())
	h.identity.HistoryID, h.identity.HoldsHistory = r.String(true), r.Bool()
	for i := range h.nonce {
		h.nonce[i] = byte(r.Int8())
	}
	h.expectedDirectory, h.hasSecret = r.UUID(), r.Bool()
	if r.Err() == nil && r.Remaining() > 0 {
		r.Fail("%d bytes left over", r.Remaining())
	}
	if err := r.Err(); err != nil {
		return h, fmt.Errorf("handshake: %w", err)
	}
	return h, nil
}

// hello returns the first message of this side of a handshake, with a new nonce.
func (o *Options) hello(expectedDirectory wire.UUID) (hello, error) {
	h := hello{identity: o.Self(), expectedDirectory: expectedDirectory, hasSecret: o.Secrets != nil}
	_, err := rand.Read(h.nonce[:])
	return h, err
}

// computeProof returns the proof that one side of the handshake knows the secret; zeros if there is
// no secret. The parameter role is "dialler" if the dialler proves this, and "acceptor" if the
// acceptor does. The parameter transcript has what the dialler has sent up to the end of its hello,
// and then the hello of the acceptor.
func computeProof(secret []byte, role string, transcript []byte) []byte {
	if len(secret) == 0 {
		return make([]byte, proofSize)
	}
	mac := hmac.New(sha256.New, secrets.Derive(secret, "kraftgo internal listener"))
	mac.Write([]byte(role))
	mac.Write([]byte{0})
	mac.Write(transcript)
	return mac.Sum(nil)
}

// appendSized appends the length of body, and then body itself.
func appendSized(b, body []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(body))), body...)
}

// readSized reads what appendSized has written. It returns an error if that has more than limit
// bytes.
func readSized(r io.Reader, limit int) ([]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(head[:]))
	if n > limit {
		return nil, fmt.Errorf("a part of %d bytes, at most %d are allowed", n, limit)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// dialHandshake does the dialler's part of the handshake. It returns the identity of the other
// node.
func (o *Options) dialHandshake(c net.Conn, secret []byte, k Kind, expectedDirectory wire.UUID) (Identity, error) {
	h, err := o.hello(expectedDirectory)
	if err != nil {
		return Identity{}, fmt.Errorf("draw a nonce: %w", err)
	}
	opening := append([]byte{byte(k)}, handshakeMagic...)
	opening = append(opening, handshakeVersion)
	opening = appendSized(opening, h.appendTo(nil))
	if _, err := c.Write(opening); err != nil {
		return Identity{}, fmt.Errorf("handshake: %w", err)
	}
	if err := readStatus(c); err != nil {
		return Identity{}, err
	}
	response, err := readSized(c, maxHelloBytes)
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrNotKraftgo, err)
	}
	theirs, err := decodeHello(response)
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrNotKraftgo, err)
	}
	proof := make([]byte, proofSize)
	if _, err := io.ReadFull(c, proof); err != nil {
		return Identity{}, fmt.Errorf("handshake: %w", err)
	}
	transcript := append(opening, response...)
	if !hmac.Equal(proof, computeProof(secret, "acceptor", transcript)) || theirs.hasSecret != h.hasSecret {
		// This node refuses the other side, which has proved nothing. The other side still gets the
		// reason, since it would refuse this node for the same reason.
		return theirs.identity, refuse(c, badSecret, "the two nodes do not prove that they know the same secret; all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
	}
	if s, why := o.verify(h, theirs, expectedDirectory); s != accepted {
		return theirs.identity, refuse(c, s, why)
	}
	if _, err := c.Write(append([]byte{byte(accepted)}, computeProof(secret, "dialler", transcript)...)); err != nil {
		return theirs.identity, fmt.Errorf("handshake: %w", err)
	}
	return theirs.identity, readStatus(c)
}

// verify decides whether this node accepts the other one, which has sent a valid proof. Both sides
// call it. The parameter expectedDirectory is the id of the data directory that the other node must
// have; zero: any. If verify does not return accepted, it also returns the reason.
func (o *Options) verify(ours, theirs hello, expectedDirectory wire.UUID) (status, string) {
	switch {
	case theirs.identity.Cluster != ours.identity.Cluster:
		return otherCluster, fmt.Sprintf("one node is of cluster %s, the other of cluster %s; give the node with the wrong seed a seed of its own cluster, or let it join with a new directory", ours.identity.Cluster, theirs.identity.Cluster)
	case !expectedDirectory.IsZero() && theirs.identity.Directory != expectedDirectory:
		return notExpected, fmt.Sprintf("directory %s was expected, directory %s is there", expectedDirectory, theirs.identity.Directory)
	}
	if o.Check != nil {
		if err := o.Check(theirs.identity); err != nil {
			return refused, err.Error()
		}
	}
	return accepted, ""
}

// readStatus reads the status that the other side sends, and returns an error unless this node was
// accepted.
func readStatus(c net.Conn) error {
	var b [1]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
			return fmt.Errorf("%w: %w", ErrNotKraftgo, errClosed)
		}
		return fmt.Errorf("handshake: %w", err)
	}
	s := status(b[0])
	if s == accepted {
		return nil
	}
	refusal := statusErrors[s]
	if refusal == nil {
		return fmt.Errorf("%w: it responds with byte %#x; is this the address of another listener?", ErrNotKraftgo, b[0])
	}
	why, err := readSized(c, maxReasonBytes)
	if err != nil {
		return fmt.Errorf("%w: could not read its reason: %w", refusal, err)
	}
	return fmt.Errorf("%w: it says: %s", refusal, why)
}

// acceptHandshake does the acceptor's part of the handshake. It returns the kind of the stream, and
// the identity of the other node. The parameter secret is nil if the connection is plain, which a
// node with a secret refuses.
func (o *Options) acceptHandshake(c net.Conn, secret []byte) (Kind, Identity, error) {
	opening := make([]byte, 1+len(handshakeMagic)+1)
	if _, err := io.ReadFull(c, opening); err != nil {
		return 0, Identity{}, fmt.Errorf("handshake: %w", err)
	}
	k := Kind(opening[0])
	if k < KindRaft || k >= kindEnd || string(opening[1:len(opening)-1]) != handshakeMagic {
		return 0, Identity{}, fmt.Errorf("the other side is not a kraftgo node: it began with the bytes %x", opening)
	}
	if v := opening[len(opening)-1]; v != handshakeVersion {
		return 0, Identity{}, refuse(c, refused, fmt.Sprintf("handshake of version %d, this kraftgo knows only version %d", v, handshakeVersion))
	}
	body, err := readSized(c, maxHelloBytes)
	if err != nil {
		return 0, Identity{}, fmt.Errorf("handshake: %w", err)
	}
	theirs, err := decodeHello(body)
	if err != nil {
		return 0, Identity{}, err
	}
	if secret == nil && o.Secrets != nil {
		return 0, theirs.identity, errors.Join(refuse(c, refused, reasonPlain), errPlain)
	}
	ours, err := o.hello(wire.UUID{})
	if err != nil {
		return 0, Identity{}, fmt.Errorf("draw a nonce: %w", err)
	}
	switch {
	case theirs.hasSecret != ours.hasSecret:
		return 0, theirs.identity, refuse(c, badSecret, "one of the two nodes has a secret, the other none; all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
	case !theirs.expectedDirectory.IsZero() && theirs.expectedDirectory != ours.identity.Directory:
		return 0, theirs.identity, refuse(c, notExpected, fmt.Sprintf("directory %s was expected, directory %s is there", theirs.expectedDirectory, ours.identity.Directory))
	}
	response := ours.appendTo(nil)
	transcript := append(appendSized(opening, body), response...)
	if _, err := c.Write(append(appendSized([]byte{byte(accepted)}, response), computeProof(secret, "acceptor", transcript)...)); err != nil {
		return 0, theirs.identity, fmt.Errorf("handshake: %w", err)
	}
	if err := readStatus(c); err != nil {
		return 0, theirs.identity, fmt.Errorf("the other side ended the handshake: %w", err)
	}
	proof := make([]byte, proofSize)
	if _, err := io.ReadFull(c, proof); err != nil {
		return 0, theirs.identity, fmt.Errorf("handshake: %w", err)
	}
	if !hmac.Equal(proof, computeProof(secret, "dialler", transcript)) {
		return 0, theirs.identity, refuse(c, badSecret, "the other side does not prove that it knows the cluster's secret")
	}
	if s, why := o.verify(ours, theirs, wire.UUID{}); s != accepted {
		return 0, theirs.identity, refuse(c, s, why)
	}
	_, err = c.Write([]byte{byte(accepted)})
	return k, theirs.identity, err
}

// refuse sends a status and the reason to the other side. It returns the reason as an error, which
// wraps one of the errors above.
func refuse(c net.Conn, s status, why string) error {
	if len(why) > maxReasonBytes {
		why = why[:maxReasonBytes]
	}
	refusal := statusErrors[s]
	if s == refused {
		refusal = ErrUnwanted // the other side returns ErrRefused
	}
	err := fmt.Errorf("%w: %s", refusal, why)
	if _, writeErr := c.Write(appendSized([]byte{byte(s)}, []byte(why))); writeErr != nil {
		return errors.Join(err, writeErr)
	}
	return err
}
