package tests

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/trim"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestThePreviewOfATrimNamesTheGroupsThatLoseRecords(t *testing.T) {
	t.Parallel()
	b := startEditedBroker(t)
	b.Must(t, "", "topic", "create", "t", "u", "--partitions", "2")
	b.Ends(t, 0, "a\nb\nc\n", "produce t -p 1")
	b.commit("behind", "t", 0, 1)
	b.commit("uncommitted", "t", 0)
	b.commit("elsewhere", "u", 0, 0)
	b.Ends(t, 0, "", "group reset queue --share --topic t --to start --yes")
	for g := range 40 {
		b.commit(fmt.Sprint("done", g), "t", 0, 2)
	}
	b.Ends(t, 0, "", "topic trim t --until offset:2", "warning: 3 groups have not yet read all of these records: behind, queue, uncommitted nothing was deleted")
	if seen := trafficOf(t, b.Shell, "topic", "trim", "t", "--until", "offset:2"); seen.requests > 30 {
		t.Errorf("the preview takes %d requests beside 44 groups, want at most 30", seen.requests)
	}
}

func TestATrimSaysThatItIsDoneBesideItsData(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Ends(t, 0, "", "topic create t --partitions 1")
	sh.Ends(t, 0, "a\nb\nc\n", "produce t")
	out, stderr, _ := sh.Run("", "topic", "trim", "t", "--until", "offset:2", "--yes", "--format", "json")
	const want = "trimmed topic t by 2 offsets\n"
	if steps := commandtest.Parse[[]trim.Step](t, out); len(steps) != 1 || stderr != want {
		t.Errorf("got %q and %q, want one step, and %q on standard error", out, stderr, want)
	}
}
