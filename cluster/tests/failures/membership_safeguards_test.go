package failures

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/node/hooks"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

const wouldWeaken = "would weaken its cluster"

// newNodeOf returns the configuration of a new node that has only its addresses and some settings.
func newNodeOf(t *testing.T, seed string, more map[string]string) cluster.Config {
	settings := nodetest.LoopbackSettings()
	maps.Copy(settings, more)
	return cluster.Config{Data: t.TempDir(), Join: true, Seeds: []string{seed}, Settings: settings}
}

func mustStart(t *testing.T, c cluster.Config) *cluster.Node {
	t.Helper()
	n, err := cluster.Start(nodetest.Context(t), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nodetest.StopNode(t, n) })
	return n
}

func backupSettings(t *testing.T) map[string]string {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("dGhlIGtleSBvZiB0aGUgYnVja2V0IG9mIGEgdGVzdCE=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return map[string]string{config.BucketURL: t.TempDir(), config.BucketKeyFile: key}
}

func without(names ...string) func(*cluster.Config) {
	return func(c *cluster.Config) {
		for _, name := range names {
			delete(c.Settings, name)
		}
	}
}

func TestAWeakerNodeIsRefusedUntilItHasTheFlags(t *testing.T) {
	t.Parallel()
	settings := backupSettings(t)
	maps.Copy(settings, map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256", "cluster.acls": "enforced", "super.users": "User:admin",
	})
	first := kraftgotest.Start(t, settings)
	bare := newNodeOf(t, first.Gossip(), map[string]string{"broker.id": "7"})
	flags := "--bucket " + settings[config.BucketURL] + " --bucket-key-file FILE --client SASL_PLAINTEXT://HOST:PORT " +
		"--set cluster.acls=enforced --set sasl.enabled.mechanisms=SCRAM-SHA-256 --set super.users=User:admin"
	nodetest.WantStartError(t, bare, wouldWeaken, flags)
	restart := bare
	restart.Join = false
	nodetest.WantStartError(t, restart, wouldWeaken, flags)
	if b := hooks.PartsOf(first.Node()).Metadata().Image().Broker(7); b != nil {
		t.Errorf("the refused node is registered as %+v", b)
	}

	maps.Copy(bare.Settings, settings)
	mustStart(t, bare)
	mustStart(t, newNodeOf(t, first.Gossip(), map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "cluster.acls": "off", config.BucketURL: config.NoBucket}))
}

func TestSafeguardsAreTurnedOnNodeByNode(t *testing.T) {
	t.Parallel()
	first := kraftgotest.Start(t, nil)
	second, third := first.Join(nil), first.Join(nil)
	secure := func(n *kraftgotest.Node) {
		n.Stop()
		if err := n.Resume(func(c *cluster.Config) { c.Settings["console.read.only"] = "true" }); err != nil {
			t.Fatal(err)
		}
	}
	secure(first)
	secure(second)
	third.Restart()
	fourth := third.Join(nil)
	secure(third)
	secure(fourth)
	nodetest.WantStartError(t, newNodeOf(t, first.Gossip(), nil), wouldWeaken, "--set console.read.only=true")

	// An existing node starts with whatever it is given.
	third.Stop()
	if err := third.Resume(func(c *cluster.Config) { c.Settings["console.read.only"] = "false" }); err != nil {
		t.Fatal(err)
	}
}

// The settings were removed from the configuration that all nodes share, and the nodes keep them.
func TestAReplacementJoinsWithTheConfigurationOfItsPeers(t *testing.T) {
	t.Parallel()
	settings := backupSettings(t)
	settings["cluster.acls"], settings["super.users"] = "enforced", "User:ANONYMOUS"
	first := kraftgotest.Start(t, settings)
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	for _, n := range nodes {
		n.Stop()
		if err := n.Resume(without("cluster.acls", config.BucketURL, config.BucketKeyFile)); err != nil {
			t.Fatal(err)
		}
	}
	c := newNodeOf(t, first.Gossip(), map[string]string{"super.users": "User:ANONYMOUS"})
	c.Unattended = true
	nodetest.WantStartError(t, c, wouldWeaken, "--bucket ")

	nodes[2].Stop()
	replacement := mustStart(t, c)
	reported := control.ReportedSafeguards(hooks.PartsOf(replacement).Metadata().Image())
	for _, s := range reported {
		if s.Settings["cluster.acls"] != "enforced" || len(reported) != 4 {
			t.Fatalf("the brokers have %+v, want four that enforce ACLs", reported)
		}
	}
}

func TestSafeguardsAreReportedAfterTheFinalize(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack(t, "../../../testdata/released/39f53315/clean.tar.gz", dir)
	settings := nodetest.LoopbackSettings()
	settings["console.read.only"] = "true"
	n := mustStart(t, cluster.Config{Data: filepath.Join(dir, "data"), Settings: settings})
	image := func() *metadata.Image { return hooks.PartsOf(n).Metadata().Image() }
	if reported := control.ReportedSafeguards(image()); len(reported) > 0 {
		t.Errorf("the metadata has %+v before the finalize", reported)
	}
	if _, err := operate.NewClient(nodetest.ManualClient(t, []string{n.Address().Client})).FinalizeUpgrade(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the broker has reported", func() bool { return len(control.ReportedSafeguards(image())) == 1 })
	nodetest.WantStartError(t, newNodeOf(t, n.Address().Gossip, nil), wouldWeaken)
}
