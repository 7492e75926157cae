package features

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func TestGroupsThatTheSourceDoesNotList(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	source.write("t", "a=1")
	source.commit("shop.billing", "t", 1)
	proxy.edit.Store(new(func(_ kmsg.Request, a kmsg.Response) bool {
		switch a := a.(type) {
		case *kmsg.ListGroupsResponse:
			a.Groups = nil
		case *kmsg.DescribeGroupsResponse:
			a.Groups[0].ErrorCode = kerr.GroupAuthorizationFailed.Code
		}
		return true
	}))
	plan := target.mirror(source, mirrors.Options{})
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: time.Millisecond, DryRun: true})
	for _, text := range []string{fmt.Sprint(plan.NotCarried), fmt.Sprint(result.NotCarried, err), target.status()} {
		if !strings.Contains(text, "lacks Describe on some or all groups") {
			t.Errorf("got %s, want that groups may be missing, and why", text)
		}
	}
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), Groups: `none|shop\.billing`}, nil))
	if result := target.cutOver(); !slices.Equal(result.Groups, []string{"shop.billing"}) || target.committed("shop.billing", "t") != "<1 m> <nil>" {
		t.Errorf("the cut-over has the result %+v, want that the named group has its offset", result)
	}
}

func TestTopicsThatTheSourceDoesNotList(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	editResponses(proxy, func(a *kmsg.MetadataResponse) { // as for a user with rights only on t
		for i := range a.Topics {
			if a.Topics[i].ErrorCode == kerr.UnknownTopicOrPartition.Code {
				a.Topics[i].ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
		}
	})
	plan := target.mirror(source, mirrors.Options{})
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: time.Millisecond, DryRun: true})
	for _, text := range []string{fmt.Sprint(plan.NotCarried), fmt.Sprint(result.NotCarried, err), target.status()} {
		if !strings.Contains(text, "lacks Describe on some or all topics") {
			t.Errorf("got %s, want that topics may be missing, and why", text)
		}
	}
	named := mirrors.Options{Servers: source.servers(), Topics: "t|secret"}
	if plan, err := mirrors.Create(target.ctx, target.Client, "other", named, nil, true); err != nil || fmt.Sprint(plan.MissingRights) != "[Read on the topics secret]" {
		t.Errorf("the plan is %+v, %v; want that a right on the named topic is missing", plan, err)
	}
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, named, nil))
	if result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: time.Millisecond}); !strings.Contains(fmt.Sprint(result.Refusals), "hides topic secret") {
		t.Errorf("the cut-over has the result %+v, %v; want a refusal that names the hidden topic", result, err)
	}
}

func TestOtherUsersOfTheSourceAreNamed(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	editResponses(proxy, func(a *kmsg.ListGroupsResponse) {
		a.Groups = []kmsg.ListGroupsResponseGroup{
			{Group: "workers", ProtocolType: "connect", GroupState: "Stable"}, {Group: "stopped", ProtocolType: "connect", GroupState: "Empty"},
			{Group: "registry", ProtocolType: "sr", GroupState: "Stable"}, {Group: "app", GroupType: "streams", GroupState: "Empty"},
		}
	})
	var names []string
	for _, o := range target.mirror(source, mirrors.Options{}).NotCarried {
		names = append(names, o.Name)
	}
	if want := []string{"registry", "workers"}; !slices.Equal(names, want) {
		t.Errorf("the plan names %q, want %q", names, want)
	}
}

func TestSettingsOfGroupsAreCopied(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	source.commit("g", "t", 0)
	group := operate.Resource{Type: 32, Name: "g"}
	source.check(source.ChangeSettings(source.ctx, group, []operate.SettingChange{
		{Name: "share.isolation.level", Value: new("read_committed")}, {Name: "errors.deadletterqueue.topic.name", Value: new("dlq.g")}, {Name: "share.delivery.count.limit", Value: new("3")},
	}))
	target.check(target.ChangeSettings(target.ctx, group, []operate.SettingChange{{Name: "share.delivery.count.limit", Value: new("4")}}))
	target.mirror(source, mirrors.Options{})
	settings := func() (text string) {
		response, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: group.Type, ResourceName: "g"}}}).RequestWith(target.ctx, target.client)
		target.check(err)
		var list []string
		for _, c := range response.Resources[0].Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				list = append(list, *c.Value)
			}
		}
		slices.Sort(list)
		return fmt.Sprint(list)
	}
	target.awaitText("[4 read_committed]", settings)
	target.awaitText("only with --acls", target.status)
	source.check(source.ChangeSettings(source.ctx, group, []operate.SettingChange{{Name: "share.isolation.level"}}))
	target.check(mirrors.Alter(target.ctx, target.Client, mirrorName, mirrors.Options{Servers: source.servers(), ACLs: true}, nil))
	if result := target.cutOver(); settings() != "[4 dlq.g]" || !strings.Contains(fmt.Sprint(result.NotCarried), "a value of its own") {
		t.Errorf("the group has %s after the cut-over %+v, want its own limit and the dead letter topic", settings(), result)
	}
}

func TestCopiedDeadLetterSettingsGiveNoRightToRead(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	source.commit("g", "t", 0)
	source.check(source.ChangeSettings(source.ctx, operate.Resource{Type: 32, Name: "g"}, []operate.SettingChange{
		{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.g")}, {Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
	}))
	target.mirror(source, mirrors.Options{ACLs: true})
	target.awaitText("that User:kraftgo-mirror-"+mirrorName+" may read", target.status)
	if result := target.cutOver(); !strings.Contains(fmt.Sprint(result.NotCarried), "the permission to copy records") { // by now from the stored author alone
		t.Errorf("the cut-over names %+v, want that the letters have content only by the mirror's rights", result.NotCarried)
	}
}

func TestVendorsAndExcludedNamesAreLeftOut(t *testing.T) {
	source, target := newSites(t)
	for _, topic := range []string{"t", "scratch", "__amazon_msk_canary", "_schemas", "_confluent-ksql-default__command_topic"} {
		source.create(topic, 1)
	}
	for _, group := range []string{"g", "trial", "amazon.msk.canary.group.broker-1"} {
		source.commit(group, "t", 0)
	}
	for want, o := range map[string]mirrors.Options{
		"[_confluent-ksql-default__command_topic _schemas t] [g] 2":            {Exclude: "scr.*", ExcludeGroups: "trial"},
		"[__amazon_msk_canary t] [amazon.msk.canary.group.broker-1 g trial] 0": {Topics: "t|__amazon.*", Groups: ".*"},
	} {
		o.Servers = source.servers()
		plan, err := mirrors.Create(target.ctx, target.Client, mirrorName, o, nil, true)
		var topics []string
		for _, t := range plan.Topics {
			topics = append(topics, t.Topic)
		}
		if got := fmt.Sprint(topics, plan.Groups, len(plan.NotCarried)); got != want {
			t.Errorf("with %+v, the plan has the topics, groups and omissions %s (%v), want %s", o, got, err, want)
		}
	}
}

func TestLimitsThatTheSourceDoesNotReport(t *testing.T) {
	source, proxy, target := newProxiedSites(t)
	source.create("t", 1)
	editResponses(proxy, func(a *kmsg.DescribeConfigsResponse) {
		a.Resources[0].Configs = []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: "message.timestamp.difference.max.ms", Value: new("7200000")}, {Name: "remote.storage.enable", Value: new("true"), Source: kmsg.ConfigSourceDynamicTopicConfig},
		}
	})
	plan := target.mirror(source, mirrors.Options{})
	if text := fmt.Sprint(plan.NotCarried); plan.Bytes != -1 || !strings.Contains(text, "it is tiered") || !strings.Contains(text, "kept for ever") {
		t.Errorf("the plan is %+v, want an unknown size, and notes about that and the retention", plan)
	}
	if got := target.TopicSetting(target.ctx, "t", "retention.ms") + " " + target.TopicSetting(target.ctx, "t", "message.timestamp.after.max.ms"); got != "-1 7200000" {
		t.Errorf("retention and the limit for timestamps are %s, want none and that of the source", got)
	}
}

func TestCutOverWaitsForTheClients(t *testing.T) {
	source, target := newSites(t)
	source.create("t", 1)
	endTransaction := source.transaction("x", "t", "a")
	end := sync.OnceFunc(func() { endTransaction(kgo.TryCommit) })
	target.mirror(source, mirrors.Options{})
	var waited []string
	result, err := mirrors.CutOver(target.ctx, target.Client, mirrorName, mirrors.CutOverOptions{Quiet: 100 * time.Millisecond, Wait: true, OnWait: func(waiting []string) {
		waited = append(waited, waiting...)
		end()
	}})
	if err != nil || len(result.Topics) != 1 || !strings.Contains(fmt.Sprint(waited), "a transaction is open") {
		t.Errorf("the cut-over returns %+v, %v after waiting for %q; want that it waits for the transaction", result, err, waited)
	}
}
