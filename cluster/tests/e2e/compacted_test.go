package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// compactionCluster is a cluster for programs that keep their state in compacted topics.
type compactionCluster struct {
	*testCluster
	servers        string        // the client addresses of all nodes, separated by commas
	minRestartTime time.Duration // restartAll repeats its restarts until this time is over
}

// startCompactionCluster starts three nodes whose cleaner looks for work all the time. It skips the
// test if COMPACTED_SECONDS is not set, or if the client "connect" is not installed. restartAll
// repeats its restarts until COMPACTED_SECONDS are over.
func startCompactionCluster(t *testing.T) *compactionCluster {
	t.Helper()
	seconds := envInt("COMPACTED_SECONDS", 0)
	if seconds == 0 {
		t.Skip("needs COMPACTED_SECONDS")
	}
	requireClient(t, "connect", "java", "javac")
	// With log.cleaner.min.cleanable.ratio=1, only those topics are cleaned that have a lower
	// min.cleanable.dirty.ratio of their own. So the cleaner's metrics are about these topics, and
	// not about __consumer_offsets.
	f := startTestCluster(t, 3, "--set", "log.cleaner.backoff.ms=200", "--set", "log.flush.offset.checkpoint.interval.ms=1000", "--set", "log.cleaner.min.cleanable.ratio=1", "--set", "min.insync.replicas=2")
	return &compactionCluster{testCluster: f, servers: strings.Join(clientAddrs(f.nodes), ","), minRestartTime: time.Duration(seconds) * time.Second}
}

// restartAll restarts the nodes in turn, again and again until the minimum time is over. The second
// node is killed with SIGKILL each time, and the others shut down. When a broker is fenced,
// restartAll calls whileDown, and then starts the broker again.
func (f *compactionCluster) restartAll(whileDown func()) {
	f.t.Helper()
	rounds := 0
	for start := time.Now(); rounds == 0 || time.Since(start) < f.minRestartTime; rounds++ {
		for i, p := range f.nodes {
			if i == 1 {
				p.kill()
			} else {
				p.stop()
			}
			f.waitUntil(fmt.Sprintf("broker %d is fenced", p.brokerID), func() bool {
				fenced, err := fencedBrokers(f.others(p)[0])
				return err == nil && slices.Contains(fenced, p.brokerID)
			})
			whileDown()
			p.restart()
			p.waitUntilReady(f.t)
		}
	}
	f.t.Logf("each of the three brokers was restarted %d times", rounds)
}

// removedRecords matches the metric that counts the records that compaction has removed.
var removedRecords = regexp.MustCompile(`(?m)^kraftgo_log_cleaner_removed_records_total (\S+)$`)

// waitUntilCleaned waits until the cleaner of every broker has removed records since the broker's
// last start, and checks that no log is left out by the cleaner.
func (f *compactionCluster) waitUntilCleaned() {
	f.t.Helper()
	for _, p := range f.nodes {
		eventually(f.t, fmt.Sprintf("the cleaner of broker %d removes records", p.brokerID), func() error {
			metrics, err := getText(p.adminAddr, "/metrics")
			if err != nil {
				return err
			}
			m := removedRecords.FindStringSubmatch(metrics)
			if m == nil {
				return fmt.Errorf("there is no metric that matches %s", removedRecords)
			}
			n, err := strconv.ParseFloat(m[1], 64)
			if err == nil && n == 0 {
				err = fmt.Errorf("%s", m[0])
			}
			if !strings.Contains(metrics, "\nkafka_log_logcleanermanager_uncleanable_partitions_count 0\n") {
				f.t.Errorf("broker %d has partitions that cannot be compacted, want none", p.brokerID)
			}
			if err == nil {
				f.t.Logf("the cleaner of broker %d has removed %.0f records since the last start", p.brokerID, n)
			}
			return err
		})
	}
}
