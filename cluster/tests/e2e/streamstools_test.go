package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// Kafka's own tools list, describe, reset and delete streams groups.
func TestClientToolsWithStreamsGroups(t *testing.T) {
	tier.Second(t)
	k, c := kafkaTools(t), startTxnCluster(t)
	client := c.client()
	defer client.Close()
	admin := kadm.NewClient(client)
	const groups, changelog = "streams.StreamsGroupCommand", streamsGroup + "-store-changelog"
	with := func(args ...string) []string { return append([]string{"--bootstrap-server", c.servers}, args...) }
	ofGroup := func(args ...string) []string { return with(append(args, "--group", streamsGroup)...) }
	if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "lines"); err != nil {
		t.Fatal(err)
	}
	k.run(strings.Repeat("line\n", 100), "ConsoleProducer", with("--topic", "lines"), nil)
	k.run("", "FeatureCommand", with("describe"), []string{`streams.version\s+SupportedMinVersion: 0\s+SupportedMaxVersion: 1\s+FinalizedVersionLevel: 1`})
	k.run("", "kafka.admin.ConfigCommand", ofGroup("--alter", "--add-config", "streams.session.timeout.ms=60000"), []string{"Completed"})
	var offsets kadm.Offsets
	offsets.AddOffset("lines", 0, 30, -1)
	eventually(t, "the group has an offset", func() error { return admin.CommitAllOffsets(t.Context(), streamsGroup, offsets) })

	none := []kmsg.TaskIDs{}
	member := &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroup, MemberID: "member", ProcessID: new("process"), RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"lines"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog}}},
		}},
	}
	heartbeat := func() error {
		response, err := askCoordinator(t.Context(), client, member)
		if err != nil {
			return err
		}
		r := response.(*kmsg.StreamsGroupHeartbeatResponse)
		if r.ErrorCode == 0 {
			member.MemberEpoch, member.Topology = r.MemberEpoch, nil
		}
		if r.ActiveTasks != nil {
			member.ActiveTasks = r.ActiveTasks
		}
		return kerr.ErrorForCode(r.ErrorCode)
	}
	eventually(t, "the member has its task", func() error {
		if err := heartbeat(); err != nil || len(member.ActiveTasks) == 0 {
			return errors.Join(err, fmt.Errorf("it has epoch %d and no task", member.MemberEpoch))
		}
		return nil
	})
	// Each tool takes seconds, so the member sends a heartbeat before it.
	withMember := func(class string, args []string, want ...string) {
		t.Helper()
		eventually(t, "a heartbeat succeeds", heartbeat)
		k.run("", class, args, want)
	}
	withMember("GroupsCommand", with("--list"), `labels +Streams +streams`)
	withMember(groups, with("--list", "--state"), `labels +Stable`)
	withMember(groups, ofGroup("--describe", "--state", "--verbose"), `labels +\S+ +\(\d+\) +Stable +\d+ +\d+ +1\s`)
	withMember(groups, ofGroup("--describe", "--members", "--verbose"), `labels .* member .* process +kgo +ACTIVE: 0:\[0\]; TARGET-ACTIVE: 0:\[0\];`)
	withMember(groups, ofGroup("--describe", "--offsets", "--verbose"), `labels +lines +0 +30 +\S+ +100 +70\s`)
	if text, _ := k.tryRun("", groups, ofGroup("--delete")...); !strings.Contains(text, "not EMPTY") {
		t.Errorf("delete a group with a member: want a refusal, got\n%s", text)
	}
	member.MemberEpoch = -1
	eventually(t, "the member has left", heartbeat)

	k.run("", groups, ofGroup("--reset-offsets", "--all-input-topics", "--to-latest", "--dry-run"), []string{`labels +lines +0 +100\s`})
	k.run("", groups, ofGroup("--reset-offsets", "--input-topic", "lines", "--shift-by", "5", "--execute"), []string{`labels +lines +0 +35\s`})
	if fetched, err := admin.FetchOffsets(t.Context(), streamsGroup); err != nil || fetched["lines"][0].At != 35 {
		t.Errorf("after the reset, the offsets are %v (%v), want 35", fetched, err)
	}
	k.run("", groups, ofGroup("--delete-offsets", "--input-topic", "lines"), []string{`lines +0 +Successful`})
	k.run("", groups, ofGroup("--delete", "--delete-all-internal-topics"), []string{`'labels'.* was successful`})
	if text := k.run("", groups, with("--list"), nil); strings.Contains(text, streamsGroup) {
		t.Errorf("the deleted group is still listed:\n%s", text)
	}
	if text := k.run("", "TopicCommand", with("--list"), []string{"lines"}); strings.Contains(text, changelog) {
		t.Errorf("the changelog of the deleted group is still listed:\n%s", text)
	}
}
