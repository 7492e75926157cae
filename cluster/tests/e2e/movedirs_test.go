package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Kafka's own tool moves a replica to another log directory of its broker, and back.
func TestClientToolMovesBetweenLogDirectories(t *testing.T) {
	tier.Second(t)
	requireClient(t, "tools", "java", "bash")
	// Kafka uses only the directories in log.dirs. A kraftgo node also uses the directory logs in
	// its data directory, so it has two log directories here.
	second := filepath.Join(t.TempDir(), "second")
	f := startTestCluster(t, 1, "--set", "log.dirs="+second)
	n := f.nodes[0]
	k := kafkaTools(t)
	// withServer returns the arguments of a tool, with the address of the node before them.
	withServer := func(args ...string) []string { return append([]string{"--bootstrap-server", n.clientAddr}, args...) }
	k.run("", "TopicCommand", withServer("--create", "--topic", "t", "--partitions", "1"), nil)
	k.run(strings.Repeat("a line\n", 1000), "ConsoleProducer", withServer("--topic", "t"), nil)
	file := filepath.Join(t.TempDir(), "moves.json")
	for _, dir := range []string{second, filepath.Join(n.dir, "logs"), second} {
		plan := fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[%d],"log_dirs":[%q]}]}`, n.brokerID, dir)
		if err := os.WriteFile(file, []byte(plan), 0o600); err != nil {
			t.Fatal(err)
		}
		k.run("", "reassign.ReassignPartitionsCommand", withServer("--execute", "--reassignment-json-file", file), []string{"Successfully started moving log directory to " + dir + " for replica t-0"})
		f.waitUntil("the tool finds that the replica has moved", func() bool {
			text, err := k.tryRun("", "reassign.ReassignPartitionsCommand", withServer("--verify", "--reassignment-json-file", file)...)
			return err == nil && strings.Contains(text, "Reassignment of replica t-0-1 completed successfully")
		})
		if _, err := os.Stat(filepath.Join(dir, "t-0")); err != nil {
			t.Errorf("the tool says that the move is complete, but the new directory of the replica cannot be read: %v", err)
		}
	}
	k.run("", "LogDirsCommand", withServer("--describe", "--topic-list", "t"), []string{`"partition":"t-0","size":\d+,"offsetLag":0,"isFuture":false}\],"error":null,"logDir":"` + second})
}
