package tests

import (
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'node drain' replaces the replicas of a broker that was removed. A plan of 'reassign plan
// --spread' replaces them too, and does not move healthy replicas of the same partitions.
func TestReplicasOfARemovedBrokerAreReplaced(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, nil)
	one.Join(nil)
	three := one.Join(nil)
	one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "8", "--replicas", "3")
	sh.WaitForTopic(t, "t")
	sh.Must(t, strings.Repeat("some text\n", 5000), "produce", "t")
	three.Stop()
	sh.WaitForAgreement(t)
	sh.Must(t, "", "node", "remove", "3", "--force")
	one.Join(nil)
	var plan planReport
	sh.WaitForQuorum(t, "a plan that uses broker 5", func(operate.Quorum) bool {
		plan = commandtest.Parse[planReport](t, sh.Must(t, "", "reassign", "plan", "--spread", "--format", "json"))
		return slices.ContainsFunc(plan.Moves, func(m moves.Move) bool { return slices.Contains(m.To, 5) })
	})
	for _, m := range plan.Moves {
		if slices.Contains(m.To, 3) {
			t.Errorf("the plan leaves %s-%d on the removed broker 3: %v -> %v", m.Topic, m.Partition, m.From, m.To)
		}
		if slices.Contains(m.From, 3) && len(slices.DeleteFunc(slices.Clone(m.From), func(id int32) bool { return slices.Contains(m.To, id) })) != 1 {
			t.Errorf("the plan moves a healthy replica of %s-%d in addition to the lost one: %v -> %v", m.Topic, m.Partition, m.From, m.To)
		}
	}
	// The 8 partitions had 24 replicas on 4 brokers, so broker 3 held 6 of them.
	if drain := commandtest.Parse[planReport](t, sh.Must(t, "", "reassign", "plan", "--drain", "3", "--format", "json")); len(drain.Moves) != 6 {
		t.Errorf("--drain 3 moves %d partitions, want the 6 that broker 3 held", len(drain.Moves))
	}
	if stdout, _, _ := sh.Run("", "cluster", "health"); !strings.Contains(stdout, "broker 3 was removed, and 6 replicas are assigned to it: 'kraftgo node drain 3'") {
		t.Errorf("'cluster health' does not name the command that replaces the replicas:\n%s", stdout)
	}
	if _, stderr, code := sh.Run("", "node", "drain", "3", "--watch"); code != 0 || !strings.Contains(stderr, "broker 3 holds nothing") {
		t.Fatalf("exit %d, want 0; got\n%s\nwant a text with %q", code, stderr, "broker 3 holds nothing")
	}
	if got := holders(t, sh, "t"); slices.Contains(got, 3) {
		t.Errorf("held by %v, want no replica on broker 3", got)
	}
	sh.Fails(t, 2, "broker 3 is not registered", "node", "drain", "3")
	sh.Must(t, "", "cluster", "health")
}
