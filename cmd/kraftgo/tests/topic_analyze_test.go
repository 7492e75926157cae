package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestTopicAnalyze(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3")
	sh.Ends(t, 0, "", "topic analyze t", "0 offsets (the whole topic)")
	const hostile = `{"key":"\u001b[2Jhot\nkey","value":"v"}` + "\n"
	sh.Must(t, strings.Repeat(hostile, 1000), "produce", "t", "--input", "json", "--partition", "0")
	sh.Must(t, hostile+`{"key":"gone","value":null}`, "produce", "t", "--input", "json", "--partition", "2")
	out := sh.Must(t, "", "topic", "analyze", "t")
	commandtest.WantTexts(t, strings.Join(strings.Fields(out), " "),
		"records 1,002", "tombstones 1 ", "distinct keys 2 ", "keys in several partitions 1 ", "skew 2.99", `1,001 99.9% 0,2 "\x1b[2Jhot\nkey"`,
		"advice: Keys in more than one partition: 1.", "advice: Partition 0 has 99.8%")
	if strings.Contains(out, "\x1b") {
		t.Errorf("the output has a key's escape character: %q", out)
	}
	report := commandtest.Parse[struct {
		Records int
		Keys    struct {
			Heaviest []struct{ Key struct{ Text string } }
		}
	}](t, sh.Must(t, "", "topic", "analyze", "t", "--from", "offset:1", "--until", "offset:10", "--top", "1", "--format", "json"))
	if report.Records != 10 || len(report.Keys.Heaviest) != 1 || report.Keys.Heaviest[0].Key.Text != "\x1b[2Jhot\nkey" {
		t.Errorf("the offsets 1 to 9 have %+v, want 10 records and the hot key", report)
	}
	if groups := sh.Must(t, "", "group", "list", "--format", "json"); strings.TrimSpace(groups) != "[]" {
		t.Errorf("the groups are %s, want none", groups)
	}
	sh.Fails(t, 2, "missing", "topic", "analyze", "missing")
	sh.Fails(t, 1, "only one", "topic", "analyze", "t", "--all", "--from", "-1h")
	sh.Fails(t, 1, "want a number from 1", "topic", "analyze", "t", "--top", "0")
}

// A partition without a leader does not hide the others, and the command does not pass them off as the topic.
func TestTopicAnalyzeNamesWhatItCannotRead(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	nodes := sh.StartThreeBrokers(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "3", "--replicas", "1")
	sh.WaitForTopic(t, "t")
	for _, partition := range []string{"0", "1", "2"} {
		sh.Must(t, "a\nb\n", "produce", "t", "--partition", partition)
	}
	nodes[3].Stop()
	out, stderr, code := sh.Run("", "topic", "analyze", "t")
	if code != 2 || !strings.Contains(strings.Join(strings.Fields(out), " "), "records 4 ") || strings.Contains(out, "whole topic") ||
		!strings.Contains(stderr, "lack records of 1 partition") {
		t.Errorf("exit %d with\n%s%s\nwant 2, the records of two partitions, and the third as missing", code, out, stderr)
	}
}
