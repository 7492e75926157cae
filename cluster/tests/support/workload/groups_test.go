package workload

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Only a deletion with an unknown outcome may take effect after a later commit.
func TestARefusedDeletionExcusesNoLostOffset(t *testing.T) {
	for err, want := range map[error][]int64{nil: {7}, kerr.GroupIDNotFound: {7}, context.DeadlineExceeded: {7, noOffset}} {
		w := &Workload{model: newModel(), counts: map[string]int{}}
		deletion := &transaction{state: committing}
		w.groups.add("g", noOffset, deletion)
		w.settleDeletion(deletion, err)
		w.groups.add("g", 7, &transaction{state: committed})
		if got := w.possibleOffsets("g"); !slices.Equal(got, want) {
			t.Errorf("after a deletion with the result %v and a commit, the possible offsets are %v, want %v", err, got, want)
		}
	}
}
