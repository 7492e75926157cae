package declare

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// secretiveBroker has a topic with a secret setting, as the brokers of some vendors do.
type secretiveBroker struct{}

func (secretiveBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "a", Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: "vendor.key", IsSensitive: true, Source: kmsg.ConfigSourceDynamicTopicConfig},
			{Name: "vendor.new.key", IsSensitive: true, Source: kmsg.ConfigSourceDefaultConfig},
		},
	}}}, nil
}

func TestSecretSettingsAreSetOnceAndNeverShown(t *testing.T) {
	var have described
	if err := describe(t.Context(), secretiveBroker{}, config.Topic, []query{{name: "a"}}, false, func(_ string, d described) { have = d }); err != nil {
		t.Fatal(err)
	}
	p := &planner{plan: &Plan{}}
	want := mustLoad(t, "topics: [{name: a, settings: {vendor.key: first, vendor.new.key: second}}]").topics[0].settings
	change := p.compareSettings(&Change{Kind: "topic", Name: "a", step: alterTopics}, want, have)
	if change == nil || len(change.settings) != 1 || change.settings[0].value != "second" || strings.Contains(change.String(), "second") {
		t.Errorf("the change is %v, want one that sets only vendor.new.key, and hides its value", change)
	}
	if notes := p.plan.Notes.Error(); !strings.Contains(notes, "vendor.key of topic a stays") {
		t.Errorf("the notes are %q, want one about vendor.key", notes)
	}
	e := &exporter{}
	if got := e.exportedSettings(config.Topic, "a", have); len(got) != 0 || len(e.gaps) != 1 || !strings.Contains(e.gaps[0], "vendor.key of topic a is missing") {
		t.Errorf("exported %v with the gaps %q, want no setting and a gap for vendor.key", got, e.gaps)
	}
}
