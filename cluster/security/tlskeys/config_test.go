package tlskeys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"io"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

const day = 24 * time.Hour

func newAuthority(t testing.TB) *Authority {
	t.Helper()
	a, err := NewAuthority(day)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func issueNode(t testing.TB, a *Authority, name string) *Certificate {
	t.Helper()
	c, err := a.IssueNode(name, []string{name, "127.0.0.1"}, day)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func writeFile(t testing.TB, name string, data []byte) string {
	t.Helper()
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// connect makes a TLS handshake over the loopback address. It returns the state of the connection
// on the server's side. If the client has an error, connect returns this error. Otherwise it
// returns the error of the server.
func connect(t testing.TB, server, client *tls.Config) (tls.ConnectionState, error) {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	failed := make(chan error, 1)
	go func() {
		c, err := tls.Dial("tcp", l.Addr().String(), client)
		if err == nil {
			_, err = io.Copy(io.Discard, c) // with TLS 1.3 the server's refusal comes after the handshake
			_ = c.Close()
		}
		failed <- err
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s := conn.(*tls.Conn)
	if err := s.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	err = s.Handshake()
	state := s.ConnectionState()
	_ = s.Close()
	if clientErr := <-failed; clientErr != nil {
		err = clientErr
	}
	return state, err
}

// clientConfig returns the configuration of a client that connects to node-1.
func clientConfig(t testing.TB, s Settings) *tls.Config {
	t.Helper()
	c, notes, err := ClientConfig(s)
	if err != nil || len(notes) > 0 {
		t.Fatalf("client configuration: got error %v and notes %q, want none", err, notes)
	}
	c.ServerName = "node-1"
	return c
}

// A server and a client can take their keys from any kind of store. The server gets the principal
// from the client's certificate.
func TestServerAndClientUseAnyStore(t *testing.T) {
	authority, dir := newAuthority(t), t.TempDir()
	node := issueNode(t, authority, "node-1")
	user, err := authority.IssueUser("alice", day)
	if err != nil {
		t.Fatal(err)
	}
	stores := func(c *Certificate, name string) []Settings {
		p12, err := c.PKCS12("secret")
		if err != nil {
			t.Fatal(err)
		}
		pemFile, p12File := writeFile(t, filepath.Join(dir, name+".pem"), c.PEM()), writeFile(t, filepath.Join(dir, name+".p12"), p12)
		trust := writeFile(t, filepath.Join(dir, "ca.pem"), authority.CertificatePEM())
		return []Settings{
			{"ssl.keystore.type": "PEM", "ssl.keystore.location": pemFile, "ssl.truststore.type": "PEM", "ssl.truststore.location": trust},
			{"ssl.keystore.key": string(keyPEM(c.pkcs8)), "ssl.keystore.certificate.chain": string(certificatePEM(c.leaf)), "ssl.truststore.certificates": strings.ReplaceAll(string(authority.CertificatePEM()), "\n", " ")},
			{"ssl.keystore.type": "PKCS12", "ssl.keystore.location": p12File, "ssl.keystore.password": "secret", "ssl.truststore.location": p12File, "ssl.truststore.password": "secret"},
		}
	}
	for _, server := range stores(node, "node") {
		server["ssl.client.auth"] = "required"
		server["ssl.principal.mapping.rules"] = "RULE:^CN=(.*)$/$1/U"
		s, err := NewListenerKeys(server, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if !s.Config().DynamicRecordSizingDisabled {
			t.Error("DynamicRecordSizingDisabled is false, want true")
		}
		for _, client := range stores(user, "user") {
			state, err := connect(t, s.Config(), clientConfig(t, client))
			if err != nil {
				t.Fatalf("a client with %v could not connect to a server with %v: %v", slices.Sorted(maps.Keys(client)), slices.Sorted(maps.Keys(server)), err)
			}
			if name, err := s.Principal(state.PeerCertificates[0]); name != "ALICE" {
				t.Errorf("got principal %q and error %v, want ALICE", name, err)
			}
		}
		without := clientConfig(t, Settings{"ssl.truststore.certificates": string(authority.CertificatePEM())})
		if _, err := connect(t, s.Config(), without); err == nil {
			t.Error("a client without a certificate was served; want it refused, since ssl.client.auth is required")
		}
	}
}

// Editors and shells of Windows write a byte-order mark before a text, end lines with CR LF, and
// may use UTF-16. Other programs write text around the blocks. All these files can be read.
func TestPEMFilesOfOtherPrograms(t *testing.T) {
	a := newAuthority(t)
	inUTF16 := func(order binary.AppendByteOrder) func(string) []byte {
		return func(text string) (out []byte) {
			for _, unit := range utf16.Encode([]rune(byteOrderMark + text)) {
				out = order.AppendUint16(out, unit)
			}
			return out
		}
	}
	for name, write := range map[string]func(string) []byte{
		"UTF-8 with a mark":    func(text string) []byte { return []byte(byteOrderMark + text) },
		"UTF-16":               inUTF16(binary.LittleEndian),
		"UTF-16, big-endian":   inUTF16(binary.BigEndian),
		"CR LF":                func(text string) []byte { return []byte(strings.ReplaceAll(text, "\n", "\r\n")) },
		"a mark and CR LF":     func(text string) []byte { return []byte(byteOrderMark + strings.ReplaceAll(text, "\n", "\r\n")) },
		"a mark in the middle": func(text string) []byte { return []byte(strings.ReplaceAll(text, pemBegin, byteOrderMark+pemBegin)) },
		"text before a block": func(text string) []byte {
			return []byte(strings.ReplaceAll(text, pemBegin, "subject=CN=\u00e4\n"+pemBegin))
		},
	} {
		keys := writeFile(t, filepath.Join(t.TempDir(), "node.pem"), write(string(issueNode(t, a, "node-1").PEM())))
		trusted := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), write(string(a.CertificatePEM())))
		server, err := NewListenerKeys(Settings{"ssl.keystore.location": keys}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Errorf("%s: could not read the key store: %v", name, err)
			continue
		}
		if _, err := connect(t, server.Config(), clientConfig(t, Settings{"ssl.truststore.location": trusted})); err != nil {
			t.Errorf("%s: could not connect: %v", name, err)
		}
	}
}

// Clients check a server's host name, unless ssl.endpoint.identification.algorithm is set and
// empty. They always verify the certificate chain.
func TestClientsVerifyServers(t *testing.T) {
	authority := newAuthority(t)
	node := issueNode(t, authority, "other")
	server, err := NewListenerKeys(Settings{"ssl.keystore.key": string(keyPEM(node.pkcs8)), "ssl.keystore.certificate.chain": string(certificatePEM(node.leaf))}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	right, wrong := string(authority.CertificatePEM()), string(newAuthority(t).CertificatePEM())
	for _, c := range []struct {
		settings Settings
		want     string // a part of the error; "": there is none
	}{
		{Settings{"ssl.truststore.certificates": right}, "not node-1"},
		{Settings{"ssl.truststore.certificates": right, "ssl.endpoint.identification.algorithm": "HTTPS"}, "not node-1"},
		{Settings{"ssl.truststore.certificates": right, "ssl.endpoint.identification.algorithm": ""}, ""},
		{Settings{"ssl.truststore.certificates": wrong, "ssl.endpoint.identification.algorithm": ""}, "unknown authority"},
	} {
		_, err := connect(t, server.Config(), clientConfig(t, c.settings))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("got error %v, want %q", err, c.want)
		}
	}
}

// Many clusters have no authority. Their clients trust the certificates that keytool made for the
// brokers.
func TestASelfSignedCertificateIsTrusted(t *testing.T) {
	const store = "testdata/stores/java8.p12"
	server, err := NewListenerKeys(Settings{"ssl.keystore.location": store, "ssl.keystore.password": "secret1"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	client := clientConfig(t, Settings{"ssl.truststore.location": store, "ssl.truststore.password": "secret1", "ssl.endpoint.identification.algorithm": ""})
	if _, err := connect(t, server.Config(), client); err != nil {
		t.Errorf("could not connect with the server's certificate in the trust store: %v", err)
	}
}

// A setting with the prefix of a listener replaces the general setting for this listener. Without a
// prefix, ssl.client.auth has no effect on listeners with the protocol SASL_SSL.
func TestListenersHaveSettingsOfTheirOwn(t *testing.T) {
	all := map[string]string{
		"ssl.keystore.location": "a", "ssl.client.auth": "required", "log.dirs": "d",
		"listener.name.clients.ssl.keystore.location": "b", "listener.name.clients.sasl.mechanism": "m",
		"listener.name.clients2.ssl.client.auth": "requested",
	}
	for _, c := range []struct {
		listener, protocol string
		want               Settings
	}{
		{"CLIENTS", "SSL", Settings{"ssl.keystore.location": "b", "ssl.client.auth": "required"}},
		{"CLIENTS", "SASL_SSL", Settings{"ssl.keystore.location": "b"}},
		{"clients2", "SASL_SSL", Settings{"ssl.keystore.location": "a", "ssl.client.auth": "requested"}},
		{"OTHER", "SSL", Settings{"ssl.keystore.location": "a", "ssl.client.auth": "required"}},
	} {
		if got := ForListener(all, c.listener, c.protocol); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s with %s has %v, want %v", c.listener, c.protocol, got, c.want)
		}
	}
}

func TestVersionsAndCipherSuites(t *testing.T) {
	const v12, v13 = tls.VersionTLS12, tls.VersionTLS13
	for _, c := range []struct {
		versions, suites string // the settings
		wantMin, wantMax uint16 // versions
		wantSuites       []uint16
		wantNotes        int    // how many
		wantErr          string // a part of the error; "": there is none
	}{
		{"", "", v12, v13, nil, 0, ""},
		{"TLSv1.3", "", v13, v13, nil, 0, ""},
		{"TLSv1.1, TLSv1.2", "", v12, v12, nil, 1, ""},
		{"TLSv1.1", "", 0, 0, nil, 0, "ssl.enabled.protocols"},
		{"TLSv2", "", 0, 0, nil, 0, "TLSv2"},
		{"", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,ECDHE-ECDSA-AES256-GCM-SHA384", v12, v12, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}, 0, ""},
		{"", "TLS_AES_256_GCM_SHA384", v13, v13, nil, 0, ""},
		{"", "TLS_AES_256_GCM_SHA384,ECDHE-RSA-CHACHA20-POLY1305", v12, v13, []uint16{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256}, 0, ""},
		{"", "TLS_DHE_RSA_WITH_AES_128_CBC_SHA,TLS_AES_128_GCM_SHA256,AES128-SHA", v13, v13, nil, 2, ""},
		{"TLSv1.3", "ECDHE-RSA-AES128-SHA", 0, 0, nil, 0, "ssl.cipher.suites"},
		{"TLSv1.2", "TLS_AES_128_GCM_SHA256", 0, 0, nil, 0, "ssl.cipher.suites"},
		{"", "TLS_RSA_WITH_NULL_MD5", 0, 0, nil, 0, "ssl.cipher.suites"},
		{"", "fast", 0, 0, nil, 0, "fast"},
	} {
		config, notes, err := ClientConfig(Settings{"ssl.enabled.protocols": c.versions, "ssl.cipher.suites": c.suites})
		if c.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%q, %q: got error %v, want %q", c.versions, c.suites, err, c.wantErr)
			}
			continue
		}
		if err != nil {
			t.Errorf("%q, %q: got error %v, want none", c.versions, c.suites, err)
			continue
		}
		if config.MinVersion != c.wantMin || config.MaxVersion != c.wantMax || !slices.Equal(config.CipherSuites, c.wantSuites) || len(notes) != c.wantNotes {
			t.Errorf("%q, %q: got versions %x to %x, suites %x and notes %q; want versions %x to %x, suites %x and %d notes",
				c.versions, c.suites, config.MinVersion, config.MaxVersion, config.CipherSuites, notes, c.wantMin, c.wantMax, c.wantSuites, c.wantNotes)
		}
	}
}

// The openssl command lists the cipher suites with their names in Java and in OpenSSL. findSuite
// must find the same suite by both names.
func TestCipherSuitesHaveOpenSSLNames(t *testing.T) {
	out, err := exec.Command("openssl", "ciphers", "-stdname", "ALL").Output()
	if err != nil {
		t.Skip("no openssl on this machine: ", err)
	}
	found := 0
	for _, line := range strings.Split(string(out), "\n") {
		f := strings.Fields(line) // TLS_... - ECDHE-...
		if len(f) < 3 {
			continue
		}
		if suite := findSuite(f[0]); suite != nil {
			if found++; findSuite(f[2]) == nil || findSuite(f[2]).ID != suite.ID {
				t.Errorf("%s is not found by its name in OpenSSL, %s", f[0], f[2])
			}
		}
	}
	if found < 10 {
		t.Errorf("%d suites were compared, want at least 10", found)
	}
}

// expiredPEM returns a key and a certificate that expired an hour ago, in PEM.
func expiredPEM(t *testing.T) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "old"}, NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(-time.Hour), DNSNames: []string{"old"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return append(keyPEM(pkcs8), certificatePEM(leaf)...)
}

// Each error names the setting, the file and what to do, and has no password in it.
func TestErrorsNameTheSettingAndTheNextStep(t *testing.T) {
	dir := t.TempDir()
	file := func(name string, data []byte) string { return writeFile(t, filepath.Join(dir, name), data) }
	authority := newAuthority(t)
	node, other := issueNode(t, authority, "node-1"), issueNode(t, authority, "other")
	good := file("good.pem", node.PEM())
	ca := file("ca.pem", authority.CertificatePEM())
	mixed := file("mixed.pem", append(keyPEM(node.pkcs8), certificatePEM(other.leaf)...))
	half := file("half.pem", node.PEM()[:len(node.PEM())-40])
	samples := "testdata/stores/"
	for _, c := range []struct {
		settings string // NAME=VALUE, with | between them
		want     string // a part of the error; "": there is none
	}{
		{"", "ssl.keystore.location is missing"},
		{"ssl.keystore.location=/nothing/such", "ssl.keystore.location: open /nothing/such: no such file"},
		{"ssl.keystore.location=" + dir, dir + " is a directory, so it must have the files tls.key and tls.crt"},
		{"ssl.keystore.location=" + ca, ca + " has no private key"},
		{"ssl.keystore.location=" + mixed, mixed + ": its private key does not belong to its certificate (CN=other)"},
		{"ssl.keystore.location=" + half, half + ": 1 of its 2 PEM blocks are corrupt"},
		{"ssl.keystore.location=" + file("old.pem", expiredPEM(t)), "old.pem has expired on "},
		{"ssl.keystore.location=" + file("text", []byte("hello")), "text: it is no PEM, PKCS12 or JKS store"},
		{"ssl.keystore.location=" + file("large", make([]byte, maxStoreBytes+1)), "too many for a store of keys"},
		{"ssl.keystore.location=" + file("ca.der", authority.certificate.Certificate[0]), "openssl x509 -inform der"},
		{"ssl.keystore.location=" + samples + "java.p12", "java.p12: the store has a password; set ssl.keystore.password"},
		{"ssl.keystore.location=" + samples + "java.jks|ssl.keystore.password=hunter2", "java.jks: ssl.keystore.password does not open the store"},
		{"ssl.keystore.location=" + samples + "openssl.p12|ssl.keystore.password=hunter2", "openssl.p12: ssl.keystore.password does not open the store"},
		{"ssl.keystore.location=" + samples + "java-keypass.jks|ssl.keystore.password=secret1", "java-keypass.jks: the private key has a password of its own; set ssl.key.password"},
		{"ssl.keystore.location=" + samples + "openssl.pem", "openssl.pem: the private key has a password of its own; set ssl.key.password"},
		{"ssl.keystore.location=" + samples + "openssl.pem|ssl.key.password=hunter2", "openssl.pem: ssl.key.password does not open the private key"},
		{"ssl.keystore.certificate.chain=x", "ssl.keystore.key is missing"},
		{"ssl.keystore.key=x", "ssl.keystore.certificate.chain is missing"},
		{"ssl.keystore.key=x|ssl.keystore.certificate.chain=x|ssl.keystore.location=x", "remove one"},
		{"ssl.keystore.key=hunter2|ssl.keystore.certificate.chain=x", "ssl.keystore.certificate.chain holds no PEM certificate"},
		{"ssl.truststore.location=" + good + "|ssl.truststore.certificates=x", "remove one"},
		{"ssl.truststore.location=/nothing/such", "ssl.truststore.location: open /nothing/such"},
		{"ssl.truststore.location=" + samples + "java-trust.p12|ssl.truststore.password=hunter2", "ssl.truststore.password does not open"},
		{"ssl.truststore.certificates=x", "ssl.truststore.certificates holds no PEM certificate"},
		{"ssl.keystore.location=" + good + "|ssl.client.auth=required", "needs ssl.truststore.location"},
		{"ssl.keystore.location=" + good + "|ssl.client.auth=maybe", "ssl.client.auth=maybe: want none, requested or required"},
		{"ssl.keystore.location=" + good + "|ssl.principal.mapping.rules=x", "ssl.principal.mapping.rules"},
		{"ssl.keystore.location=" + good, ""},
	} {
		settings := Settings{}
		for _, pair := range strings.Split(c.settings, "|") {
			name, value, _ := strings.Cut(pair, "=")
			settings[name] = value
		}
		_, err := NewListenerKeys(settings, slog.New(slog.DiscardHandler))
		if c.want == "" && err == nil {
			continue
		}
		if err == nil || c.want == "" || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "secret1") {
			t.Errorf("%s: got error %v, want %q and no password", c.settings, err, c.want)
		}
	}
}

// A note is a warning for the user. There is one if a configuration can be used but needs
// attention.
func TestNotes(t *testing.T) {
	dir := t.TempDir()
	old := writeFile(t, filepath.Join(dir, "old.pem"), expiredPEM(t))
	open := writeFile(t, filepath.Join(dir, "open.pem"), issueNode(t, newAuthority(t), "node-1").PEM())
	if err := os.Chmod(open, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		settings Settings
		want     string // a part of the note
	}{
		{Settings{"ssl.truststore.location": old}, "the certificate CN=old has expired on"},
		{Settings{"ssl.keystore.location": old}, "brokers will refuse it"},
		{Settings{"ssl.keystore.location": open}, "chmod o-r"},
		{Settings{"ssl.truststore.location": "testdata/stores/java-trust.p12", "ssl.truststore.password": "secret1", "ssl.truststore.type": "JKS"}, "is of type PKCS12, not JKS"},
	} {
		_, notes, err := ClientConfig(c.settings)
		if err != nil || len(notes) != 1 || !strings.Contains(notes[0], c.want) {
			t.Errorf("%v: got notes %q and error %v, want one note with %q", c.settings, notes, err, c.want)
		}
	}
}

func FuzzStore(f *testing.F) {
	for _, sample := range samples {
		data, err := os.ReadFile(filepath.Join("testdata/stores", sample.file))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data, "secret1")
	}
	maxIterations = 50_000 // so that no input takes long
	f.Fuzz(func(t *testing.T, data []byte, password string) {
		s, err := readStore(data, password, "secret2")
		if err != nil {
			return
		}
		for _, k := range s.keys {
			if pair, err := k.pair(); err == nil && !bytes.Equal(pair.Certificate[0], pair.Leaf.Raw) {
				t.Error("want the key's own certificate first in the chain")
			}
		}
		s.trustedCertificates()
	})
}
