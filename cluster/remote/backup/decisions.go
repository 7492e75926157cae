package backup

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// decisions finds in the log of the coordinators which open transactions of a restored topic were committed, and lack
// only their markers. Where that log leaves a doubt, a transaction is aborted.
type decisions struct {
	topic string
	// isInOrder says that the last transaction of a producer that has a partition is the one that is open there.
	isInOrder bool
	open      map[wire.ProducerID][]*decision
	byKey     map[string][]*decision // those that a record with the key has had
}

// decision is what the records so far say of an open transaction.
type decision struct {
	backupstatus.Transaction
	isCertain   bool // it is committed, as its epoch shows
	isLikely    bool // the last transaction of its producer in the partition is committed
	at          place
	lastOngoing ongoing
}

// ongoing names a transaction that its coordinator may still have open.
type ongoing struct {
	Name      string          `json:"name"`
	Producer  wire.ProducerID `json:"producer"`
	StartedAt wire.Timestamp  `json:"startedAt"`
}

func newDecisions(topic string, isInOrder bool, open []backupstatus.Transaction) *decisions {
	d := &decisions{topic: topic, isInOrder: isInOrder, open: map[wire.ProducerID][]*decision{}, byKey: map[string][]*decision{}}
	for _, t := range open {
		d.open[wire.ProducerID(t.ProducerID)] = append(d.open[wire.ProducerID(t.ProducerID)], &decision{Transaction: t})
	}
	return d
}

func (d *decisions) isWanted(r *batch.Record) bool {
	const versionBytes = 2 // the producer's id follows the version
	if len(r.Value) >= versionBytes+8 && d.open[wire.ProducerID(binary.BigEndian.Uint64(r.Value[versionBytes:]))] != nil {
		return true
	}
	return d.byKey[string(r.Key)] != nil
}

func (d *decisions) visit(r *batch.Record, at place) {
	for _, t := range d.byKey[string(r.Key)] {
		// The cleaner may have removed the records of a later transaction in between.
		if at.gaps > 0 && at != t.at {
			t.isLikely = false
		}
		t.at = at
	}
	var v record.TransactionLogValue
	key, _, keyErr := record.DecodeTransactionKey(r.Key)
	if _, err := record.Decode(&v, r.Value); err != nil || keyErr != nil {
		return
	}
	state, hasOwnEpoch := txn.State(v.TransactionStatus), v.ClientTransactionVersion >= 2
	for _, t := range d.open[v.ProducerID] {
		// From version 2 of transactions on, the end of each raises the epoch. So the record of a completed commit is proof enough,
		// although it names no partitions. The cleaner may have left no other.
		if hasOwnEpoch && int16(v.ProducerEpoch)-1 == t.ProducerEpoch && (state == txn.PrepareCommit || state == txn.CompleteCommit) {
			t.isCertain = true
		}
		if !slices.ContainsFunc(v.TransactionPartitions, func(p record.TransactionLogValueTransactionPartition) bool {
			return p.Topic == d.topic && slices.Contains(p.PartitionIDs, wire.Partition(t.Partition))
		}) {
			continue
		}
		if !slices.Contains(d.byKey[string(r.Key)], t) {
			d.byKey[string(r.Key)] = append(d.byKey[string(r.Key)], t)
		}
		t.isLikely, t.at = state == txn.PrepareCommit && !hasOwnEpoch && int16(v.ProducerEpoch) == t.ProducerEpoch, at
		if state == txn.Ongoing && int16(v.ProducerEpoch) == t.ProducerEpoch {
			t.lastOngoing = ongoing{key.(*record.TransactionLogKey).TransactionalID, v.ProducerID, wire.Timestamp(v.TransactionStartTimestampMs)}
		}
	}
}

// result returns the transactions that are committed, and those of the others that may still be open.
func (d *decisions) result() (commits []backupstatus.Transaction, toAbort []ongoing) {
	for _, list := range d.open {
		for _, t := range list {
			if t.isCertain || t.isLikely && d.isInOrder {
				commits = append(commits, t.Transaction)
			} else if t.lastOngoing.Name != "" && !slices.Contains(toAbort, t.lastOngoing) {
				toAbort = append(toAbort, t.lastOngoing)
			}
		}
	}
	return commits, toAbort
}

// findCommits returns those of the open transactions that are committed. In a deleted topic, the others are aborted at their
// coordinators too: their producers must not learn of a commit afterwards.
func (j *topicJob) findCommits(ctx context.Context, open []backupstatus.Transaction) ([]backupstatus.Transaction, error) {
	commits, toAbort, err := j.readDecisions(ctx, open)
	if err != nil {
		return nil, err
	}
	for i := 0; j.note.IsDeleted && i < len(toAbort); i++ {
		if err := j.abort(ctx, toAbort[i]); err != nil {
			return nil, fmt.Errorf("abort the transaction of producer %d: %w", toAbort[i].Producer, err)
		}
	}
	return commits, nil
}

// readDecisions returns what [decisions.result] does. It reads only the bucket, so each call has the same result.
func (j *topicJob) readDecisions(ctx context.Context, open []backupstatus.Transaction) (commits []backupstatus.Transaction, toAbort []ongoing, _ error) {
	d := newDecisions(j.note.From, !j.note.IsStale && !j.note.IsNameReused, open)
	states := &replay{isWanted: d.isWanted, visit: d.visit}
	if err := j.replay(ctx, control.TransactionTopic, states); err != nil {
		return nil, nil, err
	}
	if states.hasSkipped {
		d.isInOrder = false // the records of a later transaction may be lost
	}
	commits, toAbort = d.result()
	if j.note.IsIncomplete || !j.note.IsDeleted && j.note.IsStale { // a committed one may lack records here
		commits = nil
	}
	return commits, toAbort, nil
}

func (j *topicJob) abort(ctx context.Context, t ongoing) error {
	m := j.Controller.Image()
	topic := m.Topic(control.TransactionTopic)
	if topic == nil {
		return nil
	}
	coordinator := m.Broker(coordinatorOf(topic, t.Name))
	if coordinator == nil {
		return wire.ErrCoordinatorNotAvailable
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	_, err := j.call(ctx, coordinator, request{Step: stepAbort, Abort: t})
	return err
}

func (s *Service) serveAbort(ctx context.Context, t ongoing) error {
	result := make(chan wire.ErrorCode, 1)
	s.Transactions.Abort(t.Name, t.Producer, t.StartedAt, func(code wire.ErrorCode) { result <- code })
	select {
	case code := <-result:
		if code != wire.ErrNone {
			return code
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
