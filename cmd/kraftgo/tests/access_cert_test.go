package tests

import (
	"crypto/tls"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// properties parses the properties that a command has printed.
func properties(t *testing.T, text string) map[string]string {
	t.Helper()
	out, err := config.ParseProperties([]byte(text))
	if err != nil {
		t.Fatalf("could not parse the printed properties: %v\n%s", err, text)
	}
	return out
}

// 'cert ca', 'cert node' and 'cert user' print settings with which a server and a client trust each
// other. This holds for PEM files and for PKCS12 stores.
func TestCertificatesMakeAConnection(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := filepath.Join(t.TempDir(), `keys \of`+" M\u00fcller")
	authority := properties(t, sh.Must(t, "", "cert", "ca", "--out", dir))
	if len(authority) != 2 || authority["ssl.truststore.location"] != filepath.Join(dir, "ca.pem") {
		t.Errorf("'cert ca' printed %v, want two settings with the file ca.pem", authority)
	}
	for i, more := range [][]string{nil, {"--pkcs12"}} {
		node := properties(t, sh.Must(t, "", append([]string{"cert", "node", []string{"localhost", "kafka"}[i], "--ca", dir, "--host", "127.0.0.1"}, more...)...))
		user := properties(t, sh.Must(t, "", append([]string{"cert", "user", []string{"alice", "bob"}[i], "--ca", dir}, more...)...))
		node["ssl.client.auth"] = "required"
		server, err := tlskeys.NewListenerKeys(node, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := props.ClientOptions(user, io.Discard); err != nil || user["security.protocol"] != "SSL" {
			t.Errorf("'cert user' printed %v, error %v; want properties that clients accept, with SSL", user, err)
		}
		client, notes, err := tlskeys.ClientConfig(user)
		if err != nil || len(notes) > 0 {
			t.Fatalf("client configuration: got error %v and notes %q, want none", err, notes)
		}
		if got, want := connectedPrincipal(t, server, client), []string{"CN=alice", "CN=bob"}[i]; got != want {
			t.Errorf("the client's principal is %s, want %s", got, want)
		}
	}
	entries, err := os.ReadDir(dir)
	// ca.key, ca.pem, a .pem file for each of four certificates, and a .p12 file for two of them
	if err != nil || len(entries) != 8 {
		t.Fatalf("got %d files and error %v, want 8 files", len(entries), err)
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != 0o600 && e.Name() != "ca.pem" {
			t.Errorf("%s has mode %o, want 600", e.Name(), info.Mode().Perm())
		}
	}
}

// connectedPrincipal connects the client to the server on 127.0.0.1. It returns the principal that
// the server derives from the client's certificate.
func connectedPrincipal(t *testing.T, server *tlskeys.ListenerKeys, client *tls.Config) string {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", server.Config())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	failed := make(chan error, 1)
	go func() {
		c, err := tls.Dial("tcp", l.Addr().String(), client)
		if err == nil {
			err = c.Close()
		}
		failed <- err
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := conn.(*tls.Conn)
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if err := c.Handshake(); err != nil {
		t.Fatalf("handshake: the server's error is %v, the client's is %v; want none", err, <-failed)
	}
	name, err := server.Principal(c.ConnectionState().PeerCertificates[0])
	if err != nil {
		t.Fatal(err)
	}
	return name
}

// No command overwrites a key. If one of several files exists, the others are not written either.
// Wrong names and flags are refused.
func TestKeysAreNeverOverwritten(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	sh.Fails(t, 1, "make one with 'kraftgo cert ca --out "+dir, "cert", "user", "alice", "--ca", dir)
	sh.Must(t, "", "cert", "ca", "--out", dir)
	sh.Fails(t, 1, "ca.key is there already", "cert", "ca", "--out", dir)
	// The authority is valid for 3650 days. No certificate is valid for longer than the authority.
	out := sh.Must(t, "", "cert", "node", "n1", "n2", "--ca", dir, "--days", "9999")
	if strings.Count(out, "ssl.keystore.location=") != 2 || strings.Count(out, "valid until "+time.Now().UTC().AddDate(0, 0, 3650).Format(time.DateOnly)) != 2 {
		t.Errorf("got this output, want the certificates of two nodes, both valid for 3650 days:\n%s", out)
	}
	before, err := os.ReadFile(filepath.Join(dir, "n2.pem"))
	if err != nil {
		t.Fatal(err)
	}
	sh.Fails(t, 1, "n2.pem is there already", "cert", "node", "n3", "n2", "--ca", dir)
	if after, err := os.ReadFile(filepath.Join(dir, "n2.pem")); err != nil || string(after) != string(before) {
		t.Errorf("the key of n2 has changed, or could not be read (error %v); want the same key", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "n3.pem")); !os.IsNotExist(err) {
		t.Errorf("n3.pem after a failed command: got error %v, want that there is no file", err)
	}
	for want, args := range map[string]string{
		"which node?":                "node",
		"give it without a port":     "node kafka:9092",
		"the name a is given twice":  "node a a",
		"\"b\" is left over":         "user a b",
		"must not begin with a dot":  "user ../a",
		"--days 0: want 1 to 36500":  "user a --days 0",
		"neither a DNS name nor an ": "node a --host x/y",
	} {
		sh.Fails(t, 1, want, append(append([]string{"cert"}, strings.Fields(args)...), "--ca", dir)...)
	}
}
