package operate

import (
	"fmt"
	"testing"
)

// A reset never chooses an offset outside a partition's log. With such an offset, the members of
// the group would start where their auto.offset.reset says, which may be the other end of the log.
func TestAResetStaysInTheLog(t *testing.T) {
	start := PartitionOffsets{"t": {0: 10, 1: 0, 2: 0}}
	end := PartitionOffsets{"t": {0: 20, 1: 5, 2: 30}}
	for offset, want := range map[int64]string{0: "map[0:10 1:0 2:0]", 7: "map[0:10 1:5 2:7]", 100: "map[0:20 1:5 2:30]"} {
		if got := fmt.Sprint(clampOffset(offset, start, end)["t"]); got != want {
			t.Errorf("offset %d becomes %s, want %s", offset, got, want)
		}
	}
}
