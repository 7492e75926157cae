package tests

import (
	"context"
	"fmt"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/port"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/moves"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/kubernetes"
)

// startPod starts the node of a pod of the set events. It founds the cluster if there is no seed.
func startPod(t *testing.T, number int, seeds ...string) cluster.Address {
	t.Helper()
	address, name := port.Reserve(t), fmt.Sprint("events-", number)
	_, p, _ := net.SplitHostPort(address)
	n, err := cluster.Start(t.Context(), cluster.Config{Data: t.TempDir(), Found: seeds == nil, Join: seeds != nil, Seeds: seeds, Settings: map[string]string{
		"cluster.pod.name": name, "listeners": address, "advertised.listeners": name + ".shop.svc:" + p,
		"internal.listener": "127.0.0.1:0", "gossip.listener": "127.0.0.1:0", "admin.listener": "127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = n.Stop(ctx) // without a hand-over
	})
	return n.Address()
}

// A pod that gets its broker only during the drain of another one is drained too.
func TestAShrinkTakesOutALatePod(t *testing.T) {
	t.Parallel()
	wait.Long(t)
	first := startPod(t, 0)
	for number := 1; number < 4; number++ {
		startPod(t, number, first.Gossip)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(first.Client), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		_, p, _ := net.SplitHostPort(address)
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+p)
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c, isStarted := operate.NewClient(client), false
	err = kubernetes.Set{Name: "events", Pods: 3}.Shrink(t.Context(), c, moves.Options{}, func(moves.Event) {
		if !isStarted {
			isStarted = true
			startPod(t, 4, first.Gossip)
			if failed, err := c.CreateTopics(t.Context(), operate.NewTopic{Partitions: 8, Replicas: 1}, "single"); err != nil || failed["single"] != nil {
				t.Fatal(err, failed)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "three brokers have all eight replicas", func() bool {
		survey, err := c.Survey(t.Context())
		held := 0
		for _, b := range survey.Brokers {
			held += b.Leads
		}
		return err == nil && len(survey.Brokers) == 3 && held == 8
	})
}
