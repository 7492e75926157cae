package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/acked"
)

// damages has the ways to damage the log of partition p while its broker is down. The parameter
// logs is the log directory, and the parameter other is the number of another partition. The
// parameter sizeAtOpen is the size of the log when the broker last opened it.
//
// Recovery reads the part of the log that was appended after sizeAtOpen. So a bit is flipped in
// this part, or the log is cut off in this part. The place is always in the first half of the part.
// Recovery could regard damage near the end as an incomplete write, and would not mark the replica
// as suspect then.
var damages = []struct {
	name  string
	apply func(logs string, p, other int, sizeAtOpen int64, random *rand.Rand) error
}{
	{"a bit flipped", func(logs string, p, _ int, sizeAtOpen int64, random *rand.Rand) error {
		f, err := os.OpenFile(segmentOf(logs, p), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		end := segmentSize(logs, p)
		at := sizeAtOpen + random.Int64N((end-sizeAtOpen)/2)
		var b [1]byte
		if _, err := f.ReadAt(b[:], at); err != nil {
			return err
		}
		b[0] ^= 1 << random.IntN(8)
		_, err = f.WriteAt(b[:], at)
		return err
	}},
	{"the end cut off", func(logs string, p, _ int, sizeAtOpen int64, random *rand.Rand) error {
		return os.Truncate(segmentOf(logs, p), sizeAtOpen+random.Int64N((segmentSize(logs, p)-sizeAtOpen)/2))
	}},
	{"the directory wiped", func(logs string, p, _ int, _ int64, _ *rand.Rand) error {
		return os.RemoveAll(filepath.Dir(segmentOf(logs, p)))
	}},
	{"two directories swapped", func(logs string, p, other int, _ int64, _ *rand.Rand) error {
		a, b, aside := filepath.Dir(segmentOf(logs, p)), filepath.Dir(segmentOf(logs, other)), filepath.Join(logs, "..", "aside")
		return errors.Join(os.Rename(a, aside), os.Rename(b, a), os.Rename(aside, b))
	}},
}

// segmentOf returns the path of a partition's only segment.
func segmentOf(logs string, p int) string {
	return filepath.Join(logs, fmt.Sprintf("t-%d", p), "00000000000000000000.log")
}

// segmentSize returns the size of a partition's only segment, or 0 if there is none.
func segmentSize(logs string, p int) int64 {
	info, err := os.Stat(segmentOf(logs, p))
	if err != nil {
		return 0
	}
	return info.Size()
}

// A node restarts with a damaged log while another node is killed. Recovery marks the log as
// suspect. The replica does not lead until it has fetched its records again from the leader, so no
// acknowledged record is lost. SUSPECT_CASES is the number of rounds, and SUSPECT_SEED the seed.
func TestSuspectLogsAreFetchedAnew(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	cases := envInt("SUSPECT_CASES", len(damages))
	seed := uint64(envInt("SUSPECT_SEED", 1))
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 3))
	const partitions = 4
	nodes := startThreeNodes(t)
	admin := newAdminClient(t, nodes)
	if _, err := admin.CreateTopic(t.Context(), partitions, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	waitUntilInSync(t, admin, "t")
	w, err := acked.Start(acked.Options{Seeds: clientAddrs(nodes), Topic: "t", Partitions: partitions, Rate: 100, ValueSize: 200})
	if err != nil {
		t.Fatal(err)
	}
	sizesAtOpen := make([][partitions]int64, len(nodes)) // by node and partition: size of the log when the node last opened it
	longest, doneCases := time.Duration(0), map[string]int{}
	for i := range cases {
		damagedNode := random.IntN(len(nodes))
		killedNode := (damagedNode + 1 + random.IntN(2)) % len(nodes)
		p := random.IntN(partitions)
		damage := damages[i%len(damages)]
		logs := filepath.Join(nodes[damagedNode].dir, "logs")
		for q := range partitions { // wait until there is something to damage
			for deadline := wait.NewDeadline(t); segmentSize(logs, q) < sizesAtOpen[damagedNode][q]+4096; pauseFor(t, 10*time.Millisecond) {
				deadline.Check("partition %d has %d bytes, want 4096 more than %d", q, segmentSize(logs, q), sizesAtOpen[damagedNode][q])
			}
		}
		nodes[damagedNode].kill()
		if err := damage.apply(logs, p, (p+1)%partitions, sizesAtOpen[damagedNode][p], random); err != nil {
			t.Fatal(err)
		}
		// If the write-ahead log still has the damaged records, recovery restores them from there,
		// and need not mark the replica as suspect. In some rounds, the test removes the
		// write-ahead log, so that recovery must mark the replica.
		//
		// When the end of the log was cut off, the test always keeps the write-ahead log. Without
		// it, recovery may not notice that the records of the last tenth of a second are missing.
		restorable := strings.Contains(damage.name, "cut") || i/len(damages)%2 == 1
		if !restorable {
			removeWAL(t, logs)
		}
		for q := range partitions {
			sizesAtOpen[damagedNode][q], sizesAtOpen[killedNode][q] = segmentSize(logs, q), segmentSize(filepath.Join(nodes[killedNode].dir, "logs"), q)
		}
		start := time.Now()
		var both sync.WaitGroup
		both.Go(nodes[damagedNode].restart)
		both.Go(nodes[killedNode].kill)
		both.Wait()
		took := waitUntilRefetched(t, admin, nodes[damagedNode].brokerID, p, start)
		// For an intact log, the node logs suspect="" with an empty reason. This does not count.
		logged := strings.ReplaceAll(nodes[damagedNode].stderr.String(), `suspect=""`, "")
		if !strings.Contains(logged, "suspect=\"") && !(restorable && strings.Contains(logged, "restored from the write-ahead log")) {
			t.Errorf("%s, partition %d of broker %d: recovery did not find the corruption: %s", damage.name, p, nodes[damagedNode].brokerID, nodes[damagedNode].stderr)
		}
		longest = max(longest, took)
		doneCases[damage.name]++
		nodes[killedNode].restart()
		waitUntilInSync(t, admin, "t")
	}
	waitForWrites(t, w)
	t.Logf("%d cases %v; the slowest replica was in sync again after %s", cases, doneCases, longest)
	checkRecords(t, w)
	waitUntilInSync(t, admin, "t")
	for p := range partitions {
		var first []byte
		for i, n := range nodes {
			content, err := readLog(filepath.Dir(segmentOf(filepath.Join(n.dir, "logs"), p)))
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				first = content
			} else if !slices.Equal(first, content) {
				t.Errorf("partition %d: node %d has %d bytes, node 1 has %d, and they differ", p, i+1, len(content), len(first))
			}
		}
	}
}

// removeWAL removes the files of the write-ahead log.
func removeWAL(t *testing.T, logs string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(logs, "kraftgo.wal.*"))
	for _, f := range files {
		err = errors.Join(err, os.Remove(f))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// waitUntilRefetched waits until a broker's replica is in sync, and returns the time since start.
// It fails the test if this is more than a minute.
func waitUntilRefetched(t *testing.T, admin *kadm.Client, broker int32, partition int, start time.Time) time.Duration {
	t.Helper()
	for ; time.Since(start) < time.Minute; pauseFor(t, 20*time.Millisecond) {
		topics, err := admin.ListTopics(t.Context(), "t")
		if err != nil {
			continue
		}
		if d := topics["t"].Partitions[int32(partition)]; slices.Contains(d.ISR, broker) && d.Leader >= 0 {
			return time.Since(start)
		}
	}
	t.Fatalf("partition %d of broker %d is not in sync after a minute", partition, broker)
	return 0
}
