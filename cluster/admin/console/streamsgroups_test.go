package console_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestStreamsGroupsShowTheirProblemAndTheirTasks(t *testing.T) {
	t.Parallel()
	w, u := startSingleNode(t)
	w.createTopic("other", 1, 1)
	w.commit("app", "other", 0) // an application that has used the classic protocol
	broker, page := w.client().SeedBrokers()[0], withQuery("/group", "name", "app")
	id := hostile[:62] // the longest one has 64 bytes
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.RebalanceTimeoutMillis = "app", "member"+hostile, 60_000
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: id, SourceTopics: []string{"words"}}}}
	beat := func() {
		t.Helper()
		a, err := q.RequestWith(w.ctx, broker)
		if err != nil || a.ErrorCode != 0 {
			t.Fatal(a, err)
		}
		q.MemberEpoch, q.Topology = a.MemberEpoch, nil
	}
	beat()
	u.want("/groups", "app streams NotReady")
	u.want(page, "These source topics do not exist: words.")
	w.createTopic("words", 2, 1)
	beat()
	u.want(page, "Stable", "active: "+id+"_0, "+id+"_1", "streams.num.standby.replicas")
}
