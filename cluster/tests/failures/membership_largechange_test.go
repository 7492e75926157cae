package failures

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A change of the metadata that needs several log entries takes effect completely, and survives a
// restart. A value that is too large for one entry is refused, and the old value stays.
func TestLargeChanges(t *testing.T) {
	tier.Second(t)
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	admin := kadm.NewClient(nodetest.Client(t, b))
	value := strings.Repeat("0:1,", 15_000) + "0:1"
	// set sets the value on each of the topics, in one request. franz-go would not send so long a string.
	set := func(topics ...string) []message.IncrementalAlterConfigsResponseResource {
		var request message.IncrementalAlterConfigsRequest
		var response message.IncrementalAlterConfigsResponse
		setting := []message.IncrementalAlterConfigsRequestConfig{{Name: "leader.replication.throttled.replicas", Value: &value}}
		for _, name := range topics {
			request.Resources = append(request.Resources, message.IncrementalAlterConfigsRequestResource{ResourceType: int8(kmsg.ConfigResourceTypeTopic), ResourceName: name, Configs: setting})
		}
		nodetest.DialRaw(t, b).RoundTrip(1, &request, &response)
		return response.Resources
	}
	topics := []string{"t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8"}
	if _, err := admin.CreateTopics(nodetest.Context(t), 1, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}
	for _, r := range set(topics...) { // half a megabyte
		if r.ErrorCode != wire.ErrNone {
			t.Fatal(r.ErrorCode)
		}
	}
	allSet := func(n *kraftgotest.Node) bool {
		configs, err := kadm.NewClient(nodetest.Client(t, n)).DescribeTopicConfigs(nodetest.Context(t), topics...)
		if err != nil {
			t.Fatal(err)
		}
		equal := 0
		for _, c := range configs {
			for _, v := range c.Configs {
				if v.Key == "leader.replication.throttled.replicas" && v.MaybeValue() == value {
					equal++
				}
			}
		}
		return equal == len(topics)
	}
	for _, n := range []*kraftgotest.Node{a, b} {
		wait.Until(t, "all settings are in force", func() bool { return allSet(n) })
	}
	value += strings.Repeat(",0:1", 20_000)
	for _, r := range set("t1") {
		if r.ErrorCode != wire.ErrInvalidRequest || !strings.Contains(*r.ErrorMessage, "too long") {
			t.Errorf("a value that is too long: got %+v, want INVALID_REQUEST", r)
		}
	}
	value = strings.Repeat("0:1,", 15_000) + "0:1" // the old one, with which allSet compares
	a.Restart()
	b.Restart()
	for _, n := range []*kraftgotest.Node{a, b} {
		wait.Until(t, "all settings are in force after a restart", func() bool { return allSet(n) })
	}
}
