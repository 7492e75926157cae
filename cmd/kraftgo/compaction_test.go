package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
)

// 'topic describe --details' and 'cluster health' name a partition that cannot be compacted, and
// the reason. Clients can still use the partition, so the cluster counts as well.
func TestAPartitionThatCannotBeCompactedIsNamed(t *testing.T) {
	node := startBroker(t, map[string]string{"log.cleaner.backoff.ms": "10", "log.flush.offset.checkpoint.interval.ms": "10"})
	must(t, "", "topic", "create", "state", "--partitions", "2", "--config", "cleanup.policy=compact", "--config", "segment.ms=1")
	write := func() { must(t, "k:v\n", "produce", "state", "--key-separator", ":", "--partition", "1") }
	write()
	// A directory has the name of the file that the cleaner must create.
	if err := os.MkdirAll(filepath.Join(node.Dir(), "logs", "state-1", "00000000000000000000.log.cleaned", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	const want = "broker 1 cannot compact state-1, which grows there: "
	wait.Until(t, "'topic describe' names the partition and the reason", func() bool {
		write()
		out := must(t, "", "topic", "describe", "state", "--details")
		return strings.Contains(out, want) && strings.Contains(out, "is a directory")
	})
	if out := must(t, "", "cluster", "health"); !strings.Contains(out, want) || !strings.Contains(out, "restart the broker") {
		t.Errorf("'cluster health' prints\n%swant %q, and the next step", out, want)
	}
}
