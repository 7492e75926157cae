package failures

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
)

// The records of an open transaction are deleted in one partition, whose log is then copied, so it
// does not know the producer, and refuses its next batch. The application must get that error. If the
// refusal had the log start, franz-go would go on in a new transaction, and commit only the rest.
func TestATransactionIsNotTornIfACopiedLogLacksItsRecords(t *testing.T) {
	t.Parallel()
	second := filepath.Join(t.TempDir(), "second")
	n, ctx := kraftgotest.Start(t, map[string]string{"log.dirs": second}), nodetest.Context(t)
	admin, producer := kadm.NewClient(nodetest.Client(t, n)), nodetest.Client(t, n, kgo.TransactionalID("x"))
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(topic, value string) error {
		return producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr()
	}
	must(admin.CreateTopics(ctx, 1, 1, nil, "kept", "trimmed"))
	must(nil, producer.Ping(ctx)) // it learns that the cluster has transaction.version 2
	must(nil, producer.BeginTransaction())
	must(nil, write("kept", "first"))
	must(nil, write("trimmed", "deleted"))
	must(nodetest.Client(t, n).ProduceSync(ctx, &kgo.Record{Topic: "trimmed"}).First()) // the log then starts past the producer's records
	must(admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "trimmed", At: 2}}.Offsets()))
	for _, dir := range []string{second, filepath.Join(n.Dir(), "logs")} { // it is in one of them already
		request := kadm.AlterReplicaLogDirsReq{}
		request.Add(dir, kadm.TopicsSet{"trimmed": {0: {}}})
		must(admin.AlterBrokerReplicaLogDirs(ctx, n.Broker(), request))
		wait.Until(t, "the replica is in "+dir, func() bool {
			described, err := admin.DescribeBrokerLogDirs(ctx, n.Broker(), nil)
			there, ok := described[dir].Topics["trimmed"][0]
			return err == nil && ok && !there.IsFuture
		})
	}
	if err := write("trimmed", "later"); !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		t.Errorf("the next write got %v, want OUT_OF_ORDER_SEQUENCE_NUMBER", err)
	}
	if err := producer.EndTransaction(ctx, kgo.TryCommit); err == nil {
		t.Error("the commit succeeded without the first record of the transaction")
	}
}
