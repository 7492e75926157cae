package sasl

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// kerberos is the GSSAPI mechanism (RFC 4752) with Kerberos 5 (RFC 4121). As in Kafka, it only
// authenticates the client. Later requests on the connection are protected by TLS, or not at all.
type kerberos struct {
	keytab  *keytabFile
	service types.PrincipalName // the broker's own name, without the realm
	names   *localNames
	replays replays
	stop    func() // ends the reports of keytab
}

// maxClockSkew is by how much the clocks of clients and of the KDC may differ from the broker's
// clock. All implementations of Kerberos allow these five minutes.
const maxClockSkew = 5 * time.Minute

func newKerberos(settings Settings, sources Sources) (*kerberos, error) {
	login, err := ParseJAAS(settings("sasl.jaas.config"))
	if err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if !isClass(login.Module, "Krb5LoginModule") {
		return nil, fmt.Errorf("sasl.jaas.config: %s is not the login module for GSSAPI; want Krb5LoginModule", login.Module)
	}
	service, ok := parseKerberosName(login.Options["principal"])
	if !ok || len(service.components) != 2 {
		return nil, errors.New("sasl.jaas.config: want the broker's principal, as principal=\"SERVICE/HOST@REALM\"")
	}
	if name := settings("sasl.kerberos.service.name"); name != "" && name != service.components[0] {
		return nil, fmt.Errorf("sasl.kerberos.service.name=%s: clients could not find the broker, whose principal is %s", name, service)
	}
	k := &kerberos{service: types.NewPrincipalName(2, service.components[0]+"/"+service.components[1])}
	if k.names, err = parseLocalNames(service.realm, orDefault(settings("sasl.kerberos.principal.to.local.rules"), "DEFAULT")); err != nil {
		return nil, fmt.Errorf("sasl.kerberos.principal.to.local.rules: %w", err)
	}
	if k.keytab, err = openKeytab(login.Options["keyTab"], service, sources.Warn); err != nil {
		return nil, fmt.Errorf("sasl.jaas.config: keyTab: %w", err)
	}
	k.stop = k.keytab.reportTo(sources.Duties)
	return k, nil
}

// String returns only the mechanism's name, so that nothing else of it gets into logs.
func (k *kerberos) String() string { return GSSAPI }

// GoString does the same for %#v.
func (k *kerberos) GoString() string { return GSSAPI }

// Name implements [Mechanism].
func (k *kerberos) Name() string { return GSSAPI }

// Close implements [Mechanism].
func (k *kerberos) Close() { k.stop() }

// Start implements [Mechanism].
func (k *kerberos) Start(context.Context) Exchange {
	return &exchange{mechanism: GSSAPI, next: refuseOnPanic(k.handleFirst)}
}

// refuseOnPanic returns a step that refuses the message if s panics. The Kerberos library panics on
// some malformed messages, since it slices them out of bounds.
func refuseOnPanic(s step) step {
	return func(message []byte) (response []byte, next step, id *Identity, err *Error) {
		defer func() {
			if value := recover(); value != nil {
				response, next, id, err = nil, nil, nil, failure("", "", fmt.Sprintf("a message is malformed: %v", value))
			}
		}()
		if response, next, id, err = s(message); next != nil {
			next = refuseOnPanic(next)
		}
		return response, next, id, err
	}
}

// kerberosContext is what the client and the broker share once the client's ticket is accepted.
type kerberosContext struct {
	client   kerberosName
	key      types.EncryptionKey
	sequence uint64 // the sequence number of the broker's next token
}

// refuse ends the exchange with an error that names the client.
func (c *kerberosContext) refuse(reason string) ([]byte, step, *Identity, *Error) {
	return nil, nil, nil, failure(c.client.String(), "", reason)
}

// handleFirst handles the client's first message, which has the client's ticket.
func (k *kerberos) handleFirst(message []byte) ([]byte, step, *Identity, *Error) {
	request, err := k.openRequest(message)
	if err != nil {
		return nil, nil, nil, failure("", "", "the ticket is refused: "+err.Error())
	}
	// The client's name is taken from the ticket, which the KDC wrote. The authenticator has a name
	// too, but the client wrote that itself.
	ticket, authenticator := request.Ticket.DecryptedEncPart, request.Authenticator
	// The broker's sequence numbers begin with the client's number. If the client requests mutual
	// authentication, prove replaces this number by one that the broker has drawn.
	c := &kerberosContext{
		client: kerberosName{ticket.CName.NameString, ticket.CRealm},
		key:    ticket.Key, sequence: uint64(authenticator.SeqNumber),
	}
	if authenticator.SubKey.KeyType != 0 {
		c.key = authenticator.SubKey
	}
	if !c.client.isValid() {
		return c.refuse("its name does not have one or two plain components")
	}
	if !slices.Contains([]int32{etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192}, c.key.KeyType) {
		return c.refuse(fmt.Sprintf("its key has the encryption type %d; want one of AES", c.key.KeyType))
	}
	if kind, err := crypto.GetEtype(c.key.KeyType); err != nil || len(c.key.KeyValue) != kind.GetKeyByteSize() {
		return c.refuse("its key has the wrong size")
	}
	sum := authenticator.Cksum // RFC 4121, section 4.1.1
	if sum.CksumType != chksumtype.GSSAPI || len(sum.Checksum) < 24 {
		return c.refuse("the ticket comes without the flags of GSSAPI")
	}
	if binary.LittleEndian.Uint32(sum.Checksum[20:])&gssapi.ContextFlagMutual == 0 {
		return k.offer(c)
	}
	answer, err := k.prove(request, c)
	if err != nil {
		return c.refuse("could not answer the ticket: " + err.Error())
	}
	return answer, func(message []byte) ([]byte, step, *Identity, *Error) {
		if len(message) != 0 {
			return c.refuse("the client sent a token where an empty message is required")
		}
		return k.offer(c)
	}, nil, nil
}

// The types of Kerberos tokens (RFC 4121, section 4.1).
var (
	tokenRequest = []byte{1, 0}
	tokenReply   = []byte{2, 0}
)

// openRequest decodes the client's first message. It checks the client's ticket, and that the
// client has the ticket's key.
func (k *kerberos) openRequest(message []byte) (*messages.APReq, error) {
	var mechanism asn1.ObjectIdentifier
	rest, err := asn1.UnmarshalWithParams(message, &mechanism, "application,explicit,tag:0")
	if err != nil || !mechanism.Equal(gssapi.OIDKRB5.OID()) || !bytes.HasPrefix(rest, tokenRequest) {
		return nil, errors.New("the message is no request of Kerberos 5")
	}
	request := &messages.APReq{}
	if err := request.Unmarshal(rest[len(tokenRequest):]); err != nil {
		return nil, err
	}
	// A ticket may list the client's addresses. As in Kafka, they are not compared with the
	// connection's, which a router may have replaced. The library always compares, so it gets an
	// address of the ticket itself. If the ticket cannot be decrypted, Verify returns the reason.
	keys, address := k.keytab.keys(), types.HostAddress{}
	if request.Ticket.DecryptEncPart(keys, &k.service) == nil && len(request.Ticket.DecryptedEncPart.CAddr) > 0 {
		address = request.Ticket.DecryptedEncPart.CAddr[0]
	}
	if ok, err := request.Verify(keys, maxClockSkew, address, &k.service); err != nil || !ok {
		return nil, errors.Join(errors.New("the ticket is not valid"), err)
	}
	if !k.replays.add(sha256.Sum256(request.EncryptedAuthenticator.Cipher), time.Now()) {
		return nil, errors.New("the same request was used before")
	}
	return request, nil
}

// prove returns the token that proves to the client that the broker has the key of its own
// principal.
func (k *kerberos) prove(request *messages.APReq, c *kerberosContext) ([]byte, error) {
	// The number is below 2^30, since some clients read larger ones as negative numbers.
	c.sequence = uint64(binary.BigEndian.Uint32(randomBytes(4)) >> 2)
	part, err := asn1.Marshal(messages.EncAPRepPart{
		CTime: request.Authenticator.CTime, Cusec: request.Authenticator.Cusec, SequenceNumber: int64(c.sequence),
	})
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), request.Ticket.DecryptedEncPart.Key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	reply, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	if err != nil {
		return nil, err
	}
	return kerberosToken(tokenReply, asn1tools.AddASNAppTag(reply, asnAppTag.APREP)), nil
}

// kerberosToken frames a message of Kerberos as a token of GSSAPI.
func kerberosToken(kind, message []byte) []byte {
	mechanism, _ := asn1.Marshal(gssapi.OIDKRB5.OID()) // a constant
	return asn1tools.AddASNAppTag(slices.Concat(mechanism, kind, message), 0)
}

// noLayer stands for no security layer. The broker offers nothing else, so the client must choose
// it. In a message, noLayer is followed by three bytes: the size of the buffer that a security
// layer would need.
const noLayer = 1

// offer responds with the security layers that the client may choose from.
func (k *kerberos) offer(c *kerberosContext) ([]byte, step, *Identity, *Error) {
	kind, err := crypto.GetEtype(c.key.KeyType)
	if err != nil {
		return c.refuse(err.Error())
	}
	const fromAcceptor = 1
	token := gssapi.WrapToken{Flags: fromAcceptor, EC: uint16(kind.GetHMACBitLength() / 8), SndSeqNum: c.sequence, Payload: []byte{noLayer, 0, 0, 0}}
	if err := token.SetCheckSum(c.key, keyusage.GSSAPI_ACCEPTOR_SEAL); err != nil {
		return c.refuse("could not sign a token: " + err.Error())
	}
	answer, err := token.Marshal()
	if err != nil {
		return c.refuse("could not write a token: " + err.Error())
	}
	return answer, func(message []byte) ([]byte, step, *Identity, *Error) { return k.handleFinal(c, message) }, nil, nil
}

// handleFinal handles the client's last message: the security layer that the client has chosen, and
// its authorization id.
func (k *kerberos) handleFinal(c *kerberosContext, message []byte) ([]byte, step, *Identity, *Error) {
	var token gssapi.WrapToken
	if err := token.Unmarshal(undoRotation(message), false); err != nil {
		return c.refuse("the last token is not understood")
	}
	if ok, err := token.Verify(c.key, keyusage.GSSAPI_INITIATOR_SEAL); err != nil || !ok {
		return c.refuse("the last token was not signed with the key of the exchange")
	}
	if len(token.Payload) < 4 || token.Payload[0] != noLayer {
		return c.refuse("the client wants a security layer, and none was offered")
	}
	if authorizationID := string(token.Payload[4:]); authorizationID != "" && authorizationID != c.client.String() {
		return c.refuse("the client wants to act as another user")
	}
	user, err := k.names.userOf(c.client)
	if err != nil {
		return c.refuse(err.Error())
	}
	// As in Kafka, the connection may outlive the ticket.
	return []byte{}, nil, &Identity{Principal: auth.User(user)}, nil
}

// undoRotation returns a wrap token with its data in the plain order. A sender may rotate the bytes
// after the header to the right, by any count (RFC 4121, section 4.2.5). Heimdal does so, and the
// library ignores the count.
func undoRotation(token []byte) []byte {
	if len(token) <= gssapi.HdrLen {
		return token
	}
	header, data := token[:gssapi.HdrLen], token[gssapi.HdrLen:]
	count := int(binary.BigEndian.Uint16(header[6:])) % len(data)
	return slices.Concat(header[:6], []byte{0, 0}, header[8:], data[count:], data[:count])
}

// replays remembers which requests with a ticket were accepted, so that a captured request cannot
// be used again. A request is valid while its time is at most maxClockSkew before or after the
// broker's time. For example, a request that arrives maxClockSkew before its time stays valid for
// twice maxClockSkew. So each request is remembered for at least that long.
type replays struct {
	mu          sync.Mutex
	recentSince time.Time // when the first request in recent was added
	recent      map[[sha256.Size]byte]struct{}
	previous    map[[sha256.Size]byte]struct{} // the requests of the period before recentSince
}

// add records a request by its hash. It returns false if the request was added before.
func (r *replays) add(requestHash [sha256.Size]byte, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now = now.Round(0) // requests are valid by the wall clock, which may be set back
	if r.recent == nil || now.Sub(r.recentSince) > 2*maxClockSkew {
		r.previous, r.recent, r.recentSince = r.recent, map[[sha256.Size]byte]struct{}{}, now
	}
	_, recent := r.recent[requestHash]
	_, previous := r.previous[requestHash]
	r.recent[requestHash] = struct{}{}
	return !recent && !previous
}
