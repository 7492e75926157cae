package tests

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestCommandsForStreamsGroups(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil)
	with := func(args ...string) []string { return append(args, "-b", node.Client()) }
	want := func(pattern string, args ...string) {
		t.Helper()
		if out := sh.Must(t, "", with(args...)...); !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%v: got\n%swant %s", args, out, pattern)
		}
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(node.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	last := map[string]*kmsg.StreamsGroupHeartbeatResponse{}
	// beat acknowledges the last assignment, and reports a lag of 50,000 records for each warm-up task.
	beat := func(members ...string) {
		t.Helper()
		for _, member := range members {
			q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
			q.Group, q.MemberID, q.TaskOffsets = "app", member, []kmsg.TaskOffset{}
			if a := last[member]; a != nil {
				q.MemberEpoch, q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = a.MemberEpoch, a.ActiveTasks, a.StandbyTasks, a.WarmupTasks
			} else {
				q.RebalanceTimeoutMillis, q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = 60_000, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
				q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
					{SubtopologyID: "0", SourceTopics: []string{"t", "narrow"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "app-changelog"}}},
				}}
			}
			for _, tasks := range q.WarmupTasks {
				for _, p := range tasks.Partitions {
					q.TaskOffsets = append(q.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "0", Partition: p})
					q.TaskEndOffsets = append(q.TaskEndOffsets, kmsg.TaskOffset{SubtopologyID: "0", Partition: p, Offset: 50_000})
				}
			}
			if last[member], err = q.RequestWith(t.Context(), c.SeedBrokers()[0]); err != nil || last[member].ErrorCode != 0 {
				t.Fatal(last[member], err)
			}
		}
	}
	want("", "config", "set", "group", "app", "streams.initial.rebalance.delay.ms=0")
	sh.Fails(t, 2, "group.streams.max.standby.replicas", with("config", "set", "group", "app", "streams.num.standby.replicas=3")...)
	if _, err := kadm.NewClient(c).FetchOffsets(t.Context(), "app"); err != nil { // it waits for the coordinator
		t.Fatal(err)
	}
	want("", "topic", "create", "narrow", "--partitions", "1")
	beat("old")
	want(`(?s)NotReady\nproblem +These source topics do not exist: t\.`, "group", "describe", "app")
	want("", "topic", "create", "t", "--partitions", "4")
	beat("old", "old", "old", "new", "new")
	want(`(?s)Reconciling.*\nnew .* 0_2,0_3 +100000 +warms-up\nold .* narrow:0;t:0,1,2,3 +0_0..0_3 .* holds-up\n`, "group", "describe", "app")
	want(`"warmup": ?{\s*"0": ?\[\s*2,`, "group", "describe", "app", "--format", "json")
	want(`app +streams +Reconciling +2`, "group", "list")
	sh.Must(t, "one\n", with("produce", "t")...)
	want(`"uncommitted": ?1\b`, "group", "list", "--lag", "--format", "json")
	want("", "topic", "alter", "t", "--partitions", "6")
	beat("old")
	want(`problem +The partition counts .*: app-changelog has 4, narrow has 1, t has 6\.`, "group", "describe", "app")
	sh.Fails(t, 2, "has members (2)", with("group", "reset", "app", "--topic", "t", "--to", "start", "--execute")...)
	want("^removed member new\nremoved member old\n$", "group", "kick", "app", "--all")
	want("", "group", "reset", "app", "--topic", "t", "--to", "start", "--execute")
	want(`app +streams +Empty +0`, "group", "list")
	want("deleted", "group", "delete", "app")
}
