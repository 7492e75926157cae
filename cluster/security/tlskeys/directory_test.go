package tlskeys

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
)

// A directory with tls.key and tls.crt is a key store. A renewal is used once both files are new.
func TestAKeyDirectoryIsRenewed(t *testing.T) {
	r := &testServer{t: t, authority: newAuthority(t), file: t.TempDir()}
	_, err := NewListenerKeys(Settings{"ssl.keystore.location": r.file}, slog.New(slog.DiscardHandler))
	if err == nil || !strings.Contains(err.Error(), "must have the files tls.key and tls.crt") {
		t.Errorf("an empty directory gives the error %v, want one that names the files", err)
	}
	key, chain := filepath.Join(r.file, "tls.key"), filepath.Join(r.file, "tls.crt")
	first, second := issueNode(t, r.authority, "node-1"), issueNode(t, r.authority, "node-2")
	writeFile(t, key, keyPEM(first.pkcs8))
	writeFile(t, chain, certificatePEM(first.leaf))
	r.start()
	writeFile(t, key, keyPEM(second.pkcs8))
	r.useChangedFiles()
	r.useChangedFiles()
	r.expect("node-1", 1)
	writeFile(t, chain, certificatePEM(second.leaf))
	r.useChangedFiles()
	r.useChangedFiles()
	r.expect("node-2", 1)
}

// Some issuers leave ca.crt out, or empty.
func TestAKeyDirectoryNeedsNoAuthority(t *testing.T) {
	dir, authority := t.TempDir(), newAuthority(t).CertificatePEM()
	for i, content := range [][]byte{nil, {}, authority} {
		if content != nil {
			writeFile(t, filepath.Join(dir, "ca.crt"), content)
		}
		if got, err := DirectoryAuthority(dir); err != nil || string(got) != string(content) {
			t.Errorf("case %d: got %q and the error %v, want %q", i, got, err, content)
		}
	}
}
