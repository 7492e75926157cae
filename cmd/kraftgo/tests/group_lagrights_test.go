package tests

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestTheCallsForLagsShowOnlyTopicsThatAUserMayDescribe(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	login := sh.StartWithACLs(t)
	sh.Ends(t, 0, "", "topic create open hidden --partitions 1")
	for _, topic := range []string{"open", "hidden"} {
		sh.Ends(t, 0, "a\n", "produce "+topic)
		sh.Ends(t, 0, "", "group reset reads-"+topic+" --topic "+topic+" --to start --yes")
	}
	sh.Ends(t, 0, "", "user add ann --password-file "+commandtest.WritePrivate(t, t.TempDir(), "password", "correct horse battery"))
	sh.Ends(t, 0, "", "acl grant ann describe topic open")
	sh.Ends(t, 0, "", "acl grant ann describe group *")
	client, err := kgo.NewClient(kgo.SeedBrokers(login), kgo.SASL(scram.Auth{User: "ann", Pass: "correct horse battery"}.AsSha512Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	broker := client.SeedBrokers()[0]

	for topic, want := range map[string][]string{"open": {"reads-open"}, "hidden": {"reads-hidden", "reads-open"}} {
		request := kmsg.NewPtrListGroupsRequest()
		admincall.WithOffsetsIn.Set(&request.UnknownTags, topic)
		response, err := request.RequestWith(t.Context(), broker)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, g := range response.Groups {
			got = append(got, g.Group)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the groups with offsets in %s are %q, want %q", topic, got, want)
		}
	}

	for _, c := range []struct {
		topic, offsets string
		wantTimestamps int
	}{{"open", "[-5,0,1,9223372036854775807]", 4}, {"open", "[0", 0}, {"hidden", "[0]", 0}} {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Timestamp = -1
		partition.UnknownTags.Set(admincall.Unread.Request.Tag, append([]byte{byte(len(c.offsets) + 1)}, c.offsets...))
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: c.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
		response, err := request.RequestWith(t.Context(), broker)
		if err != nil {
			t.Fatal(err)
		}
		answer := &response.Topics[0].Partitions[0]
		timestamps, _ := admincall.Unread.Response.Get(&answer.UnknownTags) // none after a refusal
		// A slow machine may end the response early, but not before its first timestamp.
		if isRefused := c.wantTimestamps == 0; (answer.ErrorCode != 0) != isRefused || (len(timestamps) == 0) != isRefused || len(timestamps) > c.wantTimestamps {
			t.Errorf("the offsets %s of %s get the error %d and %d timestamps, want %d timestamps", c.offsets, c.topic, answer.ErrorCode, len(timestamps), c.wantTimestamps)
		}
	}
}
