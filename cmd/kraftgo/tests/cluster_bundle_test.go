package tests

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// readBundle returns the files of a bundle by name, without the directory that all are in. A
// compressed file is returned twice: as it is, and unpacked, with "unpacked" after its name.
func readBundle(t *testing.T, name string) map[string]string {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for archive := tar.NewReader(zip); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		_, short, _ := strings.Cut(h.Name, "/")
		out[short] = string(content)
		if inner, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			unpacked, err := io.ReadAll(inner)
			if err != nil {
				t.Fatal(err)
			}
			out[short+" unpacked"] = string(unpacked)
		}
	}
}

// A bundle of a cluster with logins has what helps to find a fault, and none of the secrets that
// are in settings, in users, in the client's properties, in records and in logs.
func TestBundleHasNoSecrets(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil, func(c *cluster.Config) { c.Secure = true })
	login := filepath.Join(node.Dir(), "admin.properties")
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	sh.Setenv("KRAFTGO_COMMAND_CONFIG", login)
	properties, err := config.ReadProperties(openFile(t, login), login)
	if err != nil {
		t.Fatal(err)
	}
	_, password, _ := strings.Cut(properties["sasl.jaas.config"], `password="`)
	password, _, _ = strings.Cut(password, `"`)
	if len(password) < 8 {
		t.Fatalf("%s has no password", login)
	}

	const planted = "PLANTED-SECRET"
	sh.Must(t, planted+"-user\n", "user", "add", "alice")
	sh.Must(t, "", "topic", "create", "orders")
	sh.Must(t, planted+"-record\n", "produce", "orders")
	log := commandtest.WriteFile(t, "first line\npassword="+planted+"\nthe login was "+password+"\n--token kraftgo1."+planted+"\nlast line\n")
	out := filepath.Join(t.TempDir(), "bundle.tar.gz")
	if printed := sh.Must(t, "", "cluster", "bundle", "--log", log, "--out", out); printed != out+"\n" {
		t.Errorf("the command printed %q, want the name of the file", printed)
	}
	files := readBundle(t, out)
	for name, content := range files {
		for _, secret := range []string{planted, password, "PRIVATE KEY"} {
			if strings.Contains(content, secret) {
				t.Errorf("%s has the secret %s", name, secret)
			}
		}
	}
	for name, want := range map[string]string{
		"README.txt": "Missing:\n  nothing", "cluster.json": `"broker": 1`, "brokers.json": `"alive"`, "health.json": `"Problems"`, "partitions.txt": "orders:0", "check.json": "median_sync_us",
		"settings/broker-1.json": `"log.dirs"`, "settings/topics.json": `"retention.ms"`, "log-directories.json": `"FreeBytes"`, "machine.json": " version ",
		"nodes/broker-1/metrics.txt": "kraftgo_build_info", "nodes/broker-1/goroutines.txt": "goroutine 1", "nodes/broker-1/heap.pprof unpacked": "alloc_space", "nodes/broker-1/cpu.pprof unpacked": "cpu",
		path.Join("logs", filepath.Base(log)): "last line",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q: %.300s", name, want, files[name])
		}
	}
	sh.Fails(t, 1, "exists", "cluster", "bundle", "--out", out)
}

// openFile opens a file for reading, and closes it at the end of the test.
func openFile(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() }) // it is only read
	return f
}

// If no broker answers, the bundle has the logs, and the reason why the rest is missing.
func TestBundleWithoutABroker(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	log, out := commandtest.WriteFile(t, "the last words\n"), filepath.Join(t.TempDir(), "bundle.tar.gz")
	sh.Must(t, "", "cluster", "bundle", "-b", "127.0.0.1:1", "--log", log, "--out", out)
	files := readBundle(t, out)
	if !strings.Contains(files["README.txt"], "no broker answers at 127.0.0.1:1") || !strings.Contains(files["logs/"+filepath.Base(log)], "the last words") {
		t.Errorf("got %v, want the log, and why the rest is missing", files)
	}
	sh.Fails(t, 1, "no such file", "cluster", "bundle", "--log", log+"x")
	sh.Fails(t, 1, "another directory with --out", "cluster", "bundle", "--out", filepath.Join(t.TempDir(), "missing", "b.tar.gz"))
	sh.Fails(t, 1, "left over", "cluster", "bundle", "x")
}
