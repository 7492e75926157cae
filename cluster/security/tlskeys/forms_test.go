package tlskeys

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The files in testdata/forms were written by OpenSSL 3, keytool 17 and NSS's pk12util, with the
// password secret1. Each key has a certificate and an intermediate one, and Kafka 4.4 shows both.
// What cannot be used here is left out with a note, and does not make the store unusable.
func TestUnusualStores(t *testing.T) {
	for _, c := range []struct {
		file         string
		certificates int    // in the chain, or trusted; 0: the store is refused
		message      string // a part of the notes or the error; "": there is none
	}{
		{"key-nss.p12", 2, ""}, {"key-nss-old.p12", 2, ""}, {"key-nss-rc4.p12", 2, ""}, // in BER
		{"key-pbe-md5-des.pem", 2, ""}, {"key-pbe-sha1-rc4-40.p12", 2, ""}, {"key-mac-sha512-256.p12", 2, ""},
		{"key-baduri.pem", 2, ""},                                    // the certificate has a malformed URI
		{"key-brainmid.p12", 2, ""},                                  // the intermediate has a Brainpool key
		{"key-extra.p12", 2, ""},                                     // a certificate beside the chain has one
		{"key-negmid.pem", 2, ""},                                    // the intermediate has a negative serial number
		{"key-notca.pem", 2, ""},                                     // the intermediate lacks basic constraints
		{"key-sha1leaf.pem", 2, ""},                                  // the certificate is signed with SHA-1
		{"key-trusted.pem", 2, ""},                                   // the intermediate is a TRUSTED CERTIFICATE
		{"key-mixed.jks", 2, "1 of its 2 private keys are left out"}, // the other key is for DSA
		{"key-ed448.p12", 0, "TLS needs an RSA"},
		// These have a plain authority, one with a negative serial number, and one with a Brainpool key.
		{"trust-odd.jks", 2, "CN=bp is left out"}, {"trust-odd.p12", 2, "CN=bp is left out"},
		{"trust-bp.pem", 1, "CN=bp is left out"},
		{"trust-rejected.pem", 1, "marks it as rejected"}, {"trust-email.pem", 1, "other purposes"},
		{"trust-nopass-clear.p12", 1, ""}, // read without its password
	} {
		name := filepath.Join("testdata/forms", c.file)
		b := &configBuilder{now: time.Now(), read: func(name string) storeFile { return storeFile{data: readFile(name).data} }}
		got, err := 0, error(nil)
		if strings.HasPrefix(c.file, "key-") {
			b.settings = Settings{"ssl.keystore.location": name, "ssl.keystore.password": "secret1"}
			pairs, storeErr := b.keyStore()
			if err = storeErr; err == nil {
				got = len(pairs[0].Certificate)
			}
		} else {
			b.settings = Settings{"ssl.truststore.location": name}
			if !strings.Contains(c.file, "nopass") {
				b.settings["ssl.truststore.password"] = "secret1"
			}
			trusted, storeErr := b.trustStore()
			got, err = len(trusted), storeErr
		}
		message := strings.Join(b.notes, "\n")
		if err != nil {
			message = err.Error()
		}
		if got != c.certificates || !strings.Contains(message, c.message) || (message == "") != (c.message == "") {
			t.Errorf("%s: got %d certificates and %q, want %d and %q", c.file, got, message, c.certificates, c.message)
		}
	}
}

func TestPEMIsReadWithAnyBlanks(t *testing.T) {
	clean := string(issueNode(t, newAuthority(t), "node-1").PEM())
	for _, lineEnd := range []string{"\n  ", "\n\t", " \n", "\r", "\r\n", "\n\n", " ", ""} {
		s, err := readStore([]byte(" "+strings.ReplaceAll(clean, "\n", lineEnd)), "", "")
		if err != nil || len(s.keys) != 1 || len(s.trusted) != 1 {
			t.Errorf("lines that end with %q: got %+v and the error %v, want a key and a certificate", lineEnd, s, err)
		}
	}
}

// What readBER returns is read again as the same value.
func FuzzBER(f *testing.F) {
	nss, err := os.ReadFile("testdata/forms/key-nss.p12")
	if err != nil {
		f.Fatal(err)
	}
	for _, seed := range []string{string(nss), "\x24\x80\x04\x01a\x04\x82\x00\x01b\x00\x00", "\x30\x84\xff\xff\xff\xff", strings.Repeat("\x30\x80", 100)} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, ber []byte) {
		v, _, err := readBER(ber, 0)
		if err != nil {
			return
		}
		der := marshal(v)
		if again, rest, err := readBER(der, 0); err != nil || len(rest) > 0 || !bytes.Equal(marshal(again), der) {
			t.Errorf("%x became %x, which is read as %x with the error %v; want the same", ber, der, marshal(again), err)
		}
	})
}
