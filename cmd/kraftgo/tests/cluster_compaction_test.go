package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'topic describe --details' and 'cluster health' name a partition that cannot be compacted, and
// the reason. Clients can still use the partition, so the cluster counts as well at first.
func TestAPartitionThatCannotBeCompactedIsNamed(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"log.cleaner.backoff.ms": "10", "log.flush.offset.checkpoint.interval.ms": "10"})
	sh.Must(t, "", "topic", "create", "state", "--partitions", "2", "--config", "cleanup.policy=compact", "--config", "segment.ms=1")
	write := func() { sh.Must(t, "k:v\n", "produce", "state", "--key-separator", ":", "--partition", "1") }
	write()
	// A directory has the name of the file that the cleaner must create.
	if err := os.MkdirAll(filepath.Join(node.Dir(), "logs", "state-1", "00000000000000000000.log.cleaned", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	const want = "broker 1 cannot compact state-1, which grows there: "
	wait.Until(t, "'topic describe' names the partition and the reason", func() bool {
		write()
		out := sh.Must(t, "", "topic", "describe", "state", "--details")
		return strings.Contains(out, want) && strings.Contains(out, "is a directory")
	})
	if out := sh.Must(t, "", "cluster", "health"); !strings.Contains(out, want) || !strings.Contains(out, "restart the broker") {
		t.Errorf("'cluster health' prints\n%swant %q, and the next step", out, want)
	}
}

// A replica that is not compacted keeps the others from removing tombstones. Both commands name it.
func TestAReplicaThatHoldsBackTombstonesIsNamed(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, map[string]string{"log.cleaner.backoff.ms": "10"})
	two := one.Join(map[string]string{"log.cleaner.threads": "0"})
	sh.Must(t, "", "cluster", "health", "--wait", "1m")
	sh.Must(t, "", "topic", "create", "state", "--partitions", "1", "--replicas", "2", "--config", "cleanup.policy=compact",
		"--config", "segment.ms=1", "--config", "delete.retention.ms=1ms", "--config", "min.cleanable.dirty.ratio=0.01")
	sh.WaitForTopic(t, "state")
	sh.Must(t, fmt.Sprintf(`{"version":1,"partitions":[{"topic":"state","partition":0,"replicas":[%d,%d]}]}`, one.Broker(), two.Broker()), "reassign", "apply", "-", "--watch")
	sh.Must(t, "", "topic", "elect", "state")
	sh.WaitForAgreement(t)
	want := fmt.Sprintf("broker %d holds back the removal of tombstones and transaction markers in 1 partition: state-0", two.Broker())
	tombstones := 0
	wait.Until(t, "'topic describe' and 'cluster health' name the broker", func() bool {
		// Each tombstone has a key of its own. It would otherwise replace the one that is held back.
		tombstones++
		sh.Must(t, fmt.Sprintf("gone%d:-\n", tombstones), "produce", "state", "--key-separator", ":", "--null-value", "-")
		sh.Must(t, "k:v\n", "produce", "state", "--key-separator", ":")
		health := sh.Must(t, "", "cluster", "health")
		return strings.Contains(health, want) && strings.Contains(health, "log.cleaner.threads") && strings.Contains(sh.Must(t, "", "topic", "describe", "state", "--details"), want)
	})
}
