package operate

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/storage/base/backoff"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// AbortTransaction aborts the open transaction of a transactional id, and fences its producer: the
// producer's next request fails, and the application must start again. AbortTransaction returns
// when the transaction has ended in all its partitions. It is an error if no transaction is open,
// or if the open one is being committed: that cannot be undone.
func (c *Client) AbortTransaction(ctx context.Context, id string) error {
	described, err := c.DescribeTransactions(ctx, id)
	if err != nil {
		return err
	}
	return c.abort(ctx, described[0])
}

// AbortDescribedTransaction is [Client.AbortTransaction] for a transaction that was shown to a user. It is
// an error if that one has ended, and the producer has begun another one.
func (c *Client) AbortDescribedTransaction(ctx context.Context, shown TransactionDescription) error {
	described, err := c.DescribeTransactions(ctx, shown.ID)
	if err != nil {
		return err
	}
	if described[0].follows(shown) {
		return shown.refuseLater()
	}
	return c.abort(ctx, described[0])
}

// CheckAbort returns the error with which an abort of the transaction would be refused, or nil.
func (d TransactionDescription) CheckAbort() error {
	switch {
	case !d.State.IsOpen():
		return refuse("%s: none is open (state %s)", d.aborting(), d.State)
	case d.State == TransactionPrepareCommit:
		return refuse("%s: it is being committed, which cannot be undone. %s", d.aborting(), d.howToFollow())
	}
	return nil
}

func (d TransactionDescription) aborting() string { return "abort the transaction of " + d.ID }

func (d TransactionDescription) howToFollow() string {
	return "'kraftgo txn describe " + escape.Argument(d.ID) + "' shows in which partitions the transaction has not ended yet"
}

func (d TransactionDescription) refuseLater() error {
	return refuse("%s: it has ended, and the producer has begun another one, which was not aborted. 'kraftgo txn describe %s' shows that one", d.aborting(), escape.Argument(d.ID))
}

// follows reports whether a transaction is open that has begun after an earlier one. The epoch does not
// show that: old producers keep it between transactions, and an abort raises it.
func (d TransactionDescription) follows(earlier TransactionDescription) bool {
	return d.StartTimestamp != nil && earlier.StartTimestamp != nil && *d.StartTimestamp != *earlier.StartTimestamp
}

// abort aborts a transaction that was described just now.
func (c *Client) abort(ctx context.Context, d TransactionDescription) error {
	if err := d.CheckAbort(); err != nil {
		return err
	}
	// A new producer with the same id makes the coordinator abort the transaction of the old one.
	// Until that is done, the coordinator answers that a transaction is open.
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = &d.ID
	request.TransactionTimeoutMillis = cmp.Or(d.TimeoutMillis, int32(RequestTimeout.Milliseconds()))
	request.ProducerID, request.ProducerEpoch = -1, -1
	for {
		response, err := request.RequestWith(ctx, c.kafka)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if !errors.Is(err, kerr.ConcurrentTransactions) {
			return WrapError(d.aborting(), err)
		}
		if !backoff.Sleep(ctx, retryPause) {
			return refuse("%s: the abort has begun, and is not complete yet. %s", d.aborting(), d.howToFollow())
		}
		// The coordinator gives the same answer during a commit, and a repeated request would hit the next transaction.
		described, err := c.DescribeTransactions(ctx, d.ID)
		if err != nil {
			return err
		}
		switch now := described[0]; {
		case now.follows(d):
			return d.refuseLater()
		case now.State == TransactionPrepareCommit, now.State == TransactionCompleteCommit:
			return refuse("%s: the producer has committed meanwhile, which cannot be undone", d.aborting())
		}
	}
}
