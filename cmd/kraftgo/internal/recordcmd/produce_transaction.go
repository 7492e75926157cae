package recordcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/transactions"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// transaction is the transaction in which a run of 'kraftgo produce' writes all its records.
type transaction struct {
	id      string
	timeout time.Duration // after which the coordinator aborts it
	outcome string        // for the summary: what has become of the records
}

// newTransaction returns the transaction that the flags ask for, or nil if they ask for none.
func newTransaction(c *cli.Context) (*transaction, error) {
	t := &transaction{id: c.String("transactional-id"), timeout: c.Duration("transaction-timeout")}
	switch {
	case !c.IsSet("transactional-id") && c.IsSet("transaction-timeout"):
		return nil, errors.New("--transaction-timeout needs --transactional-id")
	case !c.IsSet("transactional-id"):
		return nil, nil
	case t.id == "":
		return nil, errors.New("--transactional-id is empty")
	case t.timeout < time.Millisecond || t.timeout.Milliseconds() > 1<<31-1:
		return nil, fmt.Errorf("--transaction-timeout %s: want 1ms to 596h", t.timeout)
	case c.String("acks") != "all" && c.String("acks") != "-1":
		return nil, fmt.Errorf("--acks %s does not go with --transactional-id: all replicas in sync must have the records of a transaction", c.String("acks"))
	case c.IsSet("progress-file"):
		return nil, errors.New("--progress-file does not go with --transactional-id: after a failure no record of the input is committed, so all have to be sent again")
	}
	return t, nil
}

// options returns the client's options for the transaction.
func (t *transaction) options() []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(t.id), kgo.TransactionTimeout(t.timeout)}
}

// beginTransaction begins the transaction. It gives up after --timeout.
func (p *produceRun) beginTransaction(c *cli.Context) error {
	// BeginTransaction has no time limit. It returns at the latest when the client is closed.
	begun := make(chan error, 1)
	go func() { begun <- p.client.BeginTransaction() }()
	select {
	case err := <-begun:
		ctx, cancel := context.WithTimeout(c.Context, explainTimeout)
		defer cancel()
		return cmp.Or(p.transaction.refusal(err), transactions.WrapTransactionError(ctx, operate.NewClient(p.client), "begin a transaction", p.transaction.id, err))
	case <-time.After(p.timeout):
		why := cmp.Or(explainStall(c.Context, c, p.topic, p.reader.Partition, true, true), "'kraftgo cluster health' and the logs of the brokers may show why")
		return exit.Refuse("begin a transaction: no coordinator was ready within %s (--timeout), and nothing was sent: %s", p.timeout, why)
	}
}

// endTransaction commits the transaction if the whole input was sent, and aborts it if the run has
// failed with err or was interrupted. It returns the error of the run.
func (p *produceRun) endTransaction(c *cli.Context, interrupted bool, err error) error {
	if interrupted || err != nil {
		return errors.Join(err, p.abortTransaction(c.Context, interrupted))
	}
	ctx, cancel := context.WithTimeout(c.Context, p.timeout)
	defer cancel()
	// From here on, a signal does not abort the transaction, since the coordinator may have begun
	// to commit it.
	signals, stop := signal.NotifyContext(ctx, exit.EndSignals()...)
	defer stop()
	context.AfterFunc(signals, func() {
		stop() // a second signal ends the process at once
		time.AfterFunc(interruptAckTimeout, cancel)
	})
	t := p.transaction
	if err := p.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.outcome = "acknowledged, and perhaps not committed"
		switch {
		case ctx.Err() != nil:
			err = errors.New("the coordinator did not answer in time")
		case isFenced(err) || errors.Is(err, kerr.InvalidTxnState):
			// It may be committed nevertheless, if the response to the first attempt was lost.
			return exit.Refuse("commit the transaction of %s: another producer with this id has started, 'kraftgo txn abort' was run, a partition has lost records of it, or the transaction was open for longer than %s (--transaction-timeout). 'kraftgo consume --isolation read_committed' shows whether its records are there", t.id, t.timeout)
		}
		return exit.Refuse("it is not known whether the transaction of %s was committed ('kraftgo txn describe %s' shows it): %w", t.id, escape.Argument(t.id), operate.WrapError("commit it", err))
	}
	t.outcome = "committed"
	// Scripts read the records after this command, so the command waits until consumers get them.
	// If WaitForCommit fails before ctx ends, the reason is an old version of Kafka or an ACL. The
	// command then cannot see whether consumers get the records, and prints nothing about it.
	if p.sent.Load() > 0 && transactions.WaitForCommit(ctx, operate.NewClient(p.client), t.id) != nil && ctx.Err() != nil {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: consumers may not get all committed records yet; 'kraftgo txn describe %s' shows in which partitions the transaction has not ended yet\n", escape.Argument(t.id))
	}
	return nil
}

// abortTransaction aborts the transaction. It returns an error if the run was interrupted, or if
// the transaction is still open.
func (p *produceRun) abortTransaction(ctx context.Context, interrupted bool) error {
	ctx, cancel := context.WithTimeout(ctx, connection.ReachTimeout)
	defer cancel()
	t := p.transaction
	t.outcome = "acknowledged, none committed"
	err := p.client.AbortBufferedRecords(ctx)
	if err == nil {
		err = p.client.EndTransaction(ctx, kgo.TryAbort)
	}
	switch {
	case isFenced(err): // another producer or the coordinator has aborted it
	case err != nil:
		return exit.Refuse("the transaction of %s is still open: %w. The cluster aborts it after %s, or at once when %s is used again, or with 'kraftgo txn abort %s'",
			t.id, operate.WrapError("abort it", err), t.timeout, t.id, escape.Argument(t.id))
	}
	if interrupted {
		return exit.Interrupted(errors.New("the transaction was aborted"))
	}
	return nil
}

// isFenced reports whether an error says that the coordinator has ended the producer's transaction.
func isFenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}

// refusal returns the error for a record that a broker has refused because of the transaction, or
// nil if the transaction is not the reason.
func (t *transaction) refusal(failure error) error {
	switch {
	case t == nil:
		return nil
	case isFenced(failure):
		return exit.Refuse("the cluster has aborted the transaction of %s: another producer with this id has started, 'kraftgo txn abort' was run, or the transaction was open for longer than %s (--transaction-timeout)", t.id, t.timeout)
	case errors.Is(failure, kerr.InvalidTransactionTimeout):
		return exit.Refuse("--transaction-timeout %s is longer than the brokers allow (transaction.max.timeout.ms)", t.timeout)
	}
	return nil
}
