package tests

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// startReleased starts a node from the data directory that a release has written.
func startReleased(t *testing.T, sh *commandtest.Shell, release string) *kraftgotest.Node {
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-xzf", "../../../testdata/released/"+release+"/clean.tar.gz", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack the directory of release %s: %v, %s", release, err, out)
	}
	node := kraftgotest.Start(t, map[string]string{config.Migrate: "true"}, func(c *cluster.Config) { c.Found, c.Data = false, filepath.Join(dir, "data") })
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", node.Client())
	return node
}

func TestAFinalizedClusterAcknowledgesOnTwoDisks(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := startReleased(t, sh, "7bf3ce27")
	node.Join(nil)
	node.Join(nil)
	sh.Must(t, "", "topic", "create", "older", "--replicas", "3")
	sh.Must(t, "", "topic", "create", "explicit", "--replicas", "3", "--config", "min.insync.replicas=1")
	sh.Must(t, "", "config", "set", "brokers", "cluster.replica.rebuild.second.ms=5000")
	node.AwaitMetadata()
	minimum := func(topic string) string {
		return regexp.MustCompile(`(?m)^min.insync.replicas +(\d)`).FindStringSubmatch(sh.Must(t, "", "config", "get", "topic", topic, "--all"))[1]
	}

	for _, step := range []struct{ flag, minimum string }{{"--dry-run", "1"}, {"--all", "2"}} {
		_, stderr, code := sh.Run("", "cluster", "upgrade", "finalize", step.flag)
		adopted, leftOff, _ := strings.Cut(stderr, "stay off:")
		if code != 0 || !strings.Contains(adopted, "ordered queues") || !strings.Contains(adopted, "two in-sync replicas") || !strings.Contains(leftOff, "'kraftgo config set brokers cluster.memory.percent=50'") {
			t.Errorf("finalize %s: exit %d, %s; want 0, and both sets of defaults", step.flag, code, stderr)
		}
		if strings.Contains(leftOff, "balance") || strings.Contains(leftOff, "rebuild") {
			t.Errorf("finalize %s lists %s; want no default that the cluster has, or that was set", step.flag, leftOff)
		}
		node.AwaitMetadata()
		if older, explicit := minimum("older"), minimum("explicit"); older != step.minimum || explicit != "1" {
			t.Errorf("after finalize %s, min.insync.replicas is %s, and %s where it was set; want %s and 1", step.flag, older, explicit, step.minimum)
		}
	}
}
