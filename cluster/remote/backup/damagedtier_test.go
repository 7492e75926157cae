package backup

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

func TestATakeOverLoadsOnlyTheRecordsAfterRecentGaps(t *testing.T) {
	chain := &bucket.Chain{Start: 5, Bytes: 3 * maxBytesAfterGap}
	pieces := []bucket.Piece{{From: 0, To: 10}, {From: 20, To: 30, BytesFrom: maxBytesAfterGap}, {From: 40, To: 50, BytesFrom: 2 * maxBytesAfterGap}}
	kept, unreadable := endTierBeforeGap(chain, pieces)
	if want := []backupstatus.Gap{{First: 10, Last: 19}}; len(kept) != 2 || !slices.Equal(unreadable, want) {
		t.Errorf("the tier keeps %d pieces and the gaps %v, want 2 and %v", len(kept), unreadable, want)
	}
}
