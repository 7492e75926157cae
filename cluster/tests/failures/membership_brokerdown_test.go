package failures

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// While a broker is down, for example in a rolling restart, topics can be created, partitions
// added, and records written and deleted. A new topic may have as many replicas as there are
// registered brokers. The broker that was down joins the ISRs when it is back.
func TestRequestsAreServedWhileABrokerIsDown(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{"default.replication.factor": "3"})
	first.Join(nil)
	third := first.Join(nil)
	nodetest.CreateReplicated(t, first, "before", 1, nil)
	c := nodetest.Client(t, first, kgo.AllowAutoTopicCreation())
	nodetest.ProduceNumbered(t, c, "before", 0, 10)
	third.Stop()

	nodetest.CreateReplicated(t, first, "created", 2, nil)
	adm := kadm.NewClient(c)
	grown, err := adm.CreatePartitions(nodetest.Context(t), 1, "before")
	if err != nil || grown.Error() != nil {
		t.Errorf("create a partition: got errors %v and %v, want none", err, grown.Error())
	}
	nodetest.ProduceNumbered(t, c, "auto-created", 0, 10)
	for topic, count := range map[string]int{"created": 2, "before": 2, "auto-created": 1} {
		list := nodetest.Partitions(t, c, topic)
		for _, p := range list {
			if len(p.Replicas) != 3 || len(p.ISR) != 2 || len(list) != count {
				t.Errorf("%s-%d of %d: replicas %v, ISR %v; want %d partitions with 3 replicas and 2 in sync", topic, p.Partition, len(list), p.Replicas, p.ISR, count)
			}
		}
	}
	deleted, err := adm.DeleteRecords(nodetest.Context(t), kadm.Offsets{"before": {0: {Topic: "before", At: 5}}})
	if err != nil || deleted.Error() != nil {
		t.Errorf("delete records: got errors %v and %v, want none", err, deleted.Error())
	}

	third.Start()
	for _, topic := range []string{"created", "before", "auto-created"} {
		wait.Until(t, topic+" is in sync on three brokers", func() bool {
			for _, p := range nodetest.Partitions(t, c, topic) {
				if len(p.ISR) != 3 {
					return false
				}
			}
			return true
		})
	}
}

// A client may use a topic before all brokers of a new cluster have started. The topic is created
// with fewer replicas than default.replication.factor. It gets the missing replicas when more
// brokers have joined.
func TestATopicCreatedEarlyGetsAllReplicas(t *testing.T) {
	wait.Long(t)
	t.Parallel()
	first := kraftgotest.Start(t, map[string]string{"default.replication.factor": "3"})
	c := nodetest.Client(t, first, kgo.AllowAutoTopicCreation())
	nodetest.ProduceNumbered(t, c, "early", 0, 10)
	first.Join(nil)
	first.Join(nil)
	wait.Until(t, "three replicas are in sync", func() bool { return len(nodetest.Partitions(t, c, "early")[0].ISR) == 3 })
}
