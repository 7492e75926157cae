package tlskeys

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// testServer is a [ListenerKeys] whose keys are in a file, with its log.
type testServer struct {
	*ListenerKeys
	t         *testing.T
	log       bytes.Buffer
	authority *Authority
	file      string
}

// newTestServer returns a server with a certificate for node-1.
func newTestServer(t *testing.T) *testServer {
	t.Helper()
	r := &testServer{t: t, authority: newAuthority(t), file: filepath.Join(t.TempDir(), "node.pem")}
	writeFile(t, r.file, issueNode(t, r.authority, "node-1").PEM())
	r.start()
	return r
}

// start makes a server that reads its keys from r.file.
func (r *testServer) start() {
	r.t.Helper()
	var err error
	if r.ListenerKeys, err = NewListenerKeys(Settings{"ssl.keystore.location": r.file}, slog.New(slog.NewTextHandler(&r.log, nil))); err != nil {
		r.t.Fatal(err)
	}
}

// name returns the name in the certificate that is used for the next connection.
func (r *testServer) name() string { return r.Config().Certificates[0].Leaf.Subject.CommonName }

// expect checks the name in the certificate, and how many times the log says that changed keys
// could not be used.
func (r *testServer) expect(name string, logged int) {
	r.t.Helper()
	if got := r.name(); got != name {
		r.t.Errorf("got the certificate of %s, want that of %s", got, name)
	}
	if got := strings.Count(r.log.String(), "could not use changed TLS keys"); got != logged {
		r.t.Errorf("%d errors are logged, want %d:\n%s", got, logged, r.log.String())
	}
}

func TestChangedFilesAreNotUsedUntilTheyAreWhole(t *testing.T) {
	r := newTestServer(t)
	r.useChangedFiles()
	r.expect("node-1", 0)

	next := issueNode(t, r.authority, "node-2").PEM()
	writeFile(t, r.file, next[:len(next)/2])
	r.useChangedFiles()
	r.expect("node-1", 0) // the file may be half-written
	for range 3 {
		r.useChangedFiles()
		r.expect("node-1", 1)
	}
	writeFile(t, r.file, next)
	r.useChangedFiles()
	r.expect("node-1", 1)
	r.useChangedFiles()
	r.expect("node-2", 1)

	if err := os.Remove(r.file); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r.useChangedFiles()
	}
	r.expect("node-2", 2)
	writeFile(t, r.file, next)
	r.useChangedFiles()
	r.useChangedFiles()
	r.expect("node-2", 2)
	if err := os.Remove(r.file); err != nil {
		t.Fatal(err)
	}
	r.useChangedFiles()
	r.useChangedFiles()
	r.expect("node-2", 3) // logged again, since the file could be used in between
}

// A changed Kubernetes secret is used. The path to the file of a secret leads through a symbolic
// link to a folder. When the secret changes, Kubernetes makes a new folder, and then a new link
// that leads to it. The file in the new folder can have the size and time of the old file.
func TestASecretOfKubernetesIsFollowed(t *testing.T) {
	r := newTestServer(t)
	dir, at := t.TempDir(), time.Unix(1e9, 0)
	for _, version := range []string{"1", "2"} {
		if err := os.Mkdir(filepath.Join(dir, version), 0o700); err != nil {
			t.Fatal(err)
		}
		name := writeFile(t, filepath.Join(dir, version, "tls.pem"), issueNode(t, r.authority, "node-v"+version).PEM())
		if err := os.Chtimes(name, at, at); err != nil {
			t.Fatal(err)
		}
	}
	link := func(version string) {
		if err := os.Symlink(version, filepath.Join(dir, "new")); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(dir, "new"), filepath.Join(dir, "data")); err != nil {
			t.Fatal(err)
		}
	}
	link("1")
	r.file = filepath.Join(dir, "data", "tls.pem")
	r.start()
	r.expect("node-v1", 0)
	link("2")
	r.useChangedFiles()
	r.useChangedFiles()
	r.expect("node-v2", 0)
}

// A certificate that is not valid yet is used as soon as it becomes valid, although its file does
// not change.
func TestAnEarlyCertificateIsUsedInTime(t *testing.T) {
	r := newTestServer(t)
	r.now = func() time.Time { return time.Now().Add(-2 * clockSkew) }
	writeFile(t, r.file, issueNode(t, r.authority, "node-2").PEM())
	for range 3 {
		r.useChangedFiles()
	}
	r.expect("node-1", 1)
	r.now = time.Now
	r.useChangedFiles()
	r.expect("node-2", 1)
}

// A connection stays open when the server's certificate is replaced.
func TestOpenConnectionsGoOn(t *testing.T) {
	r := newTestServer(t)
	l, err := tls.Listen("tcp", "127.0.0.1:0", r.Config())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = io.Copy(c, c) // ends when the test closes the connection
			_ = c.Close()
		}
	}()
	c, err := tls.Dial("tcp", l.Addr().String(), clientConfig(t, Settings{"ssl.truststore.certificates": string(r.authority.CertificatePEM())}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"node-1", "node-2"} {
		r.expect(name, 0)
		answer := make([]byte, len(name))
		if _, err := c.Write([]byte(name)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, answer); err != nil || string(answer) != name {
			t.Fatalf("got answer %q and error %v, want %q", answer, err, name)
		}
		writeFile(t, r.file, issueNode(t, r.authority, "node-2").PEM())
		r.useChangedFiles()
		r.useChangedFiles()
	}
}

func TestWatchChecksEveryFewSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestServer(t)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			r.Watch(ctx, nil)
			close(ended)
		}()
		writeFile(t, r.file, issueNode(t, r.authority, "node-2").PEM())
		<-time.After(2*checkInterval + time.Second)
		synctest.Wait()
		r.expect("node-2", 0)
		cancel()
		<-ended
	})
}

// A clock that was a year ahead when the authority was made is corrected later.
func TestAnAuthorityIsValidBeforeItWasMade(t *testing.T) {
	if fault := validityFault(newAuthority(t).certificate.Leaf, time.Now().AddDate(-1, 0, 0)); fault != "" {
		t.Errorf("the CA's certificate %s, want it valid", fault)
	}
}

func TestStatusHasTheExpiryAndARefusedReplacement(t *testing.T) {
	r := newTestServer(t)
	next := issueNode(t, r.authority, "node-2")
	for _, c := range []struct {
		file             []byte
		subject, refusal string
	}{{expiredPEM(t), "CN=node-1", "has expired"}, {next.PEM(), "CN=node-2", ""}, {nil, "CN=node-2", "no PEM"}, {next.PEM(), "CN=node-2", ""}} {
		writeFile(t, r.file, c.file)
		r.useChangedFiles()
		r.useChangedFiles()
		got := r.Status()
		if got.Subject != c.subject || !got.Expires.Equal(next.NotAfter()) || !strings.Contains(got.Refusal, c.refusal) || (got.Refusal == "") != (c.refusal == "") {
			t.Errorf("got %+v, want %s until %s, and the refusal %q", got, c.subject, next.NotAfter(), c.refusal)
		}
	}
}
