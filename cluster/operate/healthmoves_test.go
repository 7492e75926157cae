package operate_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestAMoveThatEndsDuringTheCheckIsNoProblem(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(kgo.SeedBrokers(kraftgotest.Start(t, nil).Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "moved"); err != nil {
		t.Fatal(err)
	}
	c := operate.NewClient(client)
	s, err := c.Survey(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// The survey is from the time when the partition was on its way from broker 2.
	s.Topics["moved"] = kadm.TopicDetail{Topic: "moved", Partitions: kadm.PartitionDetails{
		0: {Topic: "moved", Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}},
	}}
	if h := operate.CheckHealth(c, t.Context(), s); !h.Healthy() {
		t.Errorf("got the problems %+v, want none", h.Problems)
	}
}
