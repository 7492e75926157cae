package tests

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestCommandsForConsumerGroups(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := kraftgotest.Start(t, nil)
	with := func(args ...string) []string { return append(args, "-b", node.Client()) }
	want := func(pattern, stdin string, args ...string) {
		t.Helper()
		if out := sh.Must(t, stdin, with(args...)...); !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%v: got\n%swant %s", args, out, pattern)
		}
	}
	want("", "", "topic", "create", "t", "--partitions", "2")
	want("", "one\n", "produce", "t")
	want("^one\n$", "", "consume", "t", "--group", "g", "--group-protocol", "consumer", "--count", "1")
	want(`g +consumer +Empty +0`, "", "group", "list")
	want("", "", "config", "set", "group", "g", "consumer.session.timeout.ms=50000")
	want(`consumer.session.timeout.ms +50000 +group`, "", "config", "get", "group", "g")

	c, err := kgo.NewClient(kgo.SeedBrokers(node.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, member := range []string{"slow", "next"} {
		q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		q.Group, q.MemberID, q.InstanceID, q.RebalanceTimeoutMillis = "g", member, new(member+"-pod"), 60_000
		q.SubscribedTopicNames, q.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		if a, err := q.RequestWith(t.Context(), c); err != nil || a.ErrorCode != 0 {
			t.Fatal(a, err)
		}
	}
	want(`(?s)Reconciling.*next .* t:1 +consumer +waits\nslow .* t:0,1 +t:0 +consumer +holds-up\n`, "", "group", "describe", "g")
	want("", "", "config", "set", "brokers", "group.coordinator.rebalance.protocols=classic")
	sh.Fails(t, 2, "rebalance.protocols lacks consumer", with("consume", "t", "--group", "h", "--group-protocol", "consumer", "--count", "1")...)
	want(`g +consumer +Reconciling +2`, "", "group", "list")
	sh.Fails(t, 2, "has members (2)", with("group", "reset", "g", "--topic", "t", "--to", "start", "--execute")...)
	sh.Ends(t, 2, "", "group reset g --topic t --to start -b "+node.Client(), "COMMITTED", "has members (2)", "'kraftgo group kick g --all'")
	sh.Fails(t, 2, "has no member nobody", with("group", "kick", "g", "slow", "nobody")...)
	sh.Fails(t, 1, "either members or --all", with("group", "kick", "g")...)
	want("^would remove member slow\n$", "", "group", "kick", "g", "slow-pod", "--dry-run")
	want("^removed member slow\n$", "", "group", "kick", "g", "slow-pod")
	want("^removed member next\n$", "", "group", "kick", "g", "--all")
	want("", "", "group", "reset", "g", "--topic", "t", "--to", "start", "--execute")
	want("deleted", "", "group", "delete", "g")
	sh.Fails(t, 1, "want classic or consumer", with("consume", "t", "--group", "g", "--group-protocol", "new")...)
}
