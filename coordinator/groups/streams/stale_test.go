package streams

import (
	"fmt"
	"strings"
	"testing"
)

// The internal topics are created with the rights of the member that gets them as missing. A member with an
// older topology has not named them, and may be of a user with more rights than the one who has.
func TestAStaleMemberCreatesNoTopics(t *testing.T) {
	a := newApp(t, 0, 2)
	planted := &sentTopology{Epoch: 1, Subtopologies: []sentSub{{SubtopologyID: "0", SourceTopics: []string{"in0"}, StateChangelogTopics: []sentTopic{{Name: "payments"}}}}}
	if response, refusal := a.send(joinOf("first", "first", planted)); refusal != nil || len(response.MissingTopics) != 1 {
		t.Fatalf("the member with the group's topology gets %+v and %v, want one missing topic", response, refusal)
	}
	stale := a.start("stale", -1)
	for range 2 {
		if a.beat("stale"); stale.last.MissingTopics != nil {
			t.Errorf("the stale member is to create %v", stale.last.MissingTopics)
		}
		if statuses := fmt.Sprint(stale.last.Status); strings.Contains(statuses, "payments") || len(stale.last.Status) != 2 {
			t.Errorf("the stale member has the statuses %s, want two without the name of the topic", statuses)
		}
	}
}
