package format

import (
	"testing"

	"github.com/kraftgo/kraftgo/wire"
)

// The files are those that released nodes and tools have written. They must never change.
func TestReleasedSuspectFilesKeepTheirMeaning(t *testing.T) {
	lostStart := LostStartReason(3, 10)
	for _, c := range []struct {
		file, reason string
		damagedAt    wire.Offset
		kind         SuspectKind
		isAsRepaired bool
	}{
		{"the oldest segments are missing: the log began at offset 3, and its files begin at 10\n", lostStart, -1, LostStart, false},
		{"it is a copy of the replica in another log directory, and not complete\n", CopyReason, -1, IncompleteCopy, false},
		{"corrupt: x\ndamaged from offset 0\n", "corrupt: x", 0, OtherReason, false},
		{"repaired by an operator; x\n", RepairedReason(RepairedReason("x")), -1, Repaired, true},
		{"repaired by an operator; x\ndamaged from offset 7\n", RepairedReason("x"), 7, Repaired, false},
		// A repair may have cut off records, so this replica must not lead as one with a lost start may.
		{"repaired by an operator; the oldest segments are missing: the log began at offset 3, and its files begin at 10\n", RepairedReason(lostStart), -1, Repaired, true},
	} {
		if got := EncodeSuspect(c.reason, c.damagedAt); string(got) != c.file {
			t.Errorf("wrote %q, want %q", got, c.file)
		}
		reason, damagedAt := ParseSuspect([]byte(c.file))
		if kind := KindOfReason(reason); reason != c.reason || damagedAt != c.damagedAt || kind != c.kind || IsAsRepaired([]byte(c.file)) != c.isAsRepaired {
			t.Errorf("read %q, damaged at %d, of kind %d; want %+v", reason, damagedAt, kind, c)
		}
	}
	if reason, damagedAt := ParseSuspect(nil); reason == "" || damagedAt != -1 {
		t.Errorf("an empty file has the reason %q and damage at %d; want a reason and -1", reason, damagedAt)
	}
}
