package main

import (
	"slices"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

// 'topic elect' makes preferred replicas leaders again, if they are in sync.
func TestTopicElect(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	sh := newShell(t)
	one := sh.startBroker(t, map[string]string{"auto.leader.rebalance.enable": "false"})
	two := one.Join(nil)
	sh.must(t, "", "topic", "create", "t", "--partitions", "4", "--replicas", "2")
	sh.waitForTopic(t, "t")
	if got := sh.must(t, "", "topic", "elect", "t"); got != "0 elected, 4 need no election\n" {
		t.Errorf("got %q, want '0 elected, 4 need no election'", got)
	}
	two.Stop()
	sh.fails(t, 2, "preferred leader was not available", "topic", "elect", "t")
	two.Move() // starts broker 2 again, on other ports
	for end := time.Now().Add(30 * time.Second); ; {
		p := parse[[]operate.TopicDescription](t, sh.must(t, "", "topic", "describe", "t", "--format", "json"))[0].Partitions
		if !slices.ContainsFunc(p, func(d operate.PartitionDescription) bool { return len(d.InSync) != 2 }) {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("after 30 s the partitions are %+v; want 2 replicas in sync in each", p)
		}
	}
	// Broker 2 is the preferred leader of two of the four partitions. With --all, the response has
	// only the partitions that needed an election.
	if got := sh.must(t, "", "topic", "elect", "--all"); got != "2 elected, 0 need no election\n" {
		t.Errorf("got %q, want '2 elected, 0 need no election'", got)
	}
	if got := sh.must(t, "", "topic", "elect", "t:0", "t:1", "--unclean"); got != "0 elected, 2 need no election\n" {
		t.Errorf("got %q, want '0 elected, 2 need no election'", got)
	}
	sh.fails(t, 1, "Either names, or --all", "topic", "elect")
	sh.fails(t, 2, "topic none does not exist", "topic", "elect", "none")
	sh.fails(t, 2, "t:9", "topic", "elect", "t:9")
}
