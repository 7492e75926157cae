package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// startWithOffsets2To4 returns a shell whose topic t has the records "old" at the offsets 2 to 4.
func startWithOffsets2To4(t *testing.T) *commandtest.Shell {
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, strings.Repeat("old\n", 5), "produce", "t")
	sh.Must(t, "", "topic", "trim", "t", "--partition", "0", "--until", "offset:2", "--yes")
	return sh
}

func TestAnOffsetBeyondTheEndMeansTheEnd(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"consume", "t"}, {"consume", "t", "--partition", "0"}, {"consume", "t", "--group", "g"}, {"topic", "copy", "t", "u", "--follow"},
	} {
		sh := startWithOffsets2To4(t)
		r := sh.Start(t, append(args, "--from", "offset:500", "--count", "1")...)
		r.WaitForStderr(t, "reading begins at the end of t-0 (5 instead of 500)")
		printed := r.ReadInBackground()
		wait.Until(t, "the command has read a record", func() bool {
			sh.Must(t, "new\n", "produce", "t")
			return strings.Contains(r.Errs.String(), "1 record")
		})
		if args[0] == "consume" {
			if line := <-printed; line != "new\n" {
				t.Errorf("%s printed %q, want a new record", args, line)
			}
		} else if got := sh.Must(t, "", "consume", "u", "--until", "end"); got != "new\n" {
			t.Errorf("%s: the copy has %q, want only a new record", args, got)
		}
	}
}

func TestAnOffsetBelowTheStartMeansTheStart(t *testing.T) {
	t.Parallel()
	sh := startWithOffsets2To4(t)
	check := func(wantOffset, wantWarning string, flags ...string) {
		t.Helper()
		out, notes, _ := sh.Run("", append([]string{"consume", "t", "--count", "1", "--format", "%o"}, flags...)...)
		if out != wantOffset || !strings.Contains(notes, "reading begins at the start of t-0 "+wantWarning) {
			t.Errorf("%s: got offset %q and %q, want offset %s and a warning", flags, out, notes, wantOffset)
		}
	}
	check("2", "(2 instead of 1)", "--from", "offset:1")
	check("2", "(2 instead of 1)", "--from", "offset:1", "--until", "end")
	check("2", "(2 instead of 1)", "--from", "offset:1", "--group", "g")
	// The group has committed offset 3, so --from does not count.
	sh.Must(t, "", "topic", "trim", "t", "--partition", "0", "--until", "offset:4", "--yes")
	check("4", "(4 instead of 3)", "--from", "end", "--group", "g")
}
