package transactions

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/health"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
)

// TransactionState is the state of a transactional id at its coordinator.
type TransactionState string

// The states of a transactional id.
const (
	TransactionEmpty             TransactionState = "Empty"   // no transaction has begun since the producer started
	TransactionOngoing           TransactionState = "Ongoing" // the producer may add records
	TransactionPrepareCommit     TransactionState = "PrepareCommit"
	TransactionPrepareAbort      TransactionState = "PrepareAbort"
	TransactionCompleteCommit    TransactionState = "CompleteCommit"
	TransactionCompleteAbort     TransactionState = "CompleteAbort"
	TransactionPrepareEpochFence TransactionState = "PrepareEpochFence" // another producer with this id has started, and the transaction is about to be aborted
	TransactionDead              TransactionState = "Dead"              // the id is being removed
)

// TransactionStates are all states of a transactional id.
var TransactionStates = []TransactionState{
	TransactionEmpty, TransactionOngoing, TransactionPrepareCommit, TransactionPrepareAbort, TransactionCompleteCommit, TransactionCompleteAbort,
	TransactionPrepareEpochFence, TransactionDead,
}

// openStates are the states in which the last transaction has not ended in all its partitions.
var openStates = []TransactionState{TransactionOngoing, TransactionPrepareCommit, TransactionPrepareAbort, TransactionPrepareEpochFence}

// IsOpen reports whether a transaction is open. Consumers that read only committed records wait for
// its end.
func (s TransactionState) IsOpen() bool { return slices.Contains(openStates, s) }

// Transaction describes a transactional id, with the state of its last transaction. There may have
// been no transaction yet: see [TransactionEmpty].
type Transaction struct {
	ID          string           `json:"transactionalId"`
	State       TransactionState `json:"state"`
	ProducerID  int64            `json:"producerId"`
	Coordinator int32            `json:"coordinator"`
	// OpenMillis is how long the transaction has been open, by the clock of this machine. nil: none
	// is open.
	OpenMillis *int64 `json:"openMs"`
}

// TransactionFilter chooses transactional ids. The zero value chooses all.
type TransactionFilter struct {
	States      []TransactionState // if it is empty, ids in all states
	ProducerIDs []int64            // if it is empty, ids of all producers
	// OpenLongerThan chooses only ids with a transaction that has been open for longer; 0: all ids.
	OpenLongerThan time.Duration
	// Pattern is a regular expression that matches the whole id; "": all.
	Pattern string
}

// predicate returns a function that reports whether the filter chooses a transactional id. It is an
// error if the pattern is no regular expression.
func (f TransactionFilter) predicate() (func(Transaction) bool, error) {
	// The pattern is first compiled as the user gave it. If it is no regular expression, the error
	// then has this pattern, and not the longer one below.
	if _, err := regexp.Compile(f.Pattern); err != nil {
		return nil, err
	}
	pattern, err := regexp.Compile("^(?:" + f.Pattern + ")$")
	return func(t Transaction) bool {
		return (len(f.States) == 0 || slices.Contains(f.States, t.State)) &&
			(len(f.ProducerIDs) == 0 || slices.Contains(f.ProducerIDs, t.ProducerID)) &&
			(f.OpenLongerThan == 0 || t.OpenMillis != nil && *t.OpenMillis > f.OpenLongerThan.Milliseconds()) &&
			(f.Pattern == "" || pattern.MatchString(t.ID))
	}, err
}

// List returns the transactional ids that a filter chooses, sorted by name. Brokers apply
// the parts of the filter that they know. Older brokers do not know the pattern, so this method
// applies the whole filter again.
func List(ctx context.Context, c *operate.Client, f TransactionFilter) ([]Transaction, error) {
	out := []Transaction{}
	chooses, err := f.predicate()
	if err != nil {
		return nil, err
	}
	// Only open transactions have a duration, so ids in other states need not be listed.
	if f.OpenLongerThan > 0 {
		wanted := slices.Clone(openStates)
		if len(f.States) > 0 {
			wanted = slices.DeleteFunc(wanted, func(s TransactionState) bool { return !slices.Contains(f.States, s) })
		}
		if len(wanted) == 0 {
			return out, nil
		}
		f.States = wanted
	}
	listed, err := listTransactions(ctx, c, f)
	if err != nil {
		return nil, err
	}
	if err := addDurations(ctx, c, listed); err != nil {
		return nil, err
	}
	for _, t := range listed {
		if chooses(t) {
			out = append(out, t)
		}
	}
	return out, nil
}

// LeaderlessTransactionPartitions returns the partitions of __transaction_state that have no
// leader. No broker coordinates the transactional ids there, so they are missing in the result of
// [List].
func LeaderlessTransactionPartitions(ctx context.Context, c *operate.Client) ([]operate.TopicPartition, error) {
	m, err := c.Admin.Metadata(ctx, operate.TransactionTopic)
	if err != nil {
		return nil, operate.WrapError("look up topic "+operate.TransactionTopic, err)
	}
	return leaderless(m.Topics[operate.TransactionTopic]), nil
}

// leaderless returns the partitions of a topic that have no leader, in their order.
func leaderless(topic kadm.TopicDetail) (out []operate.TopicPartition) {
	for _, p := range topic.Partitions.Sorted() {
		if p.Leader < 0 {
			out = append(out, operate.TopicPartition{Topic: p.Topic, Partition: p.Partition})
		}
	}
	return out
}

// CoordinatorProblems is [health.WriteProblems] for the partitions in which brokers keep the state
// of transactions. A producer waits if the partition of its transactional id has no leader.
func CoordinatorProblems(ctx context.Context, c *operate.Client) ([]operate.Problem, error) {
	return health.WriteProblems(ctx, c, operate.TransactionTopic, nil, false)
}

// listTransactions is [List] without the durations. It may return more ids than the filter
// chooses. It is an error if one of the brokers does not answer, since only the coordinator of an
// id lists it.
func listTransactions(ctx context.Context, c *operate.Client, f TransactionFilter) ([]Transaction, error) {
	request := kmsg.NewPtrListTransactionsRequest()
	request.ProducerIDFilters = f.ProducerIDs
	for _, s := range f.States {
		request.StateFilters = append(request.StateFilters, string(s))
	}
	if f.Pattern != "" {
		request.TransactionalIDPattern = &f.Pattern
	}
	byID := map[string]Transaction{} // an id may be listed twice if its coordinator changes between two responses
	for _, shard := range c.Kafka.RequestSharded(ctx, request) {
		doing := fmt.Sprintf("list the transactions that broker %d coordinates", shard.Meta.NodeID)
		if shard.Err != nil {
			return nil, operate.WrapError(doing, shard.Err)
		}
		response := shard.Resp.(*kmsg.ListTransactionsResponse)
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return nil, operate.WrapError(doing, err)
		}
		for _, t := range response.TransactionStates {
			byID[t.TransactionalID] = Transaction{ID: t.TransactionalID, State: TransactionState(t.TransactionState), ProducerID: t.ProducerID, Coordinator: shard.Meta.NodeID}
		}
	}
	out := make([]Transaction, 0, len(byID))
	for _, t := range byID {
		out = append(out, t)
	}
	slices.SortFunc(out, func(a, b Transaction) int { return strings.Compare(a.ID, b.ID) })
	return out, nil
}

// maxTransactionsPerRequest is how many transactional ids one request describes. It is bounded
// because the response has all partitions of their transactions.
const maxTransactionsPerRequest = 1000

// addDurations sets OpenMillis of the transactional ids with an open transaction, and updates their
// state. It sends no requests about the other ids.
func addDurations(ctx context.Context, c *operate.Client, list []Transaction) error {
	var open []*Transaction
	for i := range list {
		if list[i].State.IsOpen() {
			open = append(open, &list[i])
		}
	}
	for batch := range slices.Chunk(open, maxTransactionsPerRequest) {
		ids := make([]string, len(batch))
		for i, t := range batch {
			ids[i] = t.ID
		}
		described, err := describeTransactions(ctx, c, ids)
		if err != nil {
			return err
		}
		for _, t := range batch {
			if d, exists := described[t.ID]; exists {
				*t = d.Transaction
			}
		}
	}
	return nil
}

// TransactionDescription is a transactional id with all that its coordinator reports.
type TransactionDescription struct {
	Transaction
	ProducerEpoch int16 `json:"producerEpoch"`
	// TimeoutMillis is how long a transaction may be open before the coordinator aborts it.
	TimeoutMillis int32 `json:"timeoutMs"`
	// StartTimestamp is when the open transaction began, in milliseconds since 1970. nil: none is
	// open.
	StartTimestamp *int64 `json:"startTimestamp"`
	// Partitions are the partitions of the open transaction, by topic. While the transaction is
	// being committed or aborted, these are the partitions in which it has not ended yet.
	// Partitions of __consumer_offsets are among them if the transaction commits offsets.
	Partitions map[string][]int32 `json:"partitions"`
}

// CountPartitions returns the number of partitions of the open transaction.
func (d TransactionDescription) CountPartitions() int {
	n := 0
	for _, partitions := range d.Partitions {
		n += len(partitions)
	}
	return n
}

// Describe returns transactional ids with their open transactions, in the given order.
// It is an error if one of the ids does not exist.
func Describe(ctx context.Context, c *operate.Client, ids ...string) ([]TransactionDescription, error) {
	described, err := describeTransactions(ctx, c, ids)
	if err != nil {
		return nil, err
	}
	out := make([]TransactionDescription, len(ids))
	for i, id := range ids {
		d, exists := described[id]
		if !exists {
			return nil, operate.Refuse("transactional id %s does not exist; 'kraftgo txn list' shows those that do", id)
		}
		out[i] = d
	}
	return out, nil
}

// describeTransactions returns transactional ids with their open transactions, by id. Ids that do
// not exist are left out.
func describeTransactions(ctx context.Context, c *operate.Client, ids []string) (map[string]TransactionDescription, error) {
	out := map[string]TransactionDescription{}
	var answers kadm.DescribedTransactions
	for end := time.Now().Add(operate.SlowResponseTimeout); ; {
		var err error
		answers, err = c.Admin.DescribeTransactions(ctx, ids...)
		if err == nil {
			break
		}
		// The first request about a transactional id makes Kafka create the topic of the
		// coordinators. Until the topic exists, the error is COORDINATOR_NOT_AVAILABLE.
		var shards *kadm.ShardErrors
		if !errors.As(err, &shards) || !errors.Is(shards.Errs[0].Err, kerr.CoordinatorNotAvailable) || time.Now().After(end) {
			return nil, WrapTransactionError(ctx, c, "describe transactions", strings.Join(ids[:min(len(ids), 1)], ""), err)
		}
		if !backoff.Sleep(ctx, operate.RetryPause) {
			return nil, operate.WrapError("describe transactions", err)
		}
	}
	now := time.Now()
	for _, id := range ids {
		a, ok := answers[id]
		switch {
		case !ok:
			return nil, operate.Refuse("describe transactional id %s: its coordinator did not answer", id)
		case errors.Is(a.Err, kerr.TransactionalIDNotFound):
		case a.Err != nil:
			return nil, operate.WrapError("describe transactional id "+id, a.Err)
		default:
			out[id] = newTransactionDescription(a, now)
		}
	}
	return out, nil
}

// newTransactionDescription returns the description in a response that came at the time now.
func newTransactionDescription(a kadm.DescribedTransaction, now time.Time) TransactionDescription {
	out := TransactionDescription{
		Transaction:   Transaction{ID: a.TxnID, State: TransactionState(a.State), ProducerID: a.ProducerID, Coordinator: a.Coordinator},
		ProducerEpoch: a.ProducerEpoch, TimeoutMillis: a.TimeoutMillis, Partitions: map[string][]int32{},
	}
	// After the end of a transaction, some versions of Kafka still report when it began.
	if out.State.IsOpen() && a.StartTimestamp >= 0 {
		open := max(0, now.UnixMilli()-a.StartTimestamp)
		out.StartTimestamp, out.OpenMillis = &a.StartTimestamp, &open
	}
	for _, t := range a.Topics.Sorted() {
		out.Partitions[t.Topic] = t.Partitions
	}
	return out
}

// WaitForCommit waits until the last transaction of a transactional id, which is being committed,
// has ended in all its partitions. Only then do all consumers get its records. The producer's
// commit succeeds earlier: as soon as the coordinator has decided it. The error is that of ctx if
// ctx ends first.
func WaitForCommit(ctx context.Context, c *operate.Client, id string) error {
	for pause := time.Millisecond; ; pause = backoff.Next(pause, 0, operate.RetryPause) {
		described, err := describeTransactions(ctx, c, []string{id})
		if err != nil || described[id].State != TransactionPrepareCommit {
			return err
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}
