package control

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

func TestWhatFollowsFromFullDisks(t *testing.T) {
	m := newStateWithTopic(t, 3, partitionWithISR(1, 2, 3), atLevel(metadata.LevelOfReserves)).image()
	for _, step := range []struct {
		vitals AllVitals
		want   string // the leader, and the full replicas of a topic and of an internal one
	}{
		{AllVitals{1: {Fullness: Full}}, "2 [1] []"},
		{AllVitals{}, "2 [1] []"},
		{AllVitals{2: {Fullness: Full}, 3: {Fullness: Full}}, "2 [1 2 3] []"},
		{AllVitals{2: {Fullness: Exhausted}}, "1 [1 2 3] [2]"},
		{AllVitals{3: {}}, "3 [1 2] [2]"},
	} {
		for _, r := range NoteFullDisks(m, step.vitals) {
			m = m.With(r)
		}
		p := &m.Topic("t").Partitions[0]
		if got := fmt.Sprint(p.Leader, FullReplicas(m, "t", p), FullReplicas(m, OffsetsTopic, p)); got != step.want {
			t.Fatalf("after %v: got %s, want %s", step.vitals, got, step.want)
		}
		if again := NoteFullDisks(m, step.vitals); len(again) > 0 {
			t.Fatalf("the same vitals give %v, want no change", again)
		}
	}
}
