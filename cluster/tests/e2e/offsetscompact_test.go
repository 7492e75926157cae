package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// After many commits, compaction makes the topic __consumer_offsets small. The topic still has the
// last commit of each group, and Kafka's DumpLogSegments prints these commits. Then the test
// deletes the node's store of offsets, and the node builds a new store from the topic. The node
// still returns the last commit of each group. OFFSET_COMMITS is the number of commits.
func TestCommittedOffsetsAreCompacted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	// Without compaction, a commit takes about 150 bytes. So 10,000 commits take 1.5 MB, and only
	// compaction can bring them below maxBytes.
	commits, groups, partitions, maxBytes := envInt("OFFSET_COMMITS", 10_000), 100, 4, int64(300_000)
	if commits >= 1_000_000 {
		groups, partitions, maxBytes = 1000, 50, 5_000_000
	}
	p := startNode(t, "--set", "log.cleaner.backoff.ms=1000", "--set", "log.flush.offset.checkpoint.interval.ms=3000", "--set", fmt.Sprint("offsets.topic.num.partitions=", partitions))
	admin := newAdminClient(t, []*process{p})
	if _, err := admin.CreateTopic(t.Context(), 10, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	lastOffsets := make([]int64, groups)
	var running sync.WaitGroup
	const workers = 50
	start := time.Now()
	for w := range workers {
		running.Go(func() {
			for n := w; n < commits; n += workers {
				// The number of groups is a multiple of workers, so each group belongs to one
				// worker.
				g := n % groups
				lastOffsets[g]++
				offsets := kadm.Offsets{}
				offsets.AddOffset("t", int32(g%10), lastOffsets[g], -1)
				if err := admin.CommitAllOffsets(t.Context(), fmt.Sprint("group", g), offsets); err != nil {
					t.Errorf("commit: %v", err)
					return
				}
			}
		})
	}
	running.Wait()
	t.Logf("%d commits of %d groups in %s, %d bytes", commits, groups, time.Since(start).Round(time.Second), offsetsBytes(t, p))
	size := int64(0)
	for deadline := time.Now().Add(3 * time.Minute); ; pauseFor(t, 100*time.Millisecond) {
		if size = offsetsBytes(t, p); size <= maxBytes {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("__consumer_offsets has %d bytes three minutes after the last commit, want at most %d", size, maxBytes)
		}
	}
	t.Logf("__consumer_offsets was compacted to %d bytes, %s after the first commit", size, time.Since(start).Round(time.Second))
	p.stop()
	t.Run("DumpLogSegments", func(t *testing.T) { compareDumpedOffsets(t, p, lastOffsets) })
	if err := os.RemoveAll(filepath.Join(p.dir, "offsets")); err != nil {
		t.Fatal(err)
	}
	p.restart()
	admin = newAdminClient(t, []*process{p})
	for g := range lastOffsets {
		offsets, err := admin.FetchOffsets(t.Context(), fmt.Sprint("group", g))
		if err != nil {
			t.Fatal(err)
		}
		if o, _ := offsets.Lookup("t", int32(g%10)); o.At != lastOffsets[g] {
			t.Errorf("group%d is at offset %d after the store was built anew, want %d", g, o.At, lastOffsets[g])
		}
	}
}

// dumpedCommit matches a line of DumpLogSegments that has a committed offset of a group.
var dumpedCommit = regexp.MustCompile(`(?m)^\| offset: .* key: \{.*"group":"(group\d+)","topic":"t","partition":(\d+)\}\} payload: \{.*"offset":(\d+),.*$`)

// compareDumpedOffsets runs Kafka's DumpLogSegments on __consumer_offsets of a stopped node. The
// last offset that this tool prints for group number g must be lastOffsets[g]. The test is skipped
// if Kafka's tools are not installed.
func compareDumpedOffsets(t *testing.T, p *process, lastOffsets []int64) {
	t.Helper()
	k := kafkaTools(t)
	files, err := filepath.Glob(filepath.Join(p.dir, "logs", "__consumer_offsets-*", "*.log"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no segments of __consumer_offsets: %v", err)
	}
	text, err := k.tryRun("", "DumpLogSegments", "--offsets-decoder", "--files", strings.Join(files, ","))
	if err != nil || strings.Contains(text, "isvalid: false") {
		t.Fatalf("DumpLogSegments ended with error %v, or has found an invalid batch; want neither:\n%.2000s", err, text)
	}
	// All commits of a group are in one partition, and the tool has read the files of a partition
	// in the order of their offsets. So the last line for a group has its last commit.
	dumped, commits := map[string]string{}, dumpedCommit.FindAllStringSubmatch(text, -1)
	for _, c := range commits {
		dumped[c[1]] = "partition " + c[2] + ", offset " + c[3]
	}
	wrong := 0
	for g, offset := range lastOffsets {
		if want, got := fmt.Sprintf("partition %d, offset %d", g%10, offset), dumped[fmt.Sprint("group", g)]; got != want {
			wrong++
			t.Errorf("DumpLogSegments prints %q as the last commit of group%d, want %q", got, g, want)
		}
	}
	t.Logf("DumpLogSegments prints %d commits, and the right last commit for %d of the %d groups", len(commits), len(lastOffsets)-wrong, len(lastOffsets))
}

// offsetsBytes returns how many bytes of records __consumer_offsets has on a node.
func offsetsBytes(t *testing.T, p *process) (n int64) {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(p.dir, "logs", "__consumer_offsets-*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		files, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if info, err := f.Info(); err == nil && strings.HasSuffix(f.Name(), ".log") {
				n += info.Size()
			}
		}
	}
	return n
}
