package tests

import (
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestAGroupWithoutOffsetsIsNotCalledCaughtUp(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	q := sh.NewQueue(t)
	q.Must("topic alter TOPIC --partitions 2")
	q.Must("group reset GROUP --topic TOPIC:0 --to start --yes")
	q.Want("group reset GROUP --topic TOPIC:0,1 --shift 1", 2, "has no committed offset to move in TOPIC:1")
	q.Must("group delete GROUP --topic TOPIC")
	q.Want("group list --lag", 0, "GROUP classic Empty 0 - -")
}

func TestGroupsAreListedBesideAnUnreachableBroker(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, map[string]string{"offsets.topic.num.partitions": "1"})
	q := sh.NewQueue(t)
	q.Must("group reset GROUP --topic TOPIC --to start --yes")
	node.Join(map[string]string{"advertised.listeners": "PLAINTEXT://" + port.Reserve(t)})
	node.AwaitMetadata()
	q.Want("group list", 2, "these are not all groups", "GROUP classic Empty 0")
	q.Want("group describe GROUP", 0, "TOPIC 0 0")
	q.Want("group describe other", 2, "list groups")
}
