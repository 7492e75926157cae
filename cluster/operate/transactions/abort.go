package transactions

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// Abort aborts the open transaction of a transactional id, and fences its producer: the
// producer's next request fails, and the application must start again. Abort returns
// when the transaction has ended in all its partitions. It is an error if no transaction is open,
// or if the open one is being committed: that cannot be undone.
func Abort(ctx context.Context, c *operate.Client, id string) error {
	described, err := Describe(ctx, c, id)
	if err != nil {
		return err
	}
	return abort(ctx, c, described[0])
}

// AbortDescribed is [Abort] for a transaction that was shown to a user. It is
// an error if that one has ended, and the producer has begun another one.
func AbortDescribed(ctx context.Context, c *operate.Client, shown TransactionDescription) error {
	described, err := Describe(ctx, c, shown.ID)
	if err != nil {
		return err
	}
	if described[0].follows(shown) {
		return shown.refuseLater()
	}
	return abort(ctx, c, described[0])
}

// CheckAbort returns the error with which an abort of the transaction would be refused, or nil.
func (d TransactionDescription) CheckAbort() error {
	switch {
	case !d.State.IsOpen():
		return operate.Refuse("%s: none is open (state %s)", d.aborting(), d.State)
	case d.State == TransactionPrepareCommit:
		return operate.Refuse("%s: it is being committed, which cannot be undone. %s", d.aborting(), d.howToFollow())
	}
	return nil
}

func (d TransactionDescription) aborting() string { return "abort the transaction of " + d.ID }

func (d TransactionDescription) howToFollow() string {
	return "'kraftgo txn describe " + escape.Argument(d.ID) + "' shows in which partitions the transaction has not ended yet"
}

func (d TransactionDescription) refuseLater() error {
	return operate.Refuse("%s: it has ended, and the producer has begun another one, which was not aborted. 'kraftgo txn describe %s' shows that one", d.aborting(), escape.Argument(d.ID))
}

// follows reports whether a transaction is open that has begun after an earlier one. The epoch does not
// show that: old producers keep it between transactions, and an abort raises it.
func (d TransactionDescription) follows(earlier TransactionDescription) bool {
	return d.StartTimestamp != nil && earlier.StartTimestamp != nil && *d.StartTimestamp != *earlier.StartTimestamp
}

// abort aborts a transaction that was described just now.
func abort(ctx context.Context, c *operate.Client, d TransactionDescription) error {
	if err := d.CheckAbort(); err != nil {
		return err
	}
	// A new producer with the same id makes the coordinator abort the transaction of the old one.
	// Until that is done, the coordinator answers that a transaction is open.
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = &d.ID
	request.TransactionTimeoutMillis = cmp.Or(d.TimeoutMillis, int32(operate.RequestTimeout.Milliseconds()))
	request.ProducerID, request.ProducerEpoch = -1, -1
	for {
		response, err := request.RequestWith(ctx, c.Kafka)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) {
			return operate.WrapError(d.aborting(), err)
		}
		if !backoff.Sleep(ctx, operate.RetryPause) {
			return operate.Refuse("%s: the abort has begun, and is not complete yet. %s", d.aborting(), d.howToFollow())
		}
		// The coordinator gives the same answer during a commit, and a repeated request would hit the next transaction.
		described, err := Describe(ctx, c, d.ID)
		if err != nil {
			return err
		}
		switch now := described[0]; {
		case now.follows(d):
			return d.refuseLater()
		case now.State == TransactionPrepareCommit, now.State == TransactionCompleteCommit:
			return operate.Refuse("%s: the producer has committed meanwhile, which cannot be undone", d.aborting())
		}
	}
}
