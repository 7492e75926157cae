package disk

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/format"
	"github.com/kraftgo/kraftgo/storage/vfs"
	"github.com/kraftgo/kraftgo/wire"
)

// Past the recovery point, recovery takes a gap at the noted durable offset for damage. Whatever a
// power cut leaves of these two offsets, a cleaned log must open whole, and must not be suspect.
func TestCleanedLogsOpenWholeAfterAPowerCut(t *testing.T) {
	r := Replica{TopicID: wire.TopicID{1}, Topic: "t"}
	for _, c := range []struct {
		name string
		// isTruncated and isFull say what happens before the last checkpoint.
		isTruncated, isFull bool
		// lost is the file that is missing after the power cut. Without cleaned-offset, the files are
		// as after a power cut at the end of the first cleaning.
		lost string
	}{
		{name: "the first checkpoint of a new log", lost: "t-0/cleaned-offset"},
		{name: "the first checkpoint after a truncation", isTruncated: true, lost: "t-0/cleaned-offset"},
		{name: "no room for the checkpoint file", isFull: true, lost: "t-0/cleaned-offset"},
		{name: "the checkpoint file is lost", lost: format.RecoveryPointFile},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem, want := newFS(t), map[string]string{}
			var isFull atomic.Bool
			o := compactedOptions(vfs.Inject(mem, func(_ vfs.Op, name string) error {
				if isFull.Load() && strings.Contains(name, format.RecoveryPointFile) {
					return syscall.ENOSPC
				}
				return nil
			}))
			d, _ := mustOpen(t, o)
			defer d.Close()
			if err := d.Add(r); err != nil {
				t.Fatal(err)
			}
			l := d.Log(r.Key())
			appendKeyed(t, l, want, 40)
			if c.isTruncated || c.isFull {
				if err := d.CheckpointNow(); err != nil {
					t.Fatal(err)
				}
			}
			if c.isTruncated {
				if _, err := l.Truncate(30); err != nil {
					t.Fatal(err)
				}
			}
			appendKeyed(t, l, want, 60)
			// As the kernel does at some time. The durable offset in the file is later in a gap.
			if err := d.offsets.sync(); err != nil {
				t.Fatal(err)
			}
			appendKeyed(t, l, want, 200)
			isFull.Store(c.isFull)
			if err := d.CheckpointNow(); storage.IsFull(err) != c.isFull {
				t.Fatalf("CheckpointNow returned %v; want the error of a full disk: %t", err, c.isFull)
			}
			isFull.Store(false)
			if d.CleanNow(); l.CleanedTo() == 0 {
				t.Fatal("nothing was cleaned")
			}
			for seed := range uint64(20) {
				crashed := mem.Crash(rand.New(rand.NewPCG(seed, 0)))
				if err := crashed.Remove(o.Dir + "/" + c.lost); err != nil {
					t.Fatal(err)
				}
				d, report := mustOpen(t, compactedOptions(crashed))
				got, _ := readKeyed(t, d.Log(r.Key()))
				if s := report.Replicas[r.Key()].Suspect; s != "" || fmt.Sprint(got) != fmt.Sprint(want) {
					t.Errorf("seed %d: the log has %v, and is suspect for the reason %q; want %v, and no reason", seed, got, s, want)
				}
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
