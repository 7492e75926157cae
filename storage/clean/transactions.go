package clean

import (
	"cmp"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// AbortedTransaction is an entry of a segment's .txnindex file.
type AbortedTransaction struct {
	ProducerID wire.ProducerID
	// First is the offset of the transaction's first record, and Last that of its marker.
	First, Last wire.Offset
	// LastStable is the last stable offset right after the marker. This package only copies it.
	LastStable wire.Offset
}

// transactions follows the transactions of a log while its batches are read in order.
type transactions struct {
	// ahead has the aborted transactions that begin after the batch that was read last, ascending
	// by First.
	ahead []AbortedTransaction
	// aborted and committed have the transactions that have begun, and whose marker was not read
	// yet. Transactions without a marker in the log count as committed.
	aborted   map[wire.ProducerID]abortedTransaction
	committed map[wire.ProducerID]struct{}
}

type abortedTransaction struct {
	AbortedTransaction
	hasBatch bool // the log still has a batch of the transaction
}

// add adds aborted transactions. The same one may be added several times.
func (t *transactions) add(list []AbortedTransaction) {
	for _, a := range list {
		i, found := slices.BinarySearchFunc(t.ahead, a, func(x, a AbortedTransaction) int {
			return cmp.Or(cmp.Compare(x.First, a.First), cmp.Compare(x.ProducerID, a.ProducerID))
		})
		if !found {
			t.ahead = slices.Insert(t.ahead, i, a)
		}
	}
}

// begin moves the transactions that begin in or before the batch h from the field ahead to the
// field aborted. If the caller has added a transaction again after its marker was read, begin moves
// that one too. This does no harm, since abortedAt ignores transactions that have ended before its
// batch.
func (t *transactions) begin(h batch.Header) {
	n := 0
	for ; n < len(t.ahead) && t.ahead[n].First <= h.LastOffset(); n++ {
		a := t.ahead[n]
		if earlier, ok := t.aborted[a.ProducerID]; ok && earlier.Last >= a.First {
			continue // the same transaction
		}
		if t.aborted == nil {
			t.aborted = make(map[wire.ProducerID]abortedTransaction)
		}
		t.aborted[a.ProducerID] = abortedTransaction{AbortedTransaction: a}
	}
	t.ahead = t.ahead[n:]
}

// abortedAt returns the aborted transaction that has the batch h. The batch has records of a
// transaction, or is the marker that ends it. ok is false if there is no such aborted transaction.
func (t *transactions) abortedAt(h batch.Header) (a abortedTransaction, ok bool) {
	a, ok = t.aborted[h.ProducerID()]
	return a, ok && a.Last >= h.BaseOffset()
}

// readData must be called for each batch with data. It returns whether the batch belongs to an
// aborted transaction. It also notes that the log still has a batch of the transaction, for
// readControl.
func (t *transactions) readData(h batch.Header) (isAborted bool) {
	t.begin(h)
	if !h.Transactional() {
		return false
	}
	if a, ok := t.abortedAt(h); ok {
		if !a.hasBatch {
			a.hasBatch = true
			t.aborted[h.ProducerID()] = a
		}
		return true
	}
	if t.committed == nil {
		t.committed = make(map[wire.ProducerID]struct{})
	}
	t.committed[h.ProducerID()] = struct{}{}
	return false
}

// readControl reads a control batch. isNeeded is false if the batch is the marker of a transaction
// of which no batch is left. aborted is the transaction that the marker aborts; its ProducerID is
// wire.NoProducerID if there is none in the list.
func (t *transactions) readControl(h batch.Header) (isNeeded bool, aborted AbortedTransaction, err error) {
	aborted.ProducerID = wire.NoProducerID
	t.begin(h)
	if h.Count() == 0 {
		return false, aborted, nil // an earlier cleaning has removed the marker
	}
	kind, _, err := batch.ParseControl(h)
	if err != nil {
		return true, aborted, err
	}
	id := h.ProducerID()
	switch kind {
	case batch.ControlAbort:
		if a, ok := t.abortedAt(h); ok {
			delete(t.aborted, id)
			return a.hasBatch, a.AbortedTransaction, nil
		}
		// A copy of a log has no entry for a transaction whose batches were empty when it got them.
		// The marker stays with these batches all the same.
		fallthrough
	case batch.ControlCommit:
		_, isNeeded = t.committed[id]
		delete(t.committed, id)
		return isNeeded, aborted, nil
	}
	return true, aborted, nil
}
