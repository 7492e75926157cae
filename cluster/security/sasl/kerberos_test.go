package sasl

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/tests/support/wallclock"
)

// ticketClient is a Kerberos client that needs no KDC: it makes its own tickets with the broker's
// key. A field that is zero takes the default in brackets. A client with all defaults is accepted.
type ticketClient struct {
	name            string        // [alice]
	realm           string        // in the ticket [EXAMPLE.COM]
	claimRealm      string        // in the authenticator, which the client writes itself [realm]
	service         string        // the principal that the ticket is for [kafka/broker.example.com]
	encryption      int32         // the type of encryption [AES 256]
	flags           uint32        // of GSSAPI
	hasExpired      bool          // the ticket has expired
	age             time.Duration // how long ago the request was made
	authorizationID string        // the authorization id
	layer           byte          // the security layer that the client chooses [1, which means none]
	wrongKey        bool          // the last message is signed with another key
	usesSubkey      bool          // the client chooses a key of its own for the exchange
	subkeySize      int           // in bytes [32]
	rotation        int           // by how many bytes the last token is rotated
	address         string        // the client's address in the ticket [none]

	keys     *keytab.Keytab // the broker's
	requests [][]byte       // the first message of each exchange
}

// request makes the first message. It returns the message, the ticket's key and the authenticator.
func (c *ticketClient) request() ([]byte, types.EncryptionKey, types.Authenticator) {
	name := types.NewPrincipalName(1, orDefault(c.name, "alice"))
	realm, now := orDefault(c.realm, "EXAMPLE.COM"), time.Now().UTC()
	end := now.Add(time.Hour)
	if c.hasExpired {
		end = now.Add(-time.Hour)
	}
	kind := c.encryption
	if kind == 0 {
		kind = etypeID.AES256_CTS_HMAC_SHA1_96
	}
	ticket, key, err := messages.NewTicket(name, realm, types.NewPrincipalName(2, orDefault(c.service, "kafka/broker.example.com")), "EXAMPLE.COM",
		types.NewKrbFlags(), c.keys, kind, 1, now.Add(-2*time.Hour), now.Add(-2*time.Hour), end, end)
	if err != nil {
		panic(err)
	}
	if c.address != "" {
		if err := ticket.DecryptEncPart(c.keys, nil); err != nil {
			panic(err)
		}
		part := ticket.DecryptedEncPart
		part.CAddr = types.HostAddressesFromNetIPs([]net.IP{net.ParseIP(c.address)})
		serviceKey, _, _ := c.keys.GetEncryptionKey(ticket.SName, ticket.Realm, 1, kind)
		plain := asn1tools.AddASNAppTag(must(asn1.Marshal(part)), asnAppTag.EncTicketPart)
		ticket.EncPart, ticket.DecryptedEncPart = must(crypto.GetEncryptedData(plain, serviceKey, keyusage.KDC_REP_TICKET, 1)), messages.EncTicketPart{}
	}
	a := must(types.NewAuthenticator(orDefault(c.claimRealm, realm), name))
	a.CTime = a.CTime.Add(-c.age)
	a.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}
	binary.LittleEndian.PutUint32(a.Cksum.Checksum, 16) // the length of the channel bindings
	binary.LittleEndian.PutUint32(a.Cksum.Checksum[20:], c.flags)
	if c.subkeySize == 0 {
		c.subkeySize = 32
	}
	if c.usesSubkey {
		if err := a.GenerateSeqNumberAndSubKey(kind, c.subkeySize); err != nil {
			panic(err)
		}
	}
	request := must(messages.NewAPReq(ticket, key, a))
	return kerberosToken(tokenRequest, must(request.Marshal())), key, a
}

// authenticate runs an exchange with the client, and returns the result.
func (c *ticketClient) authenticate(t *testing.T, x Exchange) (Identity, error) {
	t.Helper()
	message, key, authenticator := c.request()
	c.requests = append(c.requests, message)
	answer, done, err := x.Next(message)
	if err == nil && c.flags&gssapi.ContextFlagMutual != 0 {
		var mechanism asn1.ObjectIdentifier
		rest := must(asn1.UnmarshalWithParams(answer, &mechanism, "application,explicit,tag:0"))
		var reply messages.APRep
		if err := reply.Unmarshal(bytes.TrimPrefix(rest, tokenReply)); err != nil {
			t.Fatalf("the broker's proof cannot be decoded: %v", err)
		}
		plain := must(crypto.DecryptEncPart(reply.EncPart, key, keyusage.AP_REP_ENCPART))
		var part messages.EncAPRepPart
		if err := part.Unmarshal(plain); err != nil || part.Cusec != authenticator.Cusec || part.CTime.Unix() != authenticator.CTime.Unix() {
			t.Fatalf("the broker's proof has %+v, error %v; want the time %v", part, err, authenticator.CTime)
		}
		answer, done, err = x.Next(nil)
	}
	if err != nil || done {
		return x.Identity(), err
	}
	if c.usesSubkey {
		key = authenticator.SubKey
	}
	var offer gssapi.WrapToken
	if err := offer.Unmarshal(answer, true); err != nil {
		t.Fatal(err)
	}
	if ok, err := offer.Verify(key, keyusage.GSSAPI_ACCEPTOR_SEAL); !ok || err != nil || string(offer.Payload) != "\x01\x00\x00\x00" {
		t.Fatalf("the broker offers the security layers %q, error %v; want only 1, which means none", offer.Payload, err)
	}
	if c.wrongKey {
		key = types.EncryptionKey{KeyType: key.KeyType, KeyValue: make([]byte, len(key.KeyValue))}
	}
	choice := must(gssapi.NewInitiatorWrapToken(append([]byte{max(c.layer, 1), 0, 0, 0}, c.authorizationID...), key))
	choice.RRC = uint16(c.rotation)
	last := must(choice.Marshal())
	for range c.rotation {
		last = slices.Concat(last[:gssapi.HdrLen], last[len(last)-1:], last[gssapi.HdrLen:len(last)-1])
	}
	_, done, err = x.Next(last)
	if done != (err == nil) {
		t.Fatalf("after the last message: got done %v and error %v, want one of the two", done, err)
	}
	return x.Identity(), err
}

// newTestKerberos returns the mechanism with the given rules for names, and the content of its
// keytab.
func newTestKerberos(t testing.TB, rules string) (Mechanism, *keytab.Keytab) {
	t.Helper()
	keys := keytab.New()
	for _, service := range []string{"kafka/broker.example.com", "http/broker.example.com"} {
		for _, kind := range []int32{etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.RC4_HMAC} {
			if err := keys.AddEntry(service, "EXAMPLE.COM", "the password of "+service, time.Now(), 1, kind); err != nil {
				t.Fatal(err)
			}
		}
	}
	name := t.TempDir() + "/keytab"
	if err := os.WriteFile(name, must(keys.Marshal()), 0o600); err != nil {
		t.Fatal(err)
	}
	settings := map[string]string{
		"sasl.jaas.config":                       fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="%s" principal="kafka/broker.example.com@EXAMPLE.COM";`, name),
		"sasl.kerberos.service.name":             "kafka",
		"sasl.kerberos.principal.to.local.rules": rules,
	}
	m, err := New(GSSAPI, func(name string) string { return settings[name] }, Sources{})
	if err != nil {
		t.Fatal(err)
	}
	return m, keys
}

// The client of this test sends the same messages as clients of Java and of MIT Kerberos. Those
// clients were tried by hand with the KDC of MIT.
func TestTicketsOfKerberos(t *testing.T) {
	m, keys := newTestKerberos(t, "RULE:[1:$1@$0](.*@OTHER.COM)s/@.*/-other/,DEFAULT")
	for name, c := range map[string]struct {
		client ticketClient
		want   string // the user, or an exclamation mark and a part of the error
	}{
		"right":                       {ticketClient{}, "alice"},
		"mutual":                      {ticketClient{flags: gssapi.ContextFlagMutual}, "alice"},
		"mutual, with a subkey":       {ticketClient{flags: gssapi.ContextFlagMutual, usesSubkey: true}, "alice"},
		"rotated, as by Heimdal":      {ticketClient{rotation: 12}, "alice"},
		"rotated beyond its length":   {ticketClient{rotation: 28}, "alice"},
		"rotated, with another key":   {ticketClient{rotation: 12, wrongKey: true}, "!not signed"},
		"a ticket with an address":    {ticketClient{address: "192.0.2.1"}, "alice"},
		"subkey":                      {ticketClient{usesSubkey: true}, "alice"},
		"authorization id":            {ticketClient{authorizationID: "alice@EXAMPLE.COM"}, "alice"},
		"another authorization id":    {ticketClient{authorizationID: "bob@EXAMPLE.COM"}, "!another user"},
		"another realm":               {ticketClient{realm: "OTHER.COM"}, "alice-other"},
		"a realm without a rule":      {ticketClient{realm: "THIRD.COM"}, "!no rule"},
		"a claim of another realm":    {ticketClient{realm: "OTHER.COM", claimRealm: "EXAMPLE.COM"}, "alice-other"},
		"a ticket of another service": {ticketClient{service: "http/broker.example.com"}, "!refused"},
		"an expired ticket":           {ticketClient{hasExpired: true}, "!refused"},
		"an old request":              {ticketClient{age: 6 * time.Minute}, "!refused"},
		"a name with a realm in it":   {ticketClient{name: "alice@EXAMPLE.COM", realm: "OTHER.COM"}, "!plain components"},
		"a short subkey":              {ticketClient{usesSubkey: true, subkeySize: 3, flags: gssapi.ContextFlagMutual}, "!wrong size"},
		"an old encryption":           {ticketClient{encryption: etypeID.RC4_HMAC}, "!encryption type 23"},
		"a security layer":            {ticketClient{layer: 2}, "!security layer"},
		"signed with another key":     {ticketClient{wrongKey: true}, "!not signed"},
	} {
		c.client.keys = keys
		got, err := c.client.authenticate(t, m.Start(context.Background()))
		if fault, refused := strings.CutPrefix(c.want, "!"); refused {
			if err == nil || !strings.Contains(err.Error(), fault) || got != (Identity{}) {
				t.Errorf("%s: got %+v and error %v, want %q", name, got, err, fault)
			}
			continue
		}
		if want := (Identity{Principal: auth.User(c.want), Mechanism: GSSAPI}); err != nil || got != want {
			t.Errorf("%s: got %+v and error %v, want %+v", name, got, err, want)
		}
		if _, _, err := m.Start(context.Background()).Next(c.client.requests[0]); err == nil || !strings.Contains(err.Error(), "used before") {
			t.Errorf("%s: the same request sent again: got error %v, want one with \"used before\"", name, err)
		}
	}
}

// If the keytab is replaced, the keys in the new file are used. If the new file cannot be used,
// this is reported once, and the former keys stay in use.
func TestAChangedKeytabIsRead(t *testing.T) {
	m, old := newTestKerberos(t, "")
	file := m.(*kerberos).keytab
	var warnings []string
	file.warn = func(err error) { warnings = append(warnings, err.Error()) }
	keysOf := func(service string) *keytab.Keytab {
		keys := keytab.New()
		if err := keys.AddEntry(service, "EXAMPLE.COM", "another password", time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96); err != nil {
			t.Fatal(err)
		}
		return keys
	}
	next := keysOf("kafka/broker.example.com")
	whole := must(next.Marshal())
	for _, c := range []struct {
		what    string
		content []byte
		keys    *keytab.Keytab // of the client that is accepted
		warning string         // a part of the new warning; "": there is none
	}{
		{"half of a file", whole[:len(whole)/2], old, "corrupt"},
		{"the same half", whole[:len(whole)/2], old, ""},
		{"the keys of another service", must(keysOf("http/broker.example.com").Marshal()), old, "no key of kafka/broker.example.com@EXAMPLE.COM"},
		{"new keys", whole, next, ""},
	} {
		if err := os.WriteFile(file.name, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		warnings, file.readAt = nil, time.Time{}
		client := ticketClient{keys: c.keys}
		if _, err := client.authenticate(t, m.Start(context.Background())); err != nil {
			t.Errorf("%s: client refused: %v", c.what, err)
		}
		all := strings.Join(warnings, "\n")
		const content = "EXAMPLE.COM\x00" // a part of each keytab, which no warning may have in it
		if (all == "") != (c.warning == "") || !strings.Contains(all, c.warning) || strings.Contains(all, content) {
			t.Errorf("%s: got warnings %q, want %q", c.what, all, c.warning)
		}
	}
}

// A request is accepted once. If it is sent again, it is refused for as long as it would otherwise
// be valid. Later it is forgotten.
func TestUsedRequestsAreRememberedLongEnough(t *testing.T) {
	var r replays
	now := time.Now()
	for i := range 100 {
		request := [32]byte{byte(i)}
		if !r.add(request, now) {
			t.Fatalf("request %d was refused the first time, want it accepted", i)
		}
		if r.add(request, now.Add(2*maxClockSkew)) {
			t.Fatalf("request %d was accepted twice, want it refused the second time", i)
		}
		now = now.Add(time.Minute)
	}
	if n := len(r.recent) + len(r.previous); n > 50 {
		t.Errorf("%d of 100 requests are remembered after 100 minutes, want at most 50", n)
	}
}

// A clock that is set back keeps a request valid for longer. It is remembered for that time too.
func TestUsedRequestsAreRememberedByTheWallClock(t *testing.T) {
	var r replays
	now := time.Now()
	r.add([32]byte{1}, now)
	for i := range 3 {
		now = wallclock.Step(now.Add(time.Hour), -time.Hour)
		r.add([32]byte{2, byte(i)}, now)
	}
	if r.add([32]byte{1}, now) {
		t.Error("a request was accepted twice at the same time of day, want it refused")
	}
}

func FuzzKerberos(f *testing.F) {
	m, keys := newTestKerberos(f, "")
	for _, flags := range []uint32{0, gssapi.ContextFlagMutual} {
		c := ticketClient{keys: keys, flags: flags}
		message, key, _ := c.request()
		f.Add(message, must(must(gssapi.NewInitiatorWrapToken([]byte{1, 0, 0, 0}, key)).Marshal()))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) { checkExchange(t, m, first, second) })
}
