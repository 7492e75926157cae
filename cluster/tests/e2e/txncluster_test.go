package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/launch"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/tests/e2e/chaos"
)

// txnCluster is a cluster of three brokers for tests of transactions. The brokers run kraftgo. With
// TXN_KAFKA=1, they run the real Apache Kafka instead. If a test fails with Apache Kafka too, the
// mistake is in the test.
type txnCluster struct {
	t         *testing.T
	addresses []string     // of the brokers, for clients
	servers   string       // the addresses, separated by commas
	login     []kgo.Opt    // for the test's clients, if the cluster is secure
	faults    chaos.Faults // those that the cluster can have
}

// txnTestDuration returns how long the tests of transactions disturb the cluster: TXN_SECONDS, or
// 10 seconds if that is not set.
func txnTestDuration() time.Duration { return time.Duration(envInt("TXN_SECONDS", 10)) * time.Second }

// txnSettings has the settings of each broker of a txnCluster.
var txnSettings = []string{
	"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2", "transaction.abort.timed.out.transaction.cleanup.interval.ms=2000",
	"min.insync.replicas=2", "default.replication.factor=3", "offsets.topic.replication.factor=3", "group.initial.rebalance.delay.ms=0",
}

// startTxnCluster starts a cluster. The parameter settings has broker settings, each as KEY=VALUE.
// If TXN_SECONDS is set and the test runs as root, each node gets a network and a disk of its own,
// so that it can also be cut off and lose power.
func startTxnCluster(t *testing.T, settings ...string) *txnCluster {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped by -short")
	}
	settings = append(settings, txnSettings...)
	c := &txnCluster{t: t, faults: map[string]func(int) func(){}}
	switch {
	case os.Getenv("TXN_KAFKA") == "1":
		c.startKafka(settings)
	case os.Getenv("TXN_SECONDS") != "" && os.Getuid() == 0:
		c.startTestbed(settings)
	default:
		c.useNodes(startTestCluster(t, 3, setFlags(settings)...).nodes)
	}
	c.servers = strings.Join(c.addresses, ",")
	// Cleanups run in reverse order. So this one runs before those that end the brokers, and the
	// brokers can still answer.
	t.Cleanup(func() {
		if t.Failed() {
			for _, command := range []string{"list", "hanging"} {
				// runCommand does not work in a cleanup, since the context of the test has ended.
				out, err := exec.Command(binary(t), "txn", command, "-b", c.servers).CombinedOutput()
				t.Logf("kraftgo txn %s (%v):\n%s", command, err, out)
			}
		}
	})
	return c
}

// setFlags returns the flags that give a node some settings, each as KEY=VALUE.
func setFlags(settings []string) (args []string) {
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return args
}

// useNodes makes running nodes the brokers of the cluster, with the faults that signals cause.
func (c *txnCluster) useNodes(nodes []*process) {
	c.addresses = clientAddrs(nodes)
	c.faults["kill -9"] = func(i int) func() { nodes[i].kill(); return nodes[i].restart }
	c.faults["SIGTERM"] = func(i int) func() { nodes[i].stop(); return nodes[i].restart }
	c.faults["SIGSTOP"] = func(i int) func() {
		nodes[i].suspend()
		return func() { _ = nodes[i].cmd.Process.Signal(syscall.SIGCONT) }
	}
}

// testbedFaults are the faults of TestChaos that the tests of transactions cause too. The others
// last too long for the transactions that these tests begin.
var testbedFaults = []string{"kill -9", "SIGTERM", "SIGSTOP", "power loss", "cable", "one-way", "bridge", "20 % loss", "50 ms delay", "kill -9 of all"}

// startTestbed starts the same kind of cluster as TestChaos.
func (c *txnCluster) startTestbed(settings []string) {
	bed := newTestbed(c.t, chaos.Seed(c.t), false, settings...)
	c.addresses = clientAddrs(bed.nodes)
	for _, name := range testbedFaults {
		c.faults[name] = func(i int) func() { return faults[name](bed, i) }
	}
}

// startKafka starts three brokers of the real Apache Kafka, on free ports.
func (c *txnCluster) startKafka(settings []string) {
	t := c.t
	t.Helper()
	requireClient(t, "tools", "java")
	home, dir := filepath.Join(clientsHome(t), "peer"), t.TempDir()
	javaArgs := []string{"-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dlog4j2.configurationFile=" + filepath.Join(home, "log4j2.properties"), "-cp", filepath.Join(home, "server", "*")}
	var voters, controllers []string
	for i := range 3 {
		c.addresses, controllers = append(c.addresses, port.Reserve(t)), append(controllers, port.Reserve(t))
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controllers[i]))
	}
	processes := make([]*launch.Process, 3)
	start := make([]func(), 3)
	for i := range 3 {
		file := writeFile(t, fmt.Sprintf("%s/%d.properties", dir, i+1), fmt.Sprintf(`process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs=%s/data%d
%s
`, i+1, strings.Join(voters, ","), c.addresses[i], controllers[i], dir, i+1, strings.Join(settings, "\n")))
		format := append(slices.Clone(javaArgs), "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", file)
		if stdout, stderr, err := runCommand(t, time.Minute, "", "java", format...); err != nil {
			t.Fatalf("format: %v\n%s%s", err, stdout, stderr)
		}
		start[i] = func() {
			output := &tail{}
			cmd := exec.Command("java", append(slices.Clone(javaArgs), "kafka.Kafka", file)...)
			cmd.Stdout, cmd.Stderr = output, output
			processes[i] = launch.ForTest(t, fmt.Sprint("Kafka's broker ", i+1), cmd)
		}
		start[i]()
	}
	end := func(s syscall.Signal) func(int) func() {
		return func(i int) func() {
			if err := processes[i].Stop(s, 10*time.Minute); err != nil {
				t.Fatal(err)
			}
			return start[i]
		}
	}
	c.faults["kill -9"], c.faults["SIGTERM"] = end(syscall.SIGKILL), end(syscall.SIGTERM)
	c.faults["SIGSTOP"] = func(i int) func() {
		_ = processes[i].Cmd.Process.Signal(syscall.SIGSTOP)
		return func() { _ = processes[i].Cmd.Process.Signal(syscall.SIGCONT) }
	}
	c.servers = strings.Join(c.addresses, ",")
	eventually(t, "Kafka's three brokers are there", func() error {
		client := c.client()
		defer client.Close()
		s, err := operate.NewClient(client).Survey(t.Context())
		if err == nil && len(s.Brokers) != 3 {
			err = fmt.Errorf("%d brokers", len(s.Brokers))
		}
		return err
	})
}

// client returns a client that the caller closes.
func (c *txnCluster) client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{kgo.SeedBrokers(c.addresses...), kgo.AlwaysRetryEOF(), kgo.MetadataMinAge(250 * time.Millisecond)}, c.login, options)...)
	if err != nil {
		c.t.Fatal(err)
	}
	return client
}

// disturb causes one fault after the other on the brokers, until txnTestDuration has passed and
// each kind of fault has occurred. When a fault has been undone, disturb calls the given function
// with the number of this fault. The kinds of faults take turns. When all have occurred, the first
// one is next, and from then on each kind affects another broker than the time before.
func (c *txnCluster) disturb(afterFault func(n int)) {
	c.t.Helper()
	c.disturbFor(txnTestDuration(), afterFault)
}

// disturbFor is disturb with another duration.
func (c *txnCluster) disturbFor(total time.Duration, afterFault func(n int)) {
	c.t.Helper()
	names := c.faults.Names()
	chaos.Run(c.t, chaos.Plan{
		Faults: c.faults, Duration: total, AfterRound: afterFault,
		NeedsRound: func(n int) bool { return n < len(names) },
		Schedule: func(n int) []chaos.Step {
			return []chaos.Step{{Fault: names[n%len(names)], Node: (n + n/len(names)) % len(c.addresses), Pause: time.Duration(1+n%5) * time.Second}}
		},
	})
}
