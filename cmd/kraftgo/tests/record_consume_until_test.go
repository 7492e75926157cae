package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestUntilSaysThatEarlierRecordsFollow(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1", "--config", "retention.ms=-1")
	sh.Must(t, `{"value":"a","timestamp":1700000000001}
{"value":"b","timestamp":1700000000009}
{"value":"c","timestamp":1700000000003}`, "produce", "t", "--input", "json")
	if out, notes, _ := sh.Run("", "consume", "t", "--until", "1700000000002"); out != "a\n" || strings.Contains(notes, "earlier") {
		t.Errorf("got %q and %q, want the first record and no note", out, notes)
	}
	wait.Until(t, "a run has the note", func() bool { // on a slow machine, a run gives up looking ahead
		out, notes, _ := sh.Run("", "consume", "t", "--until", "1700000000005")
		return out == "a\n" && strings.Contains(notes, "earlier times follow, such as at offset 2")
	})
}

// Each batch takes the quota for longer than a run waits in silence.
func TestACopyUnderAQuotaIsComplete(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	for range 2 {
		sh.Must(t, strings.Repeat("x", 900_000), "produce", "t", "--input", "whole")
	}
	sh.Must(t, "", "quota", "set", "--default-client-id", "--fetch", "30KB")
	sh.Ends(t, 0, "", "topic copy t copy", "2 records")
}
