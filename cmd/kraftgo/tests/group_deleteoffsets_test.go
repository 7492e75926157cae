package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestDeleteWithATopicKeepsTheOtherOffsets(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"})
	wantOffsets := func(group, want string) {
		t.Helper()
		if got := sh.Must(t, "", "group", "export", group); got != want {
			t.Fatalf("group %s has the offsets %q, want %q", group, got, want)
		}
	}
	sh.Ends(t, 0, "", "topic create old --partitions 3")
	sh.Ends(t, 0, "", "topic create live --partitions 1")
	sh.Ends(t, 0, "", "group reset g --topic old --topic live --to start --yes")
	for _, malformed := range []string{"", "old:", ":0", "old:0,", "old:-1", "old:4294967296"} {
		sh.Fails(t, 1, "want a topic", "group", "delete", "g", "--topic", malformed)
	}
	sh.Ends(t, 2, "", "group delete g --topic old:1,3", "no partition 3")
	sh.Ends(t, 2, "", "group delete g --topic missing", "does not exist")
	sh.Ends(t, 2, "", "group delete missing --topic old", "the group does not exist")
	sh.Ends(t, 0, "", "group delete g --topic old:0,2", "deleted the offsets of group g in old:0,2")
	wantOffsets("g", "live,0,0\nold,1,0\n")

	sh.Start(t, "consume", "live", "--group", "g")
	sh.WaitForOutput(t, "Stable", "group", "list")
	sh.Ends(t, 2, "", "group delete g --topic live --topic old", "subscribe to the topic", "deleted the offsets of group g in old")
	wantOffsets("g", "live,0,0\n")

	sh.Ends(t, 0, "", "group reset workers --share --topic old --topic live --to start --yes")
	sh.Ends(t, 2, "", "group delete workers --topic live:0", "by partition")
	sh.Ends(t, 0, "", "group delete workers --topic old")
	wantOffsets("workers", "live,0,0\n")
}
