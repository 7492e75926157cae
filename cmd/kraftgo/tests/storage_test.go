package tests

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// kafkaLogs is a log directory of a stopped Kafka broker. Package inspect describes it.
const kafkaLogs = "../../../storage/inspect/testdata/kafka-4.4/clean"

// changeByte changes one byte of a file.
func changeByte(t *testing.T, name string, at int) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	b[at] ^= 0xff
	if err := os.WriteFile(name, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// parseLines decodes the JSON objects that a command has printed, one on each line.
func parseLines(t *testing.T, text string) (out []map[string]any) {
	t.Helper()
	for line := range strings.Lines(text) {
		var object map[string]any
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		out = append(out, object)
	}
	return out
}

// A batch of 'storage dump' is a row of a table, or a JSON object. Its records follow it.
func TestStorageDump(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	file := kafkaLogs + "/mixed-0/00000000000000000000.log"
	want := file + ` (segment)
POSITION  OFFSETS  RECORDS  EPOCH  LAST TIME                 PRODUCER  SEQUENCE  CODEC  BYTES  CHECKSUM  NOTES
0         0-3      4        0      2026-12-01T16:59:53.195Z  0/0       0         none   231    8ab7f5ab  -
    0  2026-12-01T16:59:53.165Z  "k0" = "codec 0 record 0 abababababababababababababababababababab"
    1  2026-12-01T16:59:53.175Z  null = "codec 0 record 1 abababababababababababababababababababab"  "trace": "a1"  "empty": null
    2  2026-12-01T16:59:53.185Z  "k2" = null
    3  2026-12-01T16:59:53.195Z  "k3" = 0x0001fffe
`
	if got := sh.Must(t, "", "storage", "dump", file, "--records", "--count", "1"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	lines := parseLines(t, sh.Must(t, "", "storage", "dump", file, "--records", "--from", "20", "--output", "json"))
	if len(lines) != 9 || lines[1]["type"] != "batch" || lines[1]["baseOffset"] != 20.0 || lines[1]["file"] != file || lines[2]["value"] != "no producer id" {
		t.Errorf("got %d lines, %v; want the file, and four batches from offset 20 on with a record each", len(lines), lines)
	}
	got := sh.Must(t, "", "storage", "dump", kafkaLogs+"/__consumer_offsets-0", "--records", "--from", "2", "--count", "1", "--format", "json")
	if !strings.Contains(got, `"decoded":{"name":"OffsetCommit","key":{"group":"billing","topic":"mixed","partition":0},"version":4,"value":{"offset":3,`) {
		t.Errorf("got %s; want the committed offset 3 of the group billing", got)
	}
	tables := sh.Must(t, "", "storage", "dump", kafkaLogs)
	for _, row := range []string{"mixed-0/00000000000000000024.txnindex (transaction index)\nPRODUCER  FIRST  MARKER  LAST STABLE\n5         26     29      27\n",
		"recovery-point-offset-checkpoint (checkpoint)\nTOPIC  PARTITION  OFFSET\n", "mixed-0/leader-epoch-checkpoint (leader epochs)\nEPOCH  START\n0      0\n2      52\n"} {
		if !strings.Contains(tables, row) {
			t.Errorf("the dump of a log directory lacks\n%s", row)
		}
	}
}

// If the command line is wrong, or a path has no log, the command prints an error of one line. The
// error names the next step.
func TestStorageRefusals(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.Fails(t, 1, "which path? Usage", "storage", "dump")
	sh.Fails(t, 1, "--from -1: want an offset from 0", "storage", "dump", kafkaLogs, "--from", "-1")
	sh.Fails(t, 1, "--count 0: want a number from 1", "storage", "dump", kafkaLogs, "--count", "0")
	sh.Fails(t, 1, "want table or json", "storage", "dump", kafkaLogs, "--format", "xml")
	sh.Fails(t, 1, "there is no /nowhere; want", "storage", "dump", "/nowhere")
	sh.Fails(t, 1, "is no file of a log", "storage", "dump", "storage_test.go")
	sh.Fails(t, 1, "is empty; want", "storage", "check", t.TempDir())
	sh.Fails(t, 1, "which directory? Usage", "storage", "check")
	sh.Fails(t, 1, "left over", "storage", "check", kafkaLogs, kafkaLogs)
	sh.Fails(t, 1, "give its directory", "storage", "check", kafkaLogs+"/mixed-0/00000000000000000000.log")
}

// Files that cannot be read do not end a dump. Its exit code is 1 then.
func TestStorageDumpGoesOn(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := filepath.Join(t.TempDir(), "table-0")
	if err := os.CopyFS(dir, os.DirFS(kafkaLogs+"/table-0")); err != nil {
		t.Fatal(err)
	}
	segment := dir + "/00000000000000000000.log"
	if err := os.Remove(segment); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(segment, 0o700); err != nil { // not even root can read it
		t.Fatal(err)
	}
	out, errs, code := sh.Run("", "storage", "dump", dir)
	if code != 1 || !strings.Contains(out, "NOT SHOWN: ") || !strings.Contains(out, "00000000000000000136.log (segment)\nPOSITION") || !strings.Contains(errs, "1 file could not be read") {
		t.Errorf("exit %d, %s%s; want 1, the segment named, and the other files shown", code, out, errs)
	}
}

// 'storage check' refuses the files of a running node. It finds what was damaged after the node has
// stopped, and its advice restores the records from the other node.
func TestAdviceOfStorageCheckRestoresTheRecords(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	a := sh.StartBroker(t, nil)
	b := a.Join(nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "--replicas", "2")
	sh.WaitForTopic(t, "orders")
	sh.Must(t, strings.Repeat("an order\n", 5000), "produce", "orders", "--acks", "all", "--compression", "none")
	sh.Fails(t, 1, "in use by a running node, which changes the files all the time: stop the node first", "storage", "check", b.Dir())
	sh.Fails(t, 1, "in use by a running node", "storage", "dump", b.Dir()+"/logs/orders-0")
	b.Stop()
	if out, errs, code := sh.Run("", "storage", "check", b.Dir()); code != 0 || out != "" || !strings.Contains(errs, "no corruption") {
		t.Fatalf("before the corruption: exit %d, %s%s; want no corruption", code, out, errs)
	}
	segment := b.Dir() + "/logs/orders-0/00000000000000000000.log"
	changeByte(t, segment, 300)

	sh.Setenv("KRAFTGO_DATA_DIR", b.Dir())
	out, errs, code := sh.Run("", "storage", "check")
	if code != 1 || !regexp.MustCompile(`(?m)^DAMAGE  \S+/logs/orders-0/00000000000000000000.log, bytes 0 to \d+: the checksum is wrong.*\n        lost here: the records at offsets 0 to \d+\n$`).MatchString(out) {
		t.Fatalf("exit %d; want the corrupt batch and its offsets, got\n%s%s", code, out, errs)
	}
	partition := filepath.Dir(segment)
	if !strings.Contains(errs, "remove these directories and start the node") || !strings.Contains(errs, "\n    "+partition+"\n") || !strings.Contains(errs, "kraftgo: 1 partition is corrupt; ") {
		t.Fatalf("want the advice to remove %s, got\n%s", partition, errs)
	}
	lines := parseLines(t, firstResult(sh.Run("", "storage", "check", "--format", "json")))
	if len(lines) != 2 || lines[0]["kind"] != "damaged-batch" || lines[0]["partition"] != "orders-0" || lines[1]["type"] != "summary" || lines[1]["damaged"] != 1.0 {
		t.Errorf("got %v; want a finding and the summary", lines)
	}

	if err := os.RemoveAll(partition); err != nil {
		t.Fatal(err)
	}
	if err := b.Resume(); err != nil {
		t.Fatal(err)
	}
	waitUntilWell(t, sh)
	b.Stop()
	lines = parseLines(t, sh.Must(t, "", "storage", "dump", segment, "--format", "json"))
	records := 0.0
	for _, line := range lines[1:] {
		records += line["count"].(float64)
	}
	if records != 5000 {
		t.Errorf("the node has fetched %g records, want 5000", records)
	}
	sh.Must(t, "", "storage", "check", b.Dir())
}

func firstResult(out, _ string, _ int) string { return out }

// If index files are removed, as 'storage check' advises, the node makes them again with the same
// content.
func TestAdviceOfStorageCheckRestoresIndexes(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "--replicas", "1")
	sh.WaitForTopic(t, "orders")
	for range 5 {
		sh.Must(t, strings.Repeat("x", 5000)+"\n", "produce", "orders", "--compression", "none")
	}
	node.Stop()
	index := node.Dir() + "/logs/orders-0/00000000000000000000.index"
	before, err := os.ReadFile(index)
	if err != nil {
		t.Fatal(err)
	}
	changeByte(t, index, 7)
	_, errs, code := sh.Run("", "storage", "check", node.Dir())
	if path := strings.TrimSuffix(index, ".index"); code != 1 || !strings.Contains(errs, "Remove these files") || !strings.Contains(errs, path+".index, .timeindex and .txnindex") {
		t.Fatalf("exit %d; want the advice to remove the indexes of %s, got\n%s", code, path, errs)
	}
	for _, suffix := range []string{".index", ".timeindex"} {
		if err := os.Remove(strings.TrimSuffix(index, ".index") + suffix); err != nil {
			t.Fatal(err)
		}
	}
	if err := node.Resume(); err != nil {
		t.Fatal(err)
	}
	// When a node stops, it writes the index files only of logs that have changed. So the log gets
	// one more record.
	sh.Must(t, "a third one\n", "produce", "orders")
	node.Stop()
	sh.Must(t, "", "storage", "check", node.Dir())
	if after, err := os.ReadFile(index); err != nil || !strings.HasPrefix(string(after), string(before)) {
		t.Errorf("the index is %x, %v; want that it begins with %x as before", after, err, before)
	}
}
