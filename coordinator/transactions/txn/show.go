package txn

import (
	"regexp"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Describe returns what a DescribeTransactions response has about a transactional id.
func Describe(t *Transaction, name string) message.DescribeTransactionsResponseTransactionState {
	a := message.DescribeTransactionsResponseTransactionState{TransactionalID: name}
	switch {
	case name == "":
		a.ErrorCode = wire.ErrInvalidRequest
		return a
	case t == nil:
		a.ErrorCode = wire.ErrTransactionalIDNotFound
		return a
	}
	a.TransactionState, a.TransactionTimeoutMs, a.TransactionStartTimeMs = t.State.String(), t.TimeoutMs, int64(t.StartedAt)
	a.ProducerID, a.ProducerEpoch = t.ProducerID, t.Epoch
	for _, p := range t.Partitions {
		if n := len(a.Topics); n == 0 || a.Topics[n-1].Topic != p.Topic {
			a.Topics = append(a.Topics, message.DescribeTransactionsResponseTopic{Topic: p.Topic})
		}
		last := &a.Topics[len(a.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return a
}

// Filter selects the transactional ids for the response to a ListTransactions request.
type Filter struct {
	request *message.ListTransactionsRequest
	pattern *regexp.Regexp // nil: all ids
}

// NewFilter returns the filter of a request, and the response without its transactions. The caller
// adds the transactions that the filter selects. If the response has an error code already, the
// caller sends it as it is, and must not use the filter.
func NewFilter(r *message.ListTransactionsRequest) (Filter, message.ListTransactionsResponse) {
	f, a := Filter{request: r}, message.ListTransactionsResponse{}
	for _, s := range r.StateFilters {
		if !slices.Contains(stateNames, s) {
			a.UnknownStateFilters = append(a.UnknownStateFilters, s)
		}
	}
	if p := r.TransactionalIDPattern; p != nil && *p != "" {
		// The pattern must be valid alone too. For example, a)|(b is invalid. But with the text
		// that is put around it here, it would become the valid \A(?:a)|(b)\z.
		_, err := regexp.Compile(*p)
		whole, wrappedErr := regexp.Compile(`\A(?:` + *p + `)\z`)
		if err != nil || wrappedErr != nil {
			a.ErrorCode = wire.ErrInvalidRegularExpression
			return Filter{}, a
		}
		f.pattern = whole
	}
	return f, a
}

// Matches reports whether the filter selects a transactional id.
func (f Filter) Matches(t *Transaction, name string, now wire.Timestamp) bool {
	r := f.request
	return (len(r.ProducerIDFilters) == 0 || slices.Contains(r.ProducerIDFilters, t.ProducerID)) &&
		(len(r.StateFilters) == 0 || slices.Contains(r.StateFilters, t.State.String())) &&
		// If an id has no transaction, StartedAt is -1. So the id counts as one with a very old
		// transaction, as in Kafka.
		(r.DurationFilter < 0 || int64(now-t.StartedAt) > r.DurationFilter) &&
		(f.pattern == nil || f.pattern.MatchString(name))
}

// ListEntry returns what a ListTransactions response has about a transactional id.
func ListEntry(t *Transaction, name string) message.ListTransactionsResponseTransactionState {
	return message.ListTransactionsResponseTransactionState{TransactionalID: name, ProducerID: t.ProducerID, TransactionState: t.State.String()}
}
