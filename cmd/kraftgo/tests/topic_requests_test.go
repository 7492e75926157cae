package tests

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// spareRequests allows for metadata that a slower run has to request again.
const spareRequests = 10

func TestRequestsDoNotGrowWithTopics(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	var names []string
	file := "topics:\n"
	for i := range 60 {
		names = append(names, fmt.Sprint("t", i))
		file += fmt.Sprintf("  - {name: t%d, partitions: 2}\n", i)
	}
	sh.Must(t, "", append([]string{"topic", "create", "--partitions", "1", "--config", "cleanup.policy=compact"}, names...)...)
	for _, command := range []string{"topic describe", "topic describe --details", "topic list --details"} {
		one := trafficOf(t, sh, append(strings.Fields(command), names[0])...)
		all := trafficOf(t, sh, append(strings.Fields(command), names...)...)
		if all.requests > one.requests+spareRequests || !strings.Contains(all.output, "t59") {
			t.Errorf("%s takes %d requests for one topic and %d for %d, want about as many, and all topics:\n%s", command, one.requests, all.requests, len(names), all.output)
		}
	}
	if grown := trafficOf(t, sh, "apply", commandtest.WriteFile(t, file)); grown.requests >= len(names) {
		t.Errorf("apply takes %d requests to add partitions to %d topics, want fewer", grown.requests, len(names))
	}
}
