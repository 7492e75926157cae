package tests

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// keyedLines returns a line c0:VALUE, c1:VALUE and so on for each of count keys.
func keyedLines(count int, value string) string {
	var lines strings.Builder
	for i := range count {
		fmt.Fprintf(&lines, "c%d:%s\n", i, value)
	}
	return lines.String()
}

// fillByHash creates a topic, and writes keys to it as clients with a hash do.
func fillByHash(t *testing.T, sh *commandtest.Shell, topic string, partitions, keys int, hash string) {
	t.Helper()
	sh.Ends(t, 0, "", fmt.Sprintf("topic create %s --partitions %d", topic, partitions))
	sh.WaitForTopic(t, topic)
	sh.Ends(t, 0, keyedLines(keys, "data"), "produce "+topic+" --key-separator : --partitioner "+hash)
}

// wantUnsplitKeys checks that a topic has so many records, and each key in one partition.
func wantUnsplitKeys(t *testing.T, sh *commandtest.Shell, topic string, count int) {
	t.Helper()
	lines := strings.Fields(sh.Must(t, "", "consume", topic, "--until", "end", "--format", `%k=%p\n`))
	partitionOf := map[string]string{}
	for _, line := range lines {
		key, partition, _ := strings.Cut(line, "=")
		if other, ok := partitionOf[key]; ok && other != partition {
			t.Fatalf("%s has the key %s in the partitions %s and %s, want it in one", topic, key, other, partition)
		}
		partitionOf[key] = partition
	}
	if len(lines) != count {
		t.Errorf("%s has %d records, want %d", topic, len(lines), count)
	}
}

const produceTombstones = "produce --key-separator : --null-value - "

func TestProduceFollowsTheHashOfTheTopic(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartThreeBrokers(t, nil)
	for _, hash := range []string{"crc32", "murmur2", "fnv1a", "kafkajs-legacy", "platformatic"} {
		fillByHash(t, sh, hash, 6, 3000, hash)
		sh.Ends(t, 0, keyedLines(2000, "-"), produceTombstones+hash)
		// The newest records are all tombstones now.
		sh.Ends(t, 0, keyedLines(3000, "new"), "produce --key-separator : "+hash)
		wantUnsplitKeys(t, sh, hash, 8000)
	}
	fillByHash(t, sh, "wide", 50, 2, "crc32")
	sh.Ends(t, 0, `{"key":"c1","value":null}`, "produce wide --input json", "hashed with crc32")
	sh.Ends(t, 0, "id,name\nc0,Ann\n", "produce wide --input csv --key-column id")
	wantUnsplitKeys(t, sh, "wide", 4)

	// Tombstones that have missed their keys do not hide the hash.
	fillByHash(t, sh, "missed", 6, 20, "crc32")
	sh.Ends(t, 0, keyedLines(20, "-"), produceTombstones+"missed --partitioner murmur2")
	sh.Ends(t, 0, keyedLines(20, "-"), produceTombstones+"missed", "hashed with crc32")
}

func TestATombstoneThatMightMissItsKeyIsRefused(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	sh.Ends(t, 0, "", "topic create custom --partitions 6")
	sh.Ends(t, 0, keyedLines(50, "data"), "produce custom --key-separator : --partition 2")
	sh.Ends(t, 2, "c1:-", produceTombstones+"custom", "line 1", "no known hash", "--partitioner")
	sh.Ends(t, 0, "c1:-", produceTombstones+"custom --partition 2")
	wantUnsplitKeys(t, sh, "custom", 51)
	sh.Ends(t, 0, "c1:-", produceTombstones+"custom --partitioner crc32")
	sh.Ends(t, 0, "c1:value", produceTombstones+"custom", "fit no known hash")

	// Only the oldest records show that the topic has grown.
	fillByHash(t, sh, "grown", 3, 600, "crc32")
	sh.Ends(t, 0, "", "topic alter grown --partitions 7")
	sh.WaitForOutput(t, "grown 7", "topic", "list")
	sh.Ends(t, 0, keyedLines(2000, "new"), "produce grown --key-separator :", "hashed with crc32")
	sh.Ends(t, 2, "c1:-", produceTombstones+"grown", "no known hash")

	// One hot key fits several hashes, and the records between the two ends are not read.
	sh.Ends(t, 0, "", "topic create hot --partitions 2")
	sh.Ends(t, 0, strings.Repeat("hello:v\n", 500), "produce hot --key-separator :")
	sh.Ends(t, 2, keyedLines(20, "-"), produceTombstones+"hot", "alike")

	sh.Ends(t, 0, "", "topic create empty --partitions 6")
	sh.Ends(t, 0, "c1:-", produceTombstones+"empty")
	properties := filepath.Join(t.TempDir(), "writer.properties")
	sh.Must(t, "", "user", "add", "writer", "--generate", "--out", properties)
	sh.Ends(t, 0, "", "acl grant writer produce topic custom")
	sh.Ends(t, 0, "c1:-", produceTombstones+"custom -b "+login+" --command-config "+properties, "1 acknowledged")
}

func TestCopyFollowsTheHashOfItsTargetOrSource(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	fillByHash(t, sh, "source", 6, 100, "crc32")
	for _, partitions := range []int{6, 9} {
		target := fmt.Sprint("sarama-", partitions)
		fillByHash(t, sh, target, partitions, 100, "fnv1a")
		sh.Ends(t, 0, "", "topic copy source "+target, "hashed with fnv1a")
		wantUnsplitKeys(t, sh, target, 200)
	}
	sh.Ends(t, 0, "", "topic create larger --partitions 9")
	sh.Ends(t, 0, "", "topic copy source larger")
	sh.Ends(t, 0, keyedLines(100, "new"), "produce larger --key-separator : --partitioner crc32")
	wantUnsplitKeys(t, sh, "larger", 200)

	// Keys without a known hash keep their partition, also in a second run.
	sh.Ends(t, 0, "", "topic create custom --partitions 6")
	sh.Ends(t, 0, keyedLines(50, "data")+"c1:-", produceTombstones+"custom --partition 2")
	sh.Ends(t, 0, "", "topic copy custom copy --count 1")
	sh.Ends(t, 0, "", "topic copy custom copy")
	wantUnsplitKeys(t, sh, "copy", 52)
	sh.Ends(t, 0, keyedLines(50, "data"), "produce larger --key-separator : --partition 2")
	sh.Ends(t, 2, "", "topic copy custom larger", "offset 50 in partition 2", "no known hash")
}

func TestResendFollowsTheHashOfItsTarget(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	q := sh.StartQueue(t)
	q.UseDeadLetters("true")
	fillByHash(t, sh, "wide", 12, 50, "crc32")
	for i := range 3 {
		q.WriteLetter("job", "TOPIC", i, "--key", fmt.Sprint("c", i))
	}
	q.Must("group resend GROUP --to-topic wide --yes")
	wantUnsplitKeys(t, sh, "wide", 53)
}

func TestASearchDoesNotTrustAContradictedHash(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	fillByHash(t, sh, "t", 12, 50, "crc32")
	sh.Ends(t, 0, "hello:found", "produce t --key-separator : --partitioner crc32")
	sh.Ends(t, 0, "", "consume t --until end --key hello --partitioner murmur2", "found", "all partitions are searched")
	sh.Ends(t, 0, "", "consume t --last 1 --key hello --partitioner murmur2", "found")
	if out, notes, _ := sh.Run("", strings.Fields("consume t --until end --key hello --partitioner crc32")...); out != "found\n" || notes != "1 record\n" {
		t.Errorf("with the right hash, got %q and the notes %q; want the record, and no note", out, notes)
	}
}
