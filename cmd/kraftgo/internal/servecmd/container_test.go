package servecmd

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// setVariables sets the given variables, which are NAME=VALUE, until the test ends.
func setVariables(sh *commandtest.Shell, variables ...string) {
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		sh.Setenv(name, value)
	}
}

// A node has the ids and the users of its variables, and the address in the file that it waits for.
// Its directory is for that cluster alone.
func TestContainerRunsTheNodeOfItsVariables(t *testing.T) {
	tier.NeedsLinux(t, "the mount table of a container")
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir, address := t.TempDir(), port.Reserve(t)
	setVariables(sh, "KAFKA_CFG_NODE_ID=7", "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://"+address, "KAFKA_CFG_LOG_DIRS="+filepath.Join(dir, "data"), "KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv",
		"KAFKA_CLIENT_USERS=shop", "KAFKA_CLIENT_PASSWORDS=for-the-shop", "KAFKA_HEAP_OPTS=-Xmx1g", "KRAFTGO_ADMIN_LISTENER=127.0.0.1:0")
	node := sh.Start(t, "container", "--wait-for", filepath.Join(dir, "late"))
	wait.Until(t, "the node waits for its file", func() bool { return strings.Contains(node.Errs.String(), "waiting until") })
	advertised := strings.Replace(address, "127.0.0.1", "localhost", 1)
	commandtest.WritePrivate(t, dir, "late", "advertised.listeners=SASL_PLAINTEXT://"+advertised+"\n")
	ready := commandtest.ReadReady(t, node)
	if got, want := []string{ready["cluster"], ready["broker"], ready["client"]}, []string{"abcdefghijklmnopqrstuv", "7", advertised}; !slices.Equal(got, want) {
		t.Errorf("the node is %q, want %q", got, want)
	}
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		login := commandtest.WritePrivate(t, dir, mechanism, "security.protocol=SASL_PLAINTEXT\nsasl.username=shop\nsasl.password=for-the-shop\nsasl.mechanism="+mechanism)
		sh.Must(t, "", "topic", "list", "-b", address, "--command-config", login)
	}
	node.Signal(t, syscall.SIGTERM)
	node.WaitForExit(t, 0)
	if log := node.Errs.String(); strings.Count(log, "KAFKA_HEAP_OPTS") != 1 || strings.Contains(log, "for-the-shop") {
		t.Errorf("the log is\n%s\nwant KAFKA_HEAP_OPTS once, and no password", log)
	}
	setVariables(sh, "KAFKA_KRAFT_CLUSTER_ID=another")
	nodeEnds(t, sh, "is to be in cluster another", "container")
}

func TestContainerStopsIfItCannotUseItsDirectory(t *testing.T) {
	tier.NeedsLinux(t, "the mount table of a container")
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := t.TempDir()
	file := commandtest.WritePrivate(t, dir, "meta.properties", "version=1\n")
	setVariables(sh, "KAFKA_NODE_ID=1", "KAFKA_LOG_DIRS="+dir)
	nodeEnds(t, sh, "has the data of Apache Kafka", "container")
	setVariables(sh, "KAFKA_LOG_DIRS="+filepath.Join(file, "data"))
	nodeEnds(t, sh, "cannot write the data to", "container")
}

// twoContainers is a cluster of a sole voter, which is node 1, and node 2, which is only a broker.
type twoContainers struct{ controller, client string }

func newTwoContainers(t *testing.T, sh *commandtest.Shell) twoContainers {
	c := twoContainers{controller: port.Reserve(t), client: port.Reserve(t)}
	setVariables(sh, "CLUSTER_ID=abcdefghijklmnopqrstuv", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@"+c.controller, "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KRAFTGO_ADMIN_LISTENER=127.0.0.1:0")
	return c
}

func (c twoContainers) startVoter(t *testing.T, sh *commandtest.Shell, dir string) *commandtest.RunningCommand {
	setVariables(sh, "KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_LISTENERS=PLAINTEXT://"+c.client+",CONTROLLER://"+c.controller, "KAFKA_LOG_DIRS="+dir)
	node := sh.Start(t, "container")
	commandtest.ReadReady(t, node)
	return node
}

func (c twoContainers) describeBroker(t *testing.T, sh *commandtest.Shell, dir string) {
	setVariables(sh, "KAFKA_NODE_ID=2", "KAFKA_PROCESS_ROLES=broker", "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0", "KAFKA_LOG_DIRS="+dir)
}

// A voter that has lost its directory founds another cluster with the same id. A node of the first
// one must not take that cluster's metadata for the continuation of its own.
func TestContainerRefusesAClusterThatWasFoundedAnewWithItsID(t *testing.T) {
	tier.NeedsLinux(t, "the mount table of a container")
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	c, dir := newTwoContainers(t, sh), t.TempDir()
	voter := c.startVoter(t, sh, t.TempDir())
	c.describeBroker(t, sh, dir)
	broker := sh.Start(t, "container")
	commandtest.ReadReady(t, broker)
	for _, node := range []*commandtest.RunningCommand{broker, voter} {
		node.Signal(t, syscall.SIGTERM)
		node.WaitForExit(t, 0)
	}
	c.startVoter(t, sh, t.TempDir())
	c.describeBroker(t, sh, dir)
	nodeEnds(t, sh, "this node's data directory is of cluster", "container")
}

// A container has no secret file, so the error names the variable.
func TestContainerWithAnotherSecretIsToldTheVariable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	c := newTwoContainers(t, sh)
	withSecret := sh.Clone()
	withSecret.Setenv("KRAFTGO_CLUSTER_SECRET", "only the voter has this one")
	c.startVoter(t, withSecret, t.TempDir())
	c.describeBroker(t, sh, t.TempDir())
	sh.Start(t, "container").WaitForStderr(t, "all nodes need the same --secret-file or KRAFTGO_CLUSTER_SECRET")
}

// A node on no volume takes the id of a broker that is down only if no record is lost by that.
func TestContainerWithoutAVolumeGivesNoRecordsUp(t *testing.T) {
	tier.NeedsLinux(t, "the mount table of a container")
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	c := newTwoContainers(t, sh)
	c.describeBroker(t, sh, t.TempDir())
	if node, err := translateContainer(sh.Env().Variables, "", nil); err != nil || node.IsOnVolume {
		t.Skipf("the temporary directory counts as a volume (error %v)", err)
	}
	c.startVoter(t, sh, t.TempDir())
	for _, replicas := range []string{"2", "1"} {
		c.describeBroker(t, sh, t.TempDir())
		broker := sh.Start(t, "container")
		commandtest.ReadReady(t, broker)
		sh.Must(t, "", "topic", "create", "replicas-"+replicas, "--partitions", "2", "--replicas", replicas, "-b", c.client)
		broker.Signal(t, syscall.SIGTERM)
		broker.WaitForExit(t, 0)
	}
	c.describeBroker(t, sh, t.TempDir())
	broker := sh.Start(t, "container")
	if line, _ := broker.Out.ReadString('\n'); line != "" {
		t.Fatalf("the node printed %q, want that it does not start", line)
	}
	broker.WaitForExit(t, 1)
	if log := broker.Errs.String(); !strings.Contains(log, "once with --replace") || !strings.Contains(log, "replicas-1:") {
		t.Errorf("the log is\n%s\nwant that it names the partition, and asks for --replace", log)
	}
}
