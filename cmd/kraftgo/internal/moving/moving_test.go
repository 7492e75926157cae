package moving

import (
	"strings"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

func TestMoveProgressShowsAllBytesAndTheTimeLeft(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	printMoveProgress(&out, moves.MoveProgress{Moved: 1, Total: 9, UnderWay: 2, Copied: 5, TotalBytes: 10, AllCopied: 2e9, AllBytes: 9e9, TimeLeft: 90 * time.Second})
	if want := "1 of 9 partitions moved, 2 under way, 2 GB of 9 GB copied, about 1m30s left\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
