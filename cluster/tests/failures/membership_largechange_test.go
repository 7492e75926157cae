package failures

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// A change of the metadata that needs several log entries takes effect completely, and survives a
// restart. A value that is too large for one entry is refused, and the old value stays.
func TestLargeChanges(t *testing.T) {
	tier.Second(t)
	a := kraftgotest.Start(t, nil)
	b := a.Join(nil)
	admin := kadm.NewClient(nodetest.Client(t, b))
	value := strings.Repeat("0:1,", 15_000) + "0:1"
	// set sets the value on each of the topics, in one request.
	set := func(topics ...string) kadm.AlterConfigsResponses {
		altered, err := admin.AlterTopicConfigs(nodetest.Context(t), []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: &value}}, topics...)
		if err != nil {
			t.Fatal(err)
		}
		return altered
	}
	topics := []string{"t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8"}
	if _, err := admin.CreateTopics(nodetest.Context(t), 1, 1, nil, topics...); err != nil {
		t.Fatal(err)
	}
	for _, r := range set(topics...) { // half a megabyte
		if r.Err != nil {
			t.Fatal(r.Err)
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
		if r.Err != kerr.InvalidRequest || !strings.Contains(r.ErrMessage, "too long") {
			t.Errorf("a value that is too long: got %v %q, want INVALID_REQUEST", r.Err, r.ErrMessage)
		}
	}
	value = strings.Repeat("0:1,", 15_000) + "0:1" // the old one, with which allSet compares
	a.Restart()
	b.Restart()
	for _, n := range []*kraftgotest.Node{a, b} {
		wait.Until(t, "all settings are in force after a restart", func() bool { return allSet(n) })
	}
}
