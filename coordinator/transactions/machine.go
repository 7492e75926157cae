package transactions

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/coordinator/transactions/txn"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// machine has the transactional ids of one partition of __transaction_state. It implements
// [shard.Machine]. Only the shard's goroutine may call its methods.
type machine struct {
	*shard.Shard
	c   *Coordinator
	ids map[string]*entry
	// ongoing has the ids with a transaction that can time out.
	ongoing map[string]*entry
	// unsent has the ids that were loaded from the log, and whose transactions need markers. The
	// next Wake makes the [markerWriter] send these markers.
	unsent     []*entry
	nextExpiry time.Duration // when to look for expired ids
}

// entry is a transactional id with its state. If a record of the id could not be written, the entry
// is removed from the machine. Functions that hold an entry must check this, see [machine.has].
type entry struct {
	name        string
	transaction *txn.Transaction
	// waiting has the requests that wait until the markers of the transaction are written.
	waiting []func()
	isLost  atomic.Bool // the entry was removed, and its markers must not be sent any more
	// isTimingOut is set while the transaction is being aborted because it has lasted too long. The
	// abort may have to wait for a producer id from the controller.
	isTimingOut bool
	isCut       bool // the transaction was open at the point from which the cluster was restored
	// timesOutAt is the deadline on the shard's clock. It is computed once for each deadline, so that a
	// jump of the time of day neither aborts a transaction nor keeps it open.
	deadline   wire.Timestamp
	timesOutAt time.Duration
}

func newMachine(c *Coordinator, s *shard.Shard) *machine {
	return &machine{Shard: s, c: c, ids: map[string]*entry{}, ongoing: map[string]*entry{}}
}

// config returns the present settings.
func (m *machine) config() txn.Config {
	o := m.c.opts.Config()
	o.MaxRecordBytes = m.MaxBatch() - shard.SizeOf(shard.Record{}) - math.MaxInt16 // the longest key
	return o
}

// Load implements [shard.Machine].
func (m *machine) Load(store *kv.Partition) error {
	last, err := store.Applied()
	if err != nil {
		return err
	}
	err = store.Scan(nil, func(key, value []byte) error {
		if m.IsStopped() {
			return shard.ErrStopped
		}
		if m.IsDamaged(key) {
			return nil
		}
		e, err := decode(key, value)
		if err != nil {
			// One bad record must not stop all other transactional ids.
			m.c.opts.Log.Error("could not load a transactional id", "partition", m.Partition(), "error", err)
			return nil
		}
		if m.isOpenSinceRestore(e.transaction, last.Epoch) {
			e.transaction.TimeoutMs, e.isCut = 1, true
		}
		m.add(e)
		return nil
	})
	if err != nil {
		// The shard loads a new machine, which counts the ids again. So Stop takes them out of the
		// counts.
		m.Stop()
		return err
	}
	now, _ := m.Now()
	m.nextExpiry = now + m.c.expiryCheck()
	m.WakeAt(now)
	return nil
}

// decode returns the transactional id that a record describes.
func decode(key, value []byte) (*entry, error) {
	k, _, err := record.DecodeTransactionKey(key)
	if err != nil {
		return nil, err
	}
	var v record.TransactionLogValue
	if _, err := record.Decode(&v, value); err != nil {
		return nil, err
	}
	t, err := txn.FromRecord(&v)
	return &entry{name: k.(*record.TransactionLogKey).TransactionalID, transaction: t}, err
}

// isOpenSinceRestore reports whether a loaded transaction was open at the point from which the cluster was
// restored. lastEpoch is the leader epoch of the log's last record.
func (m *machine) isOpenSinceRestore(t *txn.Transaction, lastEpoch wire.LeaderEpoch) bool {
	opts := &m.c.opts
	if _, mayTimeOut := t.Deadline(); !mayTimeOut || opts.RestoredAt.IsZero() {
		return false
	}
	// The clocks of the two clusters need not agree, so the first coordinator goes by the epochs.
	// The start time is for a successor, if the first one has failed before it had aborted them all.
	isLogUnchanged := m.Epoch()-lastEpoch >= opts.RestoreEpochGap
	return isLogUnchanged || int64(t.StartedAt) < opts.RestoredAt.UnixMilli()
}

// add adds an id that was loaded from the log.
func (m *machine) add(e *entry) {
	m.c.counts.count(e.name, nil, e.transaction)
	m.ids[e.name] = e
	if e.transaction.Markers() != nil {
		m.unsent = append(m.unsent, e)
	}
	m.noteDeadline(e)
}

// set replaces the state of a transactional id.
func (m *machine) set(e *entry, t *txn.Transaction) {
	m.c.counts.count(e.name, e.transaction, t)
	e.transaction = t
}

// has reports whether an entry is still the state of its transactional id.
func (m *machine) has(e *entry) bool { return m.ids[e.name] == e }

// noteDeadline adds the id to m.ongoing if its transaction can time out, and makes the shard wake
// the machine when the transaction has lasted too long. Otherwise it removes the id from m.ongoing.
func (m *machine) noteDeadline(e *entry) {
	at, ok := e.transaction.Deadline()
	if !ok {
		delete(m.ongoing, e.name)
		return
	}
	m.ongoing[e.name] = e
	now, wall := m.Now()
	if at != e.deadline {
		// An earlier coordinator may have stamped the start with a time that was ahead.
		leftMs := min(max(int64(at-wall), 0), int64(e.transaction.TimeoutMs)+1)
		e.deadline = at
		e.timesOutAt = now + time.Duration(leftMs)*time.Millisecond
	}
	m.WakeAt(max(e.timesOutAt, now+minDeadlineWait))
}

// minDeadlineWait is the pause before an overdue transaction is looked at again. Its end may wait
// for another broker.
const minDeadlineWait = 100 * time.Millisecond

// Wake implements [shard.Machine].
func (m *machine) Wake() {
	now, _ := m.Now()
	unsent := m.unsent
	m.unsent = nil
	for _, e := range unsent {
		if t := e.transaction.Markers(); m.has(e) && t != nil {
			m.writeMarkers(e, t)
		}
	}
	for _, e := range m.ongoing {
		if e.timesOutAt <= now && !e.isTimingOut {
			m.timeOut(e)
		}
		if m.has(e) {
			m.noteDeadline(e)
		}
	}
	if m.nextExpiry <= now {
		if wall, isAgreed := m.AgreedTime(); isAgreed {
			m.removeExpired(wall)
		}
		m.nextExpiry = now + m.c.expiryCheck()
	}
	m.WakeAt(m.nextExpiry)
}

// timeOut aborts a transaction that has lasted too long.
func (m *machine) timeOut(e *entry) {
	m.c.opts.Log.Info("a transaction has lasted too long, and is aborted", "transactional_id", e.name, "producer_id", e.transaction.ProducerID)
	e.isTimingOut = true
	deadline := e.deadline
	ended := func() { e.isTimingOut = false }
	m.handleRequest(&request{name: e.name, isTimeout: true, decide: func(c txn.Config, t *txn.Transaction, call txn.Call) (txn.Decision, func()) {
		if t == nil {
			return txn.Decision{}, ended
		}
		d := txn.TimeOut(c, t, call)
		if at, _ := t.Deadline(); at == deadline && call.Now < at { // the time of day was set back
			d = txn.AbortBegunAt(c, t, t.ProducerID, t.StartedAt, call)
		}
		if d.Next != nil {
			m.c.counts.timedOut.Add(1)
		}
		return d, ended
	}, refuse: func(wire.ErrorCode) { ended() }})
}

// removeExpired writes a tombstone for each transactional id that was not used for a long time.
func (m *machine) removeExpired(wall wire.Timestamp) {
	config := m.config()
	for name, e := range m.ids {
		if at, ok := e.transaction.Expiry(config); !ok || wall < at || m.IsWriting(name) {
			continue
		}
		delete(m.ids, name)
		m.c.counts.count(e.name, e.transaction, nil)
		m.WriteFor(name, []shard.Record{{Key: keyOf(name)}}, func(code wire.ErrorCode) {
			if code != wire.ErrNone {
				m.lose(name)
			}
		})
	}
}

// Stop implements [shard.Machine]. The shard refuses the requests that wait.
func (m *machine) Stop() {
	for _, e := range m.ids {
		m.c.counts.count(e.name, e.transaction, nil)
	}
	clear(m.ids) // lose, which is called for each record that was not committed, must not count them again
}

func keyOf(name string) []byte {
	return record.AppendKey(nil, &record.TransactionLogKey{TransactionalID: name})
}

// lose drops the state of a transactional id after a record could not be written. The log may have
// the record nevertheless. So the state is loaded again, when no record of the id is being written.
func (m *machine) lose(name string) {
	e := m.ids[name]
	delete(m.ids, name)
	delete(m.ongoing, name)
	m.Lose(name)
	if e != nil {
		m.c.counts.count(e.name, e.transaction, nil)
		e.isLost.Store(true)
		e.release()
	}
}

// release resumes the requests that wait for the markers of the transaction.
func (e *entry) release() {
	waiting := e.waiting
	e.waiting = nil
	for _, f := range waiting {
		f()
	}
}

// Reload implements [shard.Reloader].
func (m *machine) Reload(store *kv.Partition, name string) error {
	key := keyOf(name)
	value, err := store.Get(key)
	if err != nil || value == nil {
		return err
	}
	e, err := decode(key, value)
	if err != nil {
		return err
	}
	m.add(e)
	now, _ := m.Now()
	m.WakeAt(now)
	return nil
}
