package streams

import (
	"slices"
	"testing"
)

// A decoder may allocate only a multiple of its input. Other fields of a heartbeat raise that limit, but the
// record has only the topology.
func TestAnAcceptedTopologyCanBeLoaded(t *testing.T) {
	for _, n := range []int{10, 20_000, 30_000, 200_000} {
		sent := &sentTopology{Subtopologies: []sentSub{{SubtopologyID: "0", SourceTopics: slices.Repeat([]string{"t"}, n)}}}
		var loaded topology
		err := loaded.Decode(topologyOf(sent).AppendTo(nil, 0), 0)
		if refusal := Validate(joinOf("a", "a", sent)); (refusal == nil) != (err == nil) {
			t.Errorf("with %d sources, the join gets %v, and the load %v", n, refusal, err)
		}
	}
}
