package clientlogin

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	kerberosProperties = "security.protocol=SASL_PLAINTEXT|sasl.mechanism=GSSAPI|sasl.kerberos.service.name=kafka|sasl.jaas.config=a.Krb5LoginModule required "
	kerberosConfig     = "includedir /etc/krb5.conf.d/\n[libdefaults]\n default_realm = TEST\n default_keytab_name = FILE:/etc/keys\n[realms]\n TEST = {\n  kdc = 127.0.0.1:1 # and/or\n }\n"
)

func newKeytab(t *testing.T, principals ...string) *keytab.Keytab {
	keys := keytab.New()
	for _, principal := range principals {
		if err := keys.AddEntry(principal, "TEST", "password", time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96); err != nil {
			t.Fatal(err)
		}
	}
	return keys
}

func TestAPortableKeytabHasOnlyThePrincipalsKeys(t *testing.T) {
	keys := newKeytab(t, "bob", "ann/host", "eve", "ann")
	config, file := writeFile(t, kerberosConfig), writeFile(t, string(must(keys.Marshal())))
	t.Setenv("KRB5_CONFIG", config)
	if _, _, err := Portable(parseProperties(kerberosProperties + `keyTab="` + file + `" principal=tom;`)); err == nil || !strings.Contains(err.Error(), "no key of tom@TEST") {
		t.Errorf("got the error %v, want one that says that tom has no key", err)
	}
	portable, _ := send(t, parseProperties(kerberosProperties+`useKeyTab=true keyTab="`+file+`" principal="ann/host";`), config, file)
	client := must(kerberosClient(portable, must(jaasOptions(portable)), true))
	if got := client.Credentials.Keytab().Entries; len(got) != 1 || !bytes.Equal(got[0].Key.KeyValue, keys.Entries[1].Key.KeyValue) || !HasSecret(portable) {
		t.Errorf("got the keys %v, want that of ann/host, as a secret", got)
	}
	if _, servers, err := client.Config.GetKDCs(client.Credentials.Realm(), true); servers[1] != "127.0.0.1:1" || strings.Contains(portable[kerberosConfigProperty], "/etc") {
		t.Errorf("got the servers %v and the error %v from\n%s\nwant the realm's server, and no path", servers, err, portable[kerberosConfigProperty])
	}
}

func TestAPortableTicketIsThatOfTheCache(t *testing.T) {
	now := time.Now().UTC().Truncate(time.Second)
	end := now.Add(time.Hour)
	ticket, key, err := messages.NewTicket(types.NewPrincipalName(1, "ann"), "TEST", ticketService("TEST"), "TEST", types.NewKrbFlags(),
		newKeytab(t, "krbtgt/TEST"), etypeID.AES256_CTS_HMAC_SHA1_96, 1, now.Add(-time.Minute), now, end, end)
	if err != nil {
		t.Fatal(err)
	}
	cache := []byte{5, 4, 0, 0} // MIT's format 4, without a header
	for _, field := range []any{
		1, 1, "TEST", "ann", // the default principal
		1, 1, "TEST", "ann", 2, 2, "TEST", "krbtgt", "TEST", // the ticket's client and server
		[]byte{0, byte(key.KeyType)}, string(key.KeyValue), int(now.Unix()) - 60, int(now.Unix()), int(end.Unix()), int(end.Unix()),
		[]byte{0}, 0, 0, 0, string(must(ticket.Marshal())), "",
	} {
		switch field := field.(type) {
		case int:
			cache = binary.BigEndian.AppendUint32(cache, uint32(field))
		case string:
			cache = append(binary.BigEndian.AppendUint32(cache, uint32(len(field))), field...)
		case []byte:
			cache = append(cache, field...)
		}
	}
	config, file := writeFile(t, kerberosConfig), writeFile(t, string(cache))
	t.Setenv("KRB5_CONFIG", config)
	t.Setenv("KRB5CCNAME", "FILE:"+file)
	portable, notes := send(t, parseProperties(kerberosProperties+"useTicketCache=true;"), config, file)
	client := must(kerberosClient(portable, nil, true))
	got, gotKey, ok := client.GetCachedTicket("krbtgt/TEST")
	if !ok || !bytes.Equal(got.EncPart.Cipher, ticket.EncPart.Cipher) || !bytes.Equal(gotKey.KeyValue, key.KeyValue) || client.Credentials.UserName() != "ann" {
		t.Errorf("got the ticket %v for %s, want that of the cache for ann", got, client.Credentials.UserName())
	}
	if !HasSecret(portable) || !strings.Contains(notes, formatExpiry(end)) {
		t.Errorf("got HasSecret %t and the notes %q, want a secret and the expiry", HasSecret(portable), notes)
	}
}
