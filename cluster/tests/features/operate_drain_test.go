package features

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
)

// The topic "wide" has a replica on every broker. So its replica on the drained broker cannot move.
// The drain still moves the replicas of the other topic, and returns an error that names "wide".
func TestADrainMovesWhatItCan(t *testing.T) {
	t.Parallel()
	wait.Long(t)
	first := kraftgotest.Start(t, nil)
	nodes := []*kraftgotest.Node{first, first.Join(nil), first.Join(nil)}
	client, err := kgo.NewClient(kgo.SeedBrokers(first.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin, cluster := kadm.NewClient(client), operate.NewClient(client)
	wait.Until(t, "three brokers can get replicas", func() bool {
		const partitions, replicas = 1, 3
		r, err := admin.CreateTopic(t.Context(), partitions, replicas, nil, "wide")
		return err == nil && r.Err == nil
	})
	const partitions, replicas = 6, 1
	if r, err := admin.CreateTopic(t.Context(), partitions, replicas, nil, "narrow"); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	first.AwaitMetadata()
	// replicasOf returns how many replicas of a topic the third broker has.
	replicasOf := func(topic string) (n int) {
		states, err := cluster.PartitionStates(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for at, p := range states.Partitions {
			if at.Topic == topic && slices.Contains(p.Replicas, nodes[2].Broker()) {
				n++
			}
		}
		return n
	}
	if replicasOf("narrow") == 0 {
		t.Fatal("the third broker has no replica of the topic \"narrow\", want at least one")
	}
	err = moves.Drain(t.Context(), cluster, nodes[2].Broker(), moves.Options{Wait: true}, nil)
	var cordoned *moves.CordonRemainsError
	if !errors.As(err, &cordoned) || !strings.Contains(err.Error(), "1 replica of wide stays assigned to broker 3") {
		t.Errorf("drain: %v, want an error that names the topic \"wide\" and the cordon", err)
	}
	if narrow, wide := replicasOf("narrow"), replicasOf("wide"); narrow != 0 || wide != 1 {
		t.Errorf("after the drain the third broker has %d replicas of the topic \"narrow\" and %d of the topic \"wide\", want 0 and 1", narrow, wide)
	}
}
