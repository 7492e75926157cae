package streams

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// Each round counts one more link of the chain, and must not read the topics of the waiting subtopologies again.
func TestALongChainIsCountedQuickly(t *testing.T) {
	const links = MaxSubtopologies - 2
	link := func(i int) string { return fmt.Sprintf("link%04d", i) }
	sent := &sentTopology{Subtopologies: []sentSub{
		{SubtopologyID: "head", SourceTopics: []string{"source"}, RepartitionSinkTopics: []string{link(links)}},
		{SubtopologyID: "end", RepartitionSourceTopics: slices.Repeat([]sentTopic{{Name: link(0)}}, 100_000), RepartitionSinkTopics: append(slices.Repeat([]string{"source"}, 200_000), "last")},
	}}
	for i := range links {
		sent.Subtopologies = append(sent.Subtopologies, sentSub{SubtopologyID: link(i), RepartitionSourceTopics: []sentTopic{{Name: link(i + 1)}}, RepartitionSinkTopics: []string{link(i)}})
	}
	topology, l := topologyOf(sent), layout{partitions: map[string]int{"source": 3}}
	start := time.Now()
	if why := l.countRepartitionTopics(topology); why != "" || l.partitions["last"] != 3 {
		t.Errorf("got %q and %d partitions, want 3", why, l.partitions["last"])
	}
	if took := time.Since(start); took > 5*time.Second {
		t.Errorf("the count took %v", took)
	}
}
