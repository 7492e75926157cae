package tests

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'topic elect' makes preferred replicas leaders again, if they are in sync.
func TestTopicElect(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	sh := commandtest.NewShell(t)
	one := sh.StartBroker(t, map[string]string{"auto.leader.rebalance.enable": "false"})
	two := one.Join(nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "4", "--replicas", "2")
	sh.WaitForTopic(t, "t")
	if got := sh.Must(t, "", "topic", "elect", "t"); got != "0 elected, 4 need no election\n" {
		t.Errorf("got %q, want '0 elected, 4 need no election'", got)
	}
	two.Stop()
	sh.Fails(t, 2, "preferred leader was not available", "topic", "elect", "t")
	two.Start()
	for end := time.Now().Add(30 * time.Second); ; {
		p := commandtest.Parse[[]operate.TopicDescription](t, sh.Must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions
		if !slices.ContainsFunc(p, func(d operate.PartitionDescription) bool { return len(d.InSync) != 2 }) {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("after 30 s the partitions are %+v; want 2 replicas in sync in each", p)
		}
	}
	// Broker 2 is the preferred leader of two of the four partitions. With --all, the response has
	// only the partitions that needed an election.
	if got := sh.Must(t, "", "topic", "elect", "--all"); got != "2 elected, 0 need no election\n" {
		t.Errorf("got %q, want '2 elected, 0 need no election'", got)
	}
	if got := sh.Must(t, "", "topic", "elect", "t:0", "t:1", "--unclean"); got != "0 elected, 2 need no election\n" {
		t.Errorf("got %q, want '0 elected, 2 need no election'", got)
	}
	sh.Fails(t, 1, "Either names, or --all", "topic", "elect")
	sh.Fails(t, 2, "topic none does not exist", "topic", "elect", "none")
	sh.Fails(t, 2, "t:9", "topic", "elect", "t:9")
}
