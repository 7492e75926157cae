package transactions

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// A filter chooses ids as its fields say, whether the broker has applied them or not. The pattern
// matches whole ids.
func TestTransactionFilter(t *testing.T) {
	open := int64(90_000)
	all := []Transaction{
		{ID: "billing-1", State: TransactionOngoing, ProducerID: 1, OpenMillis: &open},
		{ID: "billing-2", State: TransactionCompleteCommit, ProducerID: 2},
		{ID: "old-billing-1", State: TransactionEmpty, ProducerID: 3},
	}
	for _, c := range []struct {
		filter TransactionFilter
		want   []string
	}{
		{TransactionFilter{}, []string{"billing-1", "billing-2", "old-billing-1"}},
		{TransactionFilter{Pattern: "billing-.*"}, []string{"billing-1", "billing-2"}},
		{TransactionFilter{Pattern: "billing-1|x"}, []string{"billing-1"}},
		{TransactionFilter{ProducerIDs: []int64{2, 3}, States: []TransactionState{TransactionEmpty}}, []string{"old-billing-1"}},
		{TransactionFilter{OpenLongerThan: time.Minute}, []string{"billing-1"}},
		{TransactionFilter{OpenLongerThan: 2 * time.Minute}, nil},
	} {
		chooses, err := c.filter.predicate()
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, txn := range all {
			if chooses(txn) {
				got = append(got, txn.ID)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v chooses %v, want %v", c.filter, got, c.want)
		}
	}
	if _, err := (TransactionFilter{Pattern: "("}).predicate(); err == nil {
		t.Error("a pattern that is no regular expression was accepted, want an error")
	}
}

// A transaction has a duration only while it is open. For a transaction that has ended, some
// versions of Kafka still report when it began. This time must not count.
func TestOnlyAnOpenTransactionHasADuration(t *testing.T) {
	now := time.UnixMilli(10_000)
	for _, c := range []struct {
		state string
		start int64
		want  int64 // -1: none
	}{{"Ongoing", 4000, 6000}, {"PrepareAbort", 4000, 6000}, {"CompleteCommit", 4000, -1}, {"Ongoing", -1, -1}, {"Ongoing", 12_000, 0}} {
		d := newTransactionDescription(kadm.DescribedTransaction{State: c.state, StartTimestamp: c.start}, now)
		got := int64(-1)
		if d.OpenMillis != nil {
			got = *d.OpenMillis
		}
		if got != c.want {
			t.Errorf("%s since %d: open for %d ms, want %d", c.state, c.start, got, c.want)
		}
	}
}

// A transaction is reported as hanging only if both searches have found it, and no coordinator
// knows it in that partition.
func TestHangingTransactionsAreConfirmed(t *testing.T) {
	hanging := func(partition int32, producer, start int64) HangingTransaction {
		return HangingTransaction{Topic: "t", Partition: partition, ProducerID: producer, StartOffset: start}
	}
	ended, begunAgain, real := hanging(0, 1, 5), hanging(1, 2, 5), hanging(2, 3, 5)
	continued := real
	continued.LastTimestamp = 7 // it has got another record meanwhile
	got := confirmHanging(
		HangingSearch{Transactions: []HangingTransaction{ended, begunAgain, real}, Unsearched: []operate.TopicPartition{{Topic: "t", Partition: 9}}},
		HangingSearch{Transactions: []HangingTransaction{hanging(1, 2, 8), continued}, Unsearched: []operate.TopicPartition{{Topic: "t", Partition: 0}}})
	if !slices.Equal(got.Transactions, []HangingTransaction{continued}) || !slices.Equal(got.Unsearched, []operate.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 9}}) {
		t.Errorf("got %+v, want only %+v, and partitions 0 and 9 unsearched", got, continued)
	}
	owners := map[string]TransactionDescription{
		"a": {Transaction: Transaction{ProducerID: 3}, Partitions: map[string][]int32{"t": {1}, "u": {2}}},
		"b": {Transaction: Transaction{ProducerID: 4}, Partitions: map[string][]int32{"t": {2}}},
	}
	if id := findOwner(owners, real); id != "" {
		t.Errorf("the transaction of producer 3 in partition 2 belongs to %q, want no owner: the transaction of id a is open only in partition 1", id)
	}
	owners["a"].Partitions["t"] = []int32{1, 2}
	if id := findOwner(owners, real); id != "a" {
		t.Errorf("the transaction of producer 3 in partition 2 belongs to %q, want the id a as its owner", id)
	}
}

// leaderless returns the partitions of a topic that have no leader. In __transaction_state, these
// are the partitions whose transactional ids cannot be listed.
func TestLeaderlessPartitions(t *testing.T) {
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{
		0: {Topic: "t", Partition: 0, Leader: 1}, 1: {Topic: "t", Partition: 1, Leader: -1}, 2: {Topic: "t", Partition: 2, Leader: -1},
	}}
	if got, want := leaderless(topic), []operate.TopicPartition{{Topic: "t", Partition: 1}, {Topic: "t", Partition: 2}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := leaderless(kadm.TopicDetail{}); len(got) != 0 {
		t.Errorf("a topic that does not exist: got %v, want none", got)
	}
}
