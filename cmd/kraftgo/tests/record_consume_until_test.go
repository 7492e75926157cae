package tests

import (
	"strings"
	"testing"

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
