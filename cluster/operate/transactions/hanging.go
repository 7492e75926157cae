package transactions

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// HangingTransaction is a transaction that is open in a partition although no coordinator knows of
// it there. Nothing ends it. Consumers that read only committed records do not get past its start,
// and compaction does not either.
type HangingTransaction struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	ProducerID    int64  `json:"producerId"`
	ProducerEpoch int16  `json:"producerEpoch"`
	StartOffset   int64  `json:"startOffset"`   // of its first record
	LastTimestamp int64  `json:"lastTimestamp"` // of its last record, in milliseconds since 1970
	// CoordinatorEpoch is that of the last marker that the producer's coordinator wrote to the
	// partition; -1: none.
	CoordinatorEpoch int32 `json:"coordinatorEpoch"`
}

// at returns the partition.
func (h HangingTransaction) at() operate.TopicPartition {
	return operate.TopicPartition{Topic: h.Topic, Partition: h.Partition}
}

// HangingSearch is the result of a search for hanging transactions.
type HangingSearch struct {
	Transactions []HangingTransaction // sorted by partition and start offset
	// Unsearched are partitions that were left out: they have no leader, or it did not answer.
	Unsearched []operate.TopicPartition
}

// recheckPause is the time between the two searches of FindHanging. One search alone can find a
// transaction that does not hang: the transaction may end in a partition just after the partition
// was searched, or its coordinator may move to another broker just after that broker was asked. The
// second search does not find such a transaction again.
const recheckPause = time.Second

// FindHanging searches the given partitions for hanging transactions, or all partitions if
// partitions is nil. If leader is not NoBroker, it searches only those that this broker leads.
func FindHanging(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet, leader int32) (HangingSearch, error) {
	all, _, err := operate.ListPartitions(ctx, c.Kafka)
	if err != nil {
		return HangingSearch{}, err
	}
	chosen := kadm.TopicsSet{}
	for at, p := range all {
		if (partitions == nil || partitions.Lookup(at.Topic, at.Partition)) && (leader == operate.NoBroker || p.Leader == leader) {
			chosen.Add(at.Topic, at.Partition)
		}
	}
	if len(chosen) == 0 {
		return HangingSearch{Transactions: []HangingTransaction{}}, nil // the library would search all partitions
	}
	first, err := searchOnce(ctx, c, chosen)
	if err != nil || len(first.Transactions) == 0 {
		return first, err
	}
	if !backoff.Sleep(ctx, recheckPause) {
		return HangingSearch{}, operate.WrapError("find hanging transactions", ctx.Err())
	}
	suspects := kadm.TopicsSet{}
	for _, h := range first.Transactions {
		suspects.Add(h.Topic, h.Partition)
	}
	second, err := searchOnce(ctx, c, suspects)
	if err != nil {
		return HangingSearch{}, err
	}
	return confirmHanging(first, second), nil
}

// confirmHanging returns the transactions of the second search that the first one has found too.
// The first search includes the partitions of the second.
func confirmHanging(first, second HangingSearch) HangingSearch {
	found := map[HangingTransaction]bool{}
	key := func(h HangingTransaction) HangingTransaction {
		return HangingTransaction{Topic: h.Topic, Partition: h.Partition, ProducerID: h.ProducerID, StartOffset: h.StartOffset}
	}
	for _, h := range first.Transactions {
		found[key(h)] = true
	}
	second.Transactions = slices.DeleteFunc(second.Transactions, func(h HangingTransaction) bool { return !found[key(h)] })
	second.Unsearched = append(second.Unsearched, first.Unsearched...)
	slices.SortFunc(second.Unsearched, operate.TopicPartition.Compare)
	return second
}

// searchOnce returns the transactions that are open in some partitions, and that no coordinator
// knows there.
func searchOnce(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet) (HangingSearch, error) {
	out, err := openTransactions(ctx, c, partitions)
	if err != nil || len(out.Transactions) == 0 {
		return out, err
	}
	var producers []int64
	for _, h := range out.Transactions {
		producers = append(producers, h.ProducerID)
	}
	slices.Sort(producers)
	owners, err := transactionsOf(ctx, c, slices.Compact(producers))
	if err != nil {
		return HangingSearch{}, err
	}
	out.Transactions = slices.DeleteFunc(out.Transactions, func(h HangingTransaction) bool { return findOwner(owners, h) != "" })
	return out, nil
}

// openTransactions returns all transactions that are open in some partitions, whether a coordinator
// knows them or not. So most of them do not hang, although their type is HangingTransaction.
func openTransactions(ctx context.Context, c *operate.Client, partitions kadm.TopicsSet) (HangingSearch, error) {
	out := HangingSearch{Transactions: []HangingTransaction{}}
	answers, err := c.Admin.DescribeProducers(ctx, partitions)
	var shards *kadm.ShardErrors // some brokers did not answer, or partitions have no leader
	if err != nil && (!errors.As(err, &shards) || shards.AllFailed) {
		return out, operate.WrapError("describe producers", err)
	}
	for _, t := range partitions.Sorted() {
		for _, number := range t.Partitions {
			p, answered := answers[t.Topic].Partitions[number]
			if !answered || p.Err != nil {
				out.Unsearched = append(out.Unsearched, operate.TopicPartition{Topic: t.Topic, Partition: number})
				continue
			}
			out.Transactions = append(out.Transactions, openTransactionsIn(p)...)
		}
	}
	return out, nil
}

// openTransactionsIn returns the transactions that are open in a partition, by their start offset.
func openTransactionsIn(p kadm.DescribedProducersPartition) (out []HangingTransaction) {
	p.ActiveProducers.Each(func(d kadm.DescribedProducer) {
		if d.CurrentTxnStartOffset >= 0 {
			out = append(out, HangingTransaction{
				Topic: p.Topic, Partition: p.Partition, ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
				StartOffset: d.CurrentTxnStartOffset, LastTimestamp: d.LastTimestamp, CoordinatorEpoch: d.CoordinatorEpoch,
			})
		}
	})
	slices.SortFunc(out, func(a, b HangingTransaction) int { return int(a.StartOffset - b.StartOffset) })
	return out
}

// transactionsOf returns the transactional ids of some producers, with their open transactions. It
// returns an error if a coordinator is missing. Otherwise all transactions of that coordinator
// would seem to hang.
func transactionsOf(ctx context.Context, c *operate.Client, producers []int64) (map[string]TransactionDescription, error) {
	const doing = "find out which transactions hang"
	m, err := c.AllTopics(ctx)
	topics := m.Topics
	if err != nil {
		return nil, operate.WrapError(doing, err)
	}
	for _, p := range topics[operate.TransactionTopic].Partitions.Sorted() {
		if p.Leader < 0 {
			return nil, operate.Refuse("%s: partition %d of %s has no leader, so the transactions in it are not known. 'kraftgo cluster health' says why", doing, p.Partition, operate.TransactionTopic)
		}
	}
	listed, err := listTransactions(ctx, c, TransactionFilter{ProducerIDs: producers})
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	ids := make([]string, len(listed))
	for i, t := range listed {
		ids[i] = t.ID
	}
	return describeTransactions(ctx, c, ids)
}

// findOwner returns the transactional id whose open transaction is h, or "" if there is none.
func findOwner(owners map[string]TransactionDescription, h HangingTransaction) string {
	for _, id := range slices.Sorted(maps.Keys(owners)) {
		o := owners[id]
		if o.ProducerID == h.ProducerID && slices.Contains(o.Partitions[h.Topic], h.Partition) {
			return id
		}
	}
	return ""
}

// HangingAt returns the hanging transaction that begins at startOffset in a partition. It is an
// error if there is none, or if a coordinator knows the transaction: [Abort]
// aborts that one.
func HangingAt(ctx context.Context, c *operate.Client, at operate.TopicPartition, startOffset int64) (HangingTransaction, error) {
	none := HangingTransaction{}
	partitions := kadm.TopicsSet{}
	partitions.Add(at.Topic, at.Partition)
	open, err := openTransactions(ctx, c, partitions)
	if err != nil {
		return none, err
	}
	if len(open.Unsearched) > 0 {
		return none, operate.Refuse("describe the producers of %s: its leader did not answer; 'kraftgo topic describe %s' shows which it is", at, escape.Argument(at.Topic))
	}
	i := slices.IndexFunc(open.Transactions, func(h HangingTransaction) bool { return h.StartOffset == startOffset })
	if i < 0 {
		return none, operate.Refuse("no open transaction begins at offset %d of %s; 'kraftgo txn hanging' lists those that hang", startOffset, at)
	}
	owners, err := transactionsOf(ctx, c, []int64{open.Transactions[i].ProducerID})
	if err != nil {
		return none, err
	}
	if id := findOwner(owners, open.Transactions[i]); id != "" {
		return none, operate.Refuse("the transaction at offset %d of %s does not hang, it is that of transactional id %s: 'kraftgo txn abort %s' aborts it", startOffset, at, id, escape.Argument(id))
	}
	return open.Transactions[i], nil
}

// AbortHanging aborts a hanging transaction in its partition: consumers that read only committed
// records pass over its records, and go on.
func AbortHanging(ctx context.Context, c *operate.Client, h HangingTransaction) error {
	doing := "abort the transaction in " + h.at().String()
	partitions := kadm.TopicsSet{}
	partitions.Add(h.Topic, h.Partition)
	answers, err := c.Admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{
		ProducerID: h.ProducerID, ProducerEpoch: h.ProducerEpoch, Topics: partitions,
		// Partitions refuse markers whose coordinator epoch is lower than that of the last marker.
		// So an epoch that is too high would keep the coordinator itself from writing markers.
		CoordinatorEpoch: max(0, h.CoordinatorEpoch),
	})
	if err != nil {
		return operate.WrapError(doing, err)
	}
	answer, ok := answers[h.ProducerID].Topics[h.Topic].Partitions[h.Partition]
	if !ok {
		return operate.Refuse("%s: the broker did not answer about it", doing)
	}
	if errors.Is(answer.Err, kerr.InvalidProducerEpoch) {
		return operate.Refuse("%s: the producer has begun another one meanwhile: %w", doing, answer.Err)
	}
	return operate.WrapError(doing, answer.Err)
}
