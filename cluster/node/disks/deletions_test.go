package disks

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/disk"
	"github.com/kraftgo/kraftgo/wire"
)

func TestDeletionsAreLoggedAtABoundedRateAndNoneIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := NewDeletionLog(slog.New(slog.NewTextHandler(&out, nil)))
		for offset := range wire.Offset(10) {
			for p := range wire.Partition(300) {
				l.Add(disk.Replica{Topic: "t", Partition: p}, storage.Deletion{From: offset, To: offset + 1, Reason: storage.DeletedByAge})
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		l.Run(ctx)
		if got := strings.Count(out.String(), "\n"); got != 2*deletionLinesPerSecond {
			t.Errorf("%d lines in the first two seconds, want %d", got, 2*deletionLinesPerSecond)
		}
		l.Close()
		if got := strings.Count(out.String(), "from_offset=0 to_offset=10 reason=retention.ms deletions=10\n"); got != 300 {
			t.Errorf("%d complete lines, want one for each of 300 partitions:\n%s", got, &out)
		}
	})
}
