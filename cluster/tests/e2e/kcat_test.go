package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// This is kcat of the Debian package. It uses an older librdkafka than the Python client.
func TestClientKcat(t *testing.T) {
	tier.Second(t)
	requireClient(t, "kcat", "kcat")
	p := startNodeForClient(t)
	kcat := func(input string, args ...string) string {
		t.Helper()
		start := time.Now()
		stdout, stderr, err := runCommand(t, time.Minute, input, "kcat", append([]string{"-b", p.clientAddr, "-X", "fetch.wait.max.ms=50"}, args...)...)
		if err != nil || strings.Contains(string(stderr), "ERROR") {
			t.Fatalf("kcat %s: %v\n%s", strings.Join(args, " "), err, stderr)
		}
		t.Logf("ok     kcat %s (%d ms)", strings.Join(args, " "), time.Since(start).Milliseconds())
		return string(stdout)
	}
	const n = 5000
	var lines []string
	for i := range n {
		lines = append(lines, fmt.Sprintf("k%d\tvalue-%d-%s", i, i, strings.Repeat("x", i%97)))
	}
	input := strings.Join(lines, "\n") + "\n"
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		for _, acks := range []string{"0", "1", "all", "idempotent"} {
			topic := codec + "-" + acks
			option := "acks=" + acks
			if acks == "idempotent" {
				option = "enable.idempotence=true"
			}
			kcat(input, "-P", "-t", topic, "-K", `\t`, "-z", codec, "-H", "one=1", "-X", option)
			var text string
			// With acks=0, kcat may end before the broker has written all records. So read again
			// until they are there.
			for start := time.Now(); strings.Count(text, "\n") < n && time.Since(start) < 5*time.Second; {
				text = kcat("", "-C", "-q", "-t", topic, "-o", "beginning", "-e", "-f", `%p %o %h %k\t%s\n`)
				if acks != "0" {
					break
				}
			}
			checkKcat(t, topic, text, lines)
		}
	}
	text := kcat("", "-C", "-q", "-t", "none-1", "-p", "0", "-o", "-3", "-e", "-f", `%o\n`)
	if len(strings.Fields(text)) != 3 {
		t.Errorf("the last three records: got offsets %q, want three", text)
	}
	text = kcat("", "-L", "-t", "none-1")
	if !strings.Contains(text, `topic "none-1" with 3 partitions`) {
		t.Errorf("kcat -L -t none-1: got %s, want the topic with 3 partitions", text)
	}
	text = kcat("", "-L")
	if !strings.Contains(text, "1 brokers") || strings.Count(text, `topic "`) < 20 {
		t.Errorf("kcat -L: got %s, want 1 broker and at least 20 topics", text)
	}
	text = kcat("", "-Q", "-t", "none-1:0:-1", "-t", "none-1:1:-2")
	if !regexp.MustCompile(`none-1 \[0\] offset [1-9]\d*`).MatchString(text) || !strings.Contains(text, "none-1 [1] offset 0") {
		t.Errorf("kcat -Q: got %s, want the end of partition 0 and offset 0 for partition 1", text)
	}
	// A consumer group reads all records. Then it reads nothing, since its offsets were committed.
	group := []string{"-q", "-X", "auto.offset.reset=earliest", "-X", "heartbeat.interval.ms=100", "-e", "-f", `%p %o %h %k\t%s\n`, "-G", "kcat", "lz4-all"}
	checkKcat(t, "a group", kcat("", group...), lines)
	if text := kcat("", group...); text != "" {
		t.Errorf("the group reads after it has committed the end: %.300s; want nothing", text)
	}
}

var kcatLine = regexp.MustCompile(`^(\d+) (\d+) one=1 (k(\d+)\t.*)$`)

// checkKcat checks that kcat has read all lines once and unchanged, and in order within each
// partition.
func checkKcat(t *testing.T, name, text string, want []string) {
	t.Helper()
	last := map[string]int{}
	var have []string
	for line := range strings.Lines(text) {
		m := kcatLine.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
		if m == nil {
			t.Fatalf("%s: got line %q, want one that matches %s", name, line, kcatLine)
		}
		var i int
		if _, err := fmt.Sscan(m[4], &i); err != nil {
			t.Fatal(err)
		}
		if before, ok := last[m[1]]; ok && before >= i {
			t.Fatalf("%s: record %d came after %d in partition %s, want them in order", name, i, before, m[1])
		}
		last[m[1]] = i
		have = append(have, m[3])
	}
	slices.Sort(have)
	sorted := slices.Sorted(slices.Values(want))
	if !slices.Equal(have, sorted) {
		t.Fatalf("%s: kcat read %d lines that are not exactly the %d lines that were written", name, len(have), len(want))
	}
}
