package storagecmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/storage/inspect"
)

// Everything that cannot be read, and each kind of damage, is in the summary at the end.
func TestStorageCheckSumsUp(t *testing.T) {
	t.Parallel()
	finding := func(kind inspect.Kind, partition, file string) inspect.Finding {
		return inspect.Finding{Kind: kind, Partition: partition, File: "/l/" + file, Detail: "reason"}
	}
	for want, findings := range map[string][]inspect.Finding{
		"": {finding(inspect.UnfinishedTail, "t-0", "t-0/x.log")},
		"1 partition is corrupt; no record is lost":                                 {finding(inspect.DamagedBatch, "t-0", "t-0/x.log"), finding(inspect.DamagedIndex, "t-0", "t-0/x.index")},
		"the log directory is corrupt; 2 partitions are corrupt; no record is lost": {finding(inspect.DamagedDirectory, "", "m"), finding(inspect.WrongEpoch, "t-0", "t-0/x.log"), finding(inspect.WrongOwner, "t-1", "t-1")},
		"2 files or directories could not be read":                                  {finding(inspect.Unreadable, "t-0", "t-0/x.log"), finding(inspect.Unreadable, "", "m")},
	} {
		var out, errs strings.Builder
		p := &checkPrinter{c: cli.NewContext(&cli.App{Writer: &out, ErrWriter: &errs}, nil, nil)}
		for _, f := range findings {
			p.printFinding(f)
		}
		got := ""
		if err := p.finish(inspect.Report{}); err != nil {
			got = err.Error()
		}
		if got != want || strings.Count(out.String(), ": reason\n") != len(findings) {
			t.Errorf("got %q, want %q; printed\n%s%s", got, want, out.String(), errs.String())
		}
	}
}

// A long check prints its progress every few seconds.
func TestStorageCheckShowsProgress(t *testing.T) {
	t.Parallel()
	var errs strings.Builder
	now := time.Unix(0, 0)
	p := &checkPrinter{c: cli.NewContext(&cli.App{ErrWriter: &errs}, nil, nil), now: func() time.Time { return now }, lastShown: now}
	for i := range 12 {
		p.progress(inspect.Progress{Partition: fmt.Sprintf("t-%d", i), Done: i, Partitions: 12, Bytes: int64(i) << 30, TotalBytes: 12 << 30})
		now = now.Add(time.Second)
	}
	want := "5.37 GB of 12.9 GB, 5 of 12 partitions checked, now t-5\n10.7 GB of 12.9 GB, 10 of 12 partitions checked, now t-10\n"
	if got := errs.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
