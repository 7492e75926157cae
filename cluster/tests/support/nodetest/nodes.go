package nodetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
)

// This file has functions for tests that start and stop nodes, and look at their directories and
// logs.

// StartThree starts a cluster of three nodes. Their broker ids are 1, 2 and 3.
func StartThree(t *testing.T) []*kraftgotest.Node {
	t.Helper()
	a := kraftgotest.Start(t, nil)
	return []*kraftgotest.Node{a, a.Join(nil), a.Join(map[string]string{"broker.rack": "r3"})}
}

// LoopbackSettings returns settings for listeners on free ports of the loopback interface.
func LoopbackSettings() map[string]string {
	return map[string]string{"listeners": "127.0.0.1:0", "admin.listener": "127.0.0.1:0", "internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0", "registry.listener": "127.0.0.1:0"}
}

// StartNode starts a node from a data directory, on free ports of this machine. If found is true,
// the node founds a cluster there. The parameter more has further settings.
func StartNode(dir string, found bool, more map[string]string) (*cluster.Node, error) {
	settings := LoopbackSettings()
	maps.Copy(settings, more)
	return cluster.Start(context.Background(), cluster.Config{Data: dir, Found: found, Settings: settings})
}

// StopNode stops a node in good order.
func StopNode(t *testing.T, n *cluster.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		t.Fatal(err)
	}
}

// Resume starts a stopped node again, with the addresses in its data directory.
func Resume(t *testing.T, n *kraftgotest.Node) {
	t.Helper()
	if err := n.Resume(); err != nil {
		t.Fatal(err)
	}
}

// UnregisterBrokers removes stopped brokers from the cluster. The parameter through is the node
// that gets the requests.
func UnregisterBrokers(t *testing.T, through *kraftgotest.Node, ids ...int32) {
	t.Helper()
	for _, id := range ids {
		q := kmsg.NewPtrUnregisterBrokerRequest()
		q.BrokerID = id
		if a, err := q.RequestWith(Context(t), Client(t, through)); err != nil || a.ErrorCode != 0 {
			t.Fatalf("unregister broker %d: got %+v, %v; want no error", id, a, err)
		}
	}
}

// WantStartError checks that a node does not start, with an error that has all texts in it.
func WantStartError(t *testing.T, c cluster.Config, texts ...string) {
	t.Helper()
	if c.Settings == nil {
		c.Settings = LoopbackSettings()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	n, err := cluster.Start(ctx, c)
	if err == nil {
		StopNode(t, n)
		t.Fatalf("the node started, want an error with %q", texts)
	}
	for _, s := range texts {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("got error %q, want one with %q", err, s)
		}
	}
}

// WantError fails the test unless err has all texts in it.
func WantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("got no error, want one with %q", texts)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("got error %q, want one with %q", err, text)
		}
	}
}

// CopyDirectory copies a data directory, and returns the copy. A node may use the original
// meanwhile.
func CopyDirectory(t *testing.T, from string) string {
	t.Helper()
	to := ""
	for try := 0; ; try++ { // a running node may rename a file while it is copied
		to = filepath.Join(t.TempDir(), "copy")
		err := os.CopyFS(to, os.DirFS(from))
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || try == 50 {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(to, "kraftgo.lock")); err != nil {
		t.Fatal(err)
	}
	return to
}

// EditMetaJSON changes fields of the file meta.json in a data directory.
func EditMetaJSON(t *testing.T, dir string, change func(m map[string]any)) {
	t.Helper()
	name := filepath.Join(dir, "meta.json")
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	m := map[string]any{}
	if err := json.Unmarshal(b, &m); err != nil {
		t.Fatal(err)
	}
	change(m)
	delete(m, "checksum")
	if b, err = json.Marshal(m); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// LogBuffer is the output of a logger. It may be read while nodes write to it.
type LogBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LogBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LogBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// GetAdmin returns the body and the status code of a response of a node's admin listener.
func GetAdmin(t *testing.T, n *kraftgotest.Node, path string) (string, int) {
	t.Helper()
	r, err := http.Get("http://" + n.Admin() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b), r.StatusCode
}

// DumpReplicas logs the state of all replicas on the running nodes, if the test has failed.
func DumpReplicas(t *testing.T, nodes []*kraftgotest.Node) {
	for _, n := range nodes {
		if !t.Failed() || !n.Running() {
			continue
		}
		answer, err := http.Get("http://" + n.Admin() + "/debug/replicas")
		if err != nil {
			t.Log(err)
			continue
		}
		b, err := io.ReadAll(answer.Body)
		t.Logf("broker %d: %s %v", n.Broker(), b, errors.Join(err, answer.Body.Close()))
	}
}

// Metric returns the value of a metric without labels.
func Metric(t *testing.T, n *kraftgotest.Node, name string) int {
	t.Helper()
	response, err := http.Get("http://" + n.Admin() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(b)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+" "); ok {
			v, err := strconv.ParseFloat(value, 64)
			if err != nil {
				t.Fatal(err)
			}
			return int(v)
		}
	}
	t.Fatalf("/metrics has no %s", name)
	return 0
}
