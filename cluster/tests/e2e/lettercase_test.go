package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// The temporary directory must ignore case, as on a Mac. On Linux, CASELESS_DIR names such a directory.
func TestTopicsThatDifferInCase(t *testing.T) {
	dir, err := os.MkdirTemp(os.Getenv("CASELESS_DIR"), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	writeFile(t, filepath.Join(dir, "alice"), "the password of alice\n")
	if _, err := os.Stat(filepath.Join(dir, "Alice")); err != nil {
		t.Skip("the file system does not ignore case: 'just verify caseless' has one")
	}
	expect := func(p *process, want string, words ...string) {
		t.Helper()
		if out, err := runKraftgo(t, append(words, "-b", p.clientAddr)...); !strings.Contains(out, want) || want == "" && err != nil {
			t.Fatalf("%v printed %q (%v), want %q", words, out, err, want)
		}
	}
	records := writeFile(t, filepath.Join(dir, "records"), "a\nb\nc\n")
	bucket := filepath.Join(dir, "bucket")
	if err := os.Mkdir(bucket, 0o700); err != nil {
		t.Fatal(err)
	}
	key := writeFile(t, filepath.Join(t.TempDir(), "key"), strings.Repeat("abcd", 10)+"abc=")

	p := &process{t: t, dir: filepath.Join(dir, "n1"), args: []string{"--bucket", bucket, "--bucket-key-file", key}}
	p.startNew("init")
	expect(p, "", "topic", "create", "orders")
	expect(p, "", "produce", "orders", "--file", records)
	expect(p, "ignores case", "topic", "create", "Orders")
	p.kill()
	p.restart()
	expect(p, "", "bucket", "mark", "now")
	p.stop()

	restored := &process{t: t, dir: filepath.Join(dir, "restored")}
	restored.startNew("init", "--restore", bucket, "--bucket-key-file", key)
	expect(restored, "a\nb\nc\n", "consume", "orders", "--from", "start", "--until", "end")
	expect(restored, "", "topic", "delete", "orders", "--yes")
	expect(restored, "", "topic", "create", "Orders")
	expect(restored, "", "produce", "Orders", "--file", records)

	users := writeFile(t, filepath.Join(dir, "users.yaml"), "users:\n  - name: Alice\n")
	expect(restored, "needs a password", "apply", users, "--password-dir", dir)
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	expect(restored, "", "profile", "set", "prod")
	expect(restored, "ignores case", "profile", "set", "Prod")

	if os.Getenv("CASELESS_DIR") == "" {
		return // there is no other file system
	}
	first := startNode(t)
	expect(first, "", "topic", "create", "orders", "Orders")
	joined := &process{t: t, dir: filepath.Join(dir, "joined")}
	joined.startNew("join", "--seed", first.gossipAddr)
	expect(first, "ignores case", "topic", "create", "ORDERS")
	wait.Until(t, "the new node refuses the second replica", func() bool { return strings.Contains(joined.stderr.String(), "ignores case") })
	joined.stop()
	joined.restart()
	expect(first, "", "topic", "delete", "Orders", "--yes")
	expect(first, "", "cluster", "health", "--wait", "1m")
}
