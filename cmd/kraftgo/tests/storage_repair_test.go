package tests

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/clean"
	"github.com/kraftgo/kraftgo/storage/disk"
)

// storedBatch is a batch as 'storage dump' shows it.
type storedBatch struct {
	file           string
	position, base int
}

// dumpLog returns the batches in a partition's directory, and the records by offset.
func dumpLog(t *testing.T, sh *commandtest.Shell, dir string) (batches []storedBatch, records map[int]string) {
	t.Helper()
	records = map[int]string{}
	for _, line := range parseLines(t, sh.Must(t, "", "storage", "dump", dir, "--records", "--format", "json")) {
		switch line["type"] {
		case "batch":
			batches = append(batches, storedBatch{line["file"].(string), int(line["position"].(float64)), int(line["baseOffset"].(float64))})
		case "record":
			records[int(line["offset"].(float64))] = fmt.Sprintf("%v=%v", line["key"], line["value"])
		}
	}
	return batches, records
}

// consumeLog returns the records that a consumer gets, by offset.
func consumeLog(t *testing.T, sh *commandtest.Shell, topic string) map[int]string {
	t.Helper()
	records := map[int]string{}
	for _, line := range parseLines(t, sh.Must(t, "", "consume", topic, "--from", "start", "--until", "end", "--format", "json")) {
		records[int(line["offset"].(float64))] = fmt.Sprintf("%v=%v", line["key"], line["value"])
	}
	return records
}

// compactLog compacts the log of a stopped node.
func compactLog(t *testing.T, dir, topic string) {
	t.Helper()
	d, _, err := disk.Open(disk.Options{Dir: dir, LogOptions: func(r disk.Replica) storage.Options {
		return storage.Options{KeepOld: true, Compaction: &storage.Compaction{MaxLag: 1000 * time.Hour, DeleteRetention: time.Hour}}
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	for _, r := range d.Replicas() {
		if r.Topic != topic {
			continue
		}
		l := d.Log(r.Key())
		done, err := l.Clean(storage.Cleaning{Limit: l.End(), Keys: clean.NewOffsetMap(1<<20, clean.Seed{})})
		if err != nil || done.RecordsKept == done.RecordsRead {
			t.Fatalf("Clean returned %+v, %v; want that records were removed", done, err)
		}
	}
}

// After damage in several logs of a stopped node, 'storage repair' says what is lost, and changes
// nothing without --yes. After the repair the node starts, and clients read all other records.
func TestStorageRepair(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	// On a busy machine, the cleaner of the node would compact the log before compactLog does.
	node := sh.StartBroker(t, map[string]string{"offsets.topic.num.partitions": "1", "log.cleaner.threads": "0"})
	for _, topic := range []string{"orders", "table"} {
		policy := map[string]string{"orders": "delete", "table": "compact"}[topic]
		sh.Must(t, "", "topic", "create", topic, "--partitions", "1", "--replicas", "1", "--config", "segment.bytes=1048576", "--config", "cleanup.policy="+policy)
		sh.WaitForTopic(t, topic)
	}
	for i := range 12 {
		var lines strings.Builder
		for j := range 300 {
			fmt.Fprintf(&lines, "k%d:%d %s\n", j+i*100, i*300+j, strings.Repeat("x", 1000))
		}
		sh.Must(t, lines.String(), "produce", "orders", "--key-separator", ":")
		sh.Must(t, lines.String(), "produce", "table", "--key-separator", ":")
		sh.Must(t, "", "consume", "orders", "--group", "billing", "--count", "100", "--format", "%o\n")
	}
	committed := sh.Must(t, "", "group", "describe", "billing")
	sh.Fails(t, 1, "in use by a running node, which changes the files all the time: stop the node first", "storage", "repair", node.Dir())
	node.Stop()
	logs := node.Dir() + "/logs"
	compactLog(t, logs, "table")
	if out, errs, code := sh.Run("", "storage", "repair", node.Dir(), "--yes"); code != 0 || out != "" || !strings.Contains(errs, "nothing to repair") {
		t.Fatalf("before the corruption: exit %d, %s%s; want nothing to repair", code, out, errs)
	}

	// In each log, a batch of the first, of a middle and of the last segment is damaged.
	want := map[string]map[int]string{}
	for _, name := range []string{"orders-0", "table-0", "__consumer_offsets-0"} {
		batches, records := dumpLog(t, sh, logs+"/"+name)
		want[name] = records
		files := slices.Compact(slices.Collect(func(yield func(string) bool) {
			for _, b := range batches {
				if !yield(b.file) {
					return
				}
			}
		}))
		if name == "orders-0" && len(files) < 3 {
			t.Fatalf("%s has %d segments; want 3 or more", name, len(files))
		}
		for _, file := range []string{files[0], files[len(files)/2], files[len(files)-1]} {
			i := slices.IndexFunc(batches, func(b storedBatch) bool { return b.file == file })
			changeByte(t, file, batches[i].position+70)
		}
		if name == "orders-0" {
			changeByte(t, strings.TrimSuffix(files[1], ".log")+".index", 2)
		}
	}
	before := fingerprint(t, logs)
	out, errs, code := sh.Run("", "storage", "repair", node.Dir())
	if code != 1 || !strings.Contains(errs, "nothing was changed. Say --yes") || !strings.Contains(errs, "If another broker has one of these partitions") ||
		!regexp.MustCompile(`(?m)^    \d+ offsets, 0 to \d+, are lost, written before 20\S+Z$`).MatchString(out) ||
		!regexp.MustCompile(`(?m)^  with --cut: end the log at offset 0\. \d+ offsets, 0 to \d+, are lost, with \d+ valid records from 20\S+Z to 20\S+Z$`).MatchString(out) {
		t.Fatalf("exit %d; want what is lost without --cut and with it, got\n%s%s", code, out, errs)
	}
	if !maps.Equal(fingerprint(t, logs), before) {
		t.Fatal("without --yes the command has changed files")
	}
	out, errs, code = sh.Run("", "storage", "repair", node.Dir(), "--yes", "--format", "json")
	if code != 0 || !strings.Contains(errs, "kraftgo start --data "+node.Dir()+"\n") || !strings.HasSuffix(errs, "\n  kraftgo topic elect __consumer_offsets:0 orders:0 table:0 --unclean\n") {
		t.Fatalf("exit %d; want the next steps, got\n%s%s", code, out, errs)
	}
	for _, line := range parseLines(t, out) {
		if line["type"] == "repaired" {
			if names, err := os.ReadDir(line["kept"].(string)); err != nil || len(names) == 0 {
				t.Errorf("%v has %d files, %v; want those from before the repair", line["kept"], len(names), err)
			}
			continue
		}
		for _, l := range line["lost"].([]any) {
			lost := l.(map[string]any)
			maps.DeleteFunc(want[line["partition"].(string)], func(o int, _ string) bool {
				return int(lost["firstOffset"].(float64)) <= o && o < int(lost["endOffset"].(float64))
			})
		}
	}
	if out := sh.Must(t, "", "storage", "check", node.Dir()); strings.Contains(out, "DAMAGE") {
		t.Errorf("after the repair, the check found\n%s\nwant no corruption", out)
	}

	if err := node.Resume(); err != nil {
		t.Fatal(err)
	}
	sh.Must(t, "", "topic", "elect", "__consumer_offsets:0", "orders:0", "table:0", "--unclean")
	for _, topic := range []string{"orders", "table"} {
		got, want := consumeLog(t, sh, topic), want[topic+"-0"]
		if len(want) < 1000 || !maps.Equal(got, want) {
			t.Errorf("consumers of %s get %d records; want the %d valid ones", topic, len(got), len(want))
		}
	}
	if got := sh.Must(t, "", "group", "describe", "billing"); got != committed {
		t.Errorf("the group has\n%s\nwant\n%s", got, committed)
	}
	sh.Must(t, "one more\n", "produce", "orders")
	node.Stop()
	if out := sh.Must(t, "", "storage", "check", node.Dir()); out != "" {
		t.Errorf("after the node has run, the check found\n%s\nwant nothing", out)
	}
}

// A replica that has lost records in a repair does not become leader if another broker has a
// complete replica. Here the repaired replica is on broker 2, and was the only one in sync. Even
// so, an unclean election makes the complete replica on broker 1 the leader. The repaired replica
// then fetches its records anew.
func TestRepairedReplicaIsFetchedAnew(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	a := sh.StartBroker(t, nil)
	b := a.Join(nil)
	sh.Must(t, "", "topic", "create", "orders", "--partitions", "1", "--replicas", "2")
	sh.WaitForTopic(t, "orders")
	sh.Must(t, strings.Repeat("an order\n", 5000), "produce", "orders", "--acks", "all")
	waitUntilWell(t, sh)
	a.Stop() // the replica on b leads now, and is the only one in sync
	b.Stop()
	segment := b.Dir() + "/logs/orders-0/00000000000000000000.log"
	changeByte(t, segment, 300)
	out := sh.Must(t, "", "storage", "repair", b.Dir(), "orders-0", "--yes")
	if !strings.Contains(out, "repaired orders-0") {
		t.Fatalf("got\n%s\nwant that orders-0 was repaired", out)
	}
	resumed := make(chan error, 1)
	go func() { resumed <- b.Resume() }()
	if err := a.Resume(); err != nil {
		t.Fatal(err)
	}
	if err := <-resumed; err != nil {
		t.Fatal(err)
	}
	sh.Setenv("KRAFTGO_BOOTSTRAP_SERVER", a.Client())
	sh.Must(t, "", "topic", "elect", "orders:0", "--unclean")
	waitUntilWell(t, sh)
	if got := consumeLog(t, sh, "orders"); len(got) != 5000 {
		t.Errorf("consumers get %d records; want 5000", len(got))
	}
	b.Stop()
	if _, records := dumpLog(t, sh, filepath.Dir(segment)); len(records) != 5000 {
		t.Errorf("the repaired replica has %d records; want 5000", len(records))
	}
	if out := sh.Must(t, "", "storage", "check", b.Dir()); out != "" {
		t.Errorf("the check found\n%s\nwant nothing", out)
	}
}

// waitUntilWell waits until the cluster has no problem.
func waitUntilWell(t *testing.T, sh *commandtest.Shell) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; {
		out, _, _ := sh.Run("", "cluster", "health")
		if strings.Contains(out, "the cluster is healthy") {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("after 30 s the cluster is unhealthy:\n%s", out)
		}
	}
}

// fingerprint returns the sizes and modification times of all files below a directory.
func fingerprint(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.Walk(dir, func(name string, info os.FileInfo, err error) error {
		if err == nil {
			out[name] = fmt.Sprint(info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// 'storage repair' also repairs the directories of Apache Kafka, and says that its broker can be
// started then.
func TestStorageRepairOfKafkasDirectory(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	dir := filepath.Join(t.TempDir(), "kafka")
	if err := os.CopyFS(dir, os.DirFS("../../../storage/inspect/testdata/kafka-4.4/clean")); err != nil {
		t.Fatal(err)
	}
	batches, want := dumpLog(t, sh, dir+"/mixed-0")
	changeByte(t, batches[2].file, batches[2].position+70)
	maps.DeleteFunc(want, func(o int, _ string) bool { return batches[2].base <= o && o < batches[3].base })
	if _, errs, code := sh.Run("", "storage", "repair", dir); code != 1 || !strings.Contains(errs, "remove the partition's directory on this machine, and start the broker") {
		t.Fatalf("exit %d, %s; want what to do if another broker has the partition", code, errs)
	}
	out, errs, code := sh.Run("", "storage", "repair", dir, "mixed:0", "--yes")
	if code != 0 || !strings.Contains(out, "repaired mixed-0") || !strings.Contains(errs, "start the broker of Apache Kafka") || strings.Contains(errs, "kraftgo start") {
		t.Fatalf("exit %d; want that mixed-0 was repaired, and the next step, got\n%s%s", code, out, errs)
	}
	if _, got := dumpLog(t, sh, dir+"/mixed-0"); !maps.Equal(got, want) {
		t.Errorf("the log has %v; want %v", got, want)
	}
	if out := sh.Must(t, "", "storage", "check", dir); out != "" {
		t.Errorf("after the repair, the check found\n%s\nwant nothing", out)
	}
}
