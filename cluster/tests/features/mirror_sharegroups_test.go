package features

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/groups"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func TestShareGroupsGoOnAtTheirStartOffsets(t *testing.T) {
	wait.Long(t)
	source, target := newSites(t)
	source.create("t", 1)
	source.write("t", "a=1", "b=2", "c=3")
	start := func(group string, offset int64) {
		source.check(groups.ResetShareOffsets(source.ctx, source.Client, group, []groups.OffsetChange{{Topic: "t", New: offset}}))
	}
	awaitStart := func(group, want string) {
		t.Helper()
		target.awaitText(want, func() string {
			described, _ := groups.Describe(target.ctx, target.Client, groups.Group{Group: group, Type: groups.ShareGroup})
			for _, p := range described.Offsets {
				return fmt.Sprint("at ", *p.Committed)
			}
			return "nowhere"
		})
	}
	read := func(group string) (offsets []int64) {
		member := target.newClient(kgo.ShareGroup(group), kgo.ConsumeTopics("t"))
		defer member.Close()
		for _, r := range member.PollFetches(target.ctx).Records() {
			r.Ack(kgo.AckAccept)
			offsets = append(offsets, r.Offset)
		}
		target.check(member.FlushAcks(target.ctx))
		return offsets
	}
	for _, group := range []string{"workers", "tried", "gone"} {
		start(group, 1)
	}
	start("done", 3)
	target.mirror(source, mirrors.Options{})
	awaitStart("tried", "at 1")
	awaitStart("gone", "at 1")
	start("workers", 2)
	awaitStart("workers", "at 2")

	read("tried")
	target.wantRefusal("the group tried has read further here")
	_, err := groups.Delete(target.ctx, target.Client, "tried")
	target.check(err)
	_, err = groups.Delete(source.ctx, source.Client, "gone")
	source.check(err)
	if got := fmt.Sprint(target.cutOver().NotCarried); !strings.Contains(got, "group workers: it gets the offsets 2 to 2 of t-0 here") || strings.Contains(got, "group done") || strings.Contains(got, "group gone") {
		t.Errorf("the cut-over reports %s, want the offsets that the group workers gets, and nothing about the groups done and gone", got)
	}
	awaitStart("gone", "nowhere")
	awaitStart("tried", "at 1")
	if got := fmt.Sprint(read("workers")); got != "[2]" {
		t.Errorf("after the cut-over the group gets the offsets %s, want [2]", got)
	}
}

func TestShareGroupWithoutAStartOffsetGetsItsSettings(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	source.check(groups.ResetShareOffsets(source.ctx, source.Client, "g", []groups.OffsetChange{{Topic: "t"}}))
	group := operate.Resource{Type: 32, Name: "g"}
	source.check(source.ChangeSettings(source.ctx, group, []operate.SettingChange{{Name: "share.auto.offset.reset", Value: new("earliest")}}))
	editResponses(proxy, func(a *kmsg.DescribeShareGroupOffsetsResponse) { a.Groups[0].Topics[0].Partitions[0].StartOffset = -1 })
	target.mirror(source, mirrors.Options{})
	target.cutOver()
	response, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: group.Type, ResourceName: "g", ConfigNames: []string{"share.auto.offset.reset"}}}}).RequestWith(target.ctx, target.client)
	target.check(err)
	if got := *response.Resources[0].Configs[0].Value; got != "earliest" {
		t.Errorf("the group begins at %s here, want earliest as at the source", got)
	}
}
