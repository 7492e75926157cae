package tests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestCommandsKnowAnOrderedQueue(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	const warning = "more partitions move keys of topic TOPIC"
	q.Must("group reset GROUP --share --topic TOPIC --to start --yes")
	if stdout, stderr, _ := sh.Run("", q.Words("topic alter TOPIC --partitions 2")...); strings.Contains(stdout+stderr+q.Must("group describe GROUP"), "key") {
		t.Errorf("got %s%s, want no word of keys for an unordered group", stdout, stderr)
	}
	q.Want("config set group GROUP kraftgo.share.ordering=keys", 2, "none, key")
	q.Must("config set group GROUP kraftgo.share.ordering=key")
	q.Want("group describe GROUP", 0, "ordering key", "blocked 0")
	q.Want("topic alter TOPIC --partitions 3", 0, "share group GROUP", warning)

	q.Want("export", 0, "kraftgo.share.ordering: key")
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte(strings.Replace(q.Must("export"), "partitions: 3", "partitions: 4", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	q.Want("apply "+file, 0, warning)
	q.Must("config set group GROUP kraftgo.share.ordering=none")
	q.Must("apply " + file)
	q.Want("config get group GROUP", 0, "kraftgo.share.ordering key")
}
