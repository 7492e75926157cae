package workload

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// model has all records that were sent, and what is known of them. It learns from the responses to
// the writers, and from the replicas: a record that one consumer has got is committed for all.
type model struct {
	mu         sync.Mutex // guards all that the model refers to; no other lock is taken under it
	records    []*record  // by id
	partitions map[partitionName]*partition
}

type partitionName struct {
	topic  string
	number int32
}

func (n partitionName) String() string { return fmt.Sprintf("%s-%d", n.topic, n.number) }

// partition is the model of one partition.
type partition struct {
	name        partitionName
	isCompacted bool
	retention   time.Duration // 0: no record is deleted by age

	records  []*record            // in the order in which they were sent
	byKey    map[string][]*record // in the same order
	byOffset map[int64]*record    // those whose offset is known

	start, stable  int64 // the highest log start and last stable offset that any replica has shown
	requestedBelow int64 // the deletion of the records below this offset was requested
	deletedBelow   int64 // the deletion of the records below this offset was acknowledged

	views map[int32]*view // by broker: the last read of its replica
}

// unknownOffset is the offset of a record that was neither acknowledged nor read.
const unknownOffset = -1

// record is a record that was sent. It has its id in a header.
type record struct {
	id          int
	partition   *partition
	key         string
	isTombstone bool
	sentAt      time.Time
	transaction *transaction // nil: it is in none
	offset      int64
}

// transaction has what the records and the offset of one transaction share.
type transaction struct {
	name  string
	state transactionState
}

type transactionState string

const (
	open       transactionState = "open"
	committing transactionState = "committing" // the commit was requested, and its outcome is unknown
	committed  transactionState = "committed"
	aborted    transactionState = "aborted" // the commit was not requested, and never will be
)

// isCommitted reports whether consumers must get the record, unless it was compacted or deleted.
func (r *record) isCommitted() bool {
	return r.offset != unknownOffset && (r.transaction == nil || r.transaction.state == committed)
}

// mayBeCommitted reports whether consumers may get the record.
func (r *record) mayBeCommitted() bool {
	return r.transaction == nil || r.transaction.state == committed || r.transaction.state == committing
}

func (r *record) String() string {
	text := fmt.Sprintf("record %d (key %s, offset %d, sent at %s", r.id, r.key, r.offset, r.sentAt.UTC().Format(timeFormat))
	if r.isTombstone {
		text += ", tombstone"
	}
	if t := r.transaction; t != nil {
		text += fmt.Sprintf(", transaction %s, %s", t.name, t.state)
	}
	return text + ")"
}

const timeFormat = "04:05.000"

func newModel() *model { return &model{partitions: map[partitionName]*partition{}} }

// addPartition adds an empty partition, unless the model has it.
func (m *model) addPartition(name partitionName, isCompacted bool, retention time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.partitions[name] == nil {
		m.partitions[name] = &partition{
			name: name, isCompacted: isCompacted, retention: retention,
			byKey: map[string][]*record{}, byOffset: map[int64]*record{}, views: map[int32]*view{},
		}
	}
}

// forgetTopic is called before a topic is deleted. Its partitions are not checked any more.
func (m *model) forgetTopic(topic string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.partitions {
		if name.topic == topic {
			delete(m.partitions, name)
		}
	}
}

// names returns the names of the partitions for which keep returns true, sorted. It calls keep
// under the lock.
func (m *model) names(keep func(partitionName) bool) (names []partitionName) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.partitions {
		if keep(name) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b partitionName) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.number, b.number))
	})
	return names
}

// hasShownAll reports whether all committed records of a topic are below a last stable offset that
// a replica has shown.
func (m *model) hasShownAll(topic string) bool {
	return len(m.names(func(name partitionName) bool {
		p := m.partitions[name]
		return name.topic == topic && slices.ContainsFunc(p.records, func(r *record) bool { return r.isCommitted() && r.offset >= p.stable })
	})) == 0
}

func anyPartition(partitionName) bool { return true }

// with calls use with a partition, under the lock. It does nothing if the model does not have the
// partition.
func (m *model) with(name partitionName, use func(p *partition)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.partitions[name]; p != nil {
		use(p)
	}
}

// send adds a record that is about to be sent. It returns nil if the partition was forgotten.
func (m *model) send(name partitionName, key string, isTombstone bool, t *transaction) (r *record) {
	m.with(name, func(p *partition) {
		r = &record{id: len(m.records), partition: p, key: key, isTombstone: isTombstone, sentAt: time.Now(), transaction: t, offset: unknownOffset}
		m.records, p.records, p.byKey[key] = append(m.records, r), append(p.records, r), append(p.byKey[key], r)
	})
	return r
}

// acknowledge notes the offset that a broker has acknowledged for a record.
func (m *model) acknowledge(r *record, offset int64) *violation {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Brokers may forget a producer together with its deleted records, and then accept a batch that
	// is sent again.
	if r.offset < r.partition.start {
		r.offset = unknownOffset
	}
	return r.place(offset)
}

// place notes the offset of a record, unless that contradicts what is known.
func (r *record) place(offset int64) *violation {
	if other := r.partition.byOffset[offset]; other != nil && other != r {
		return broken(ruleReplaced, "offset %d has %s, and belongs to %s", offset, r, other)
	}
	if r.offset != unknownOffset && r.offset != offset {
		return broken(ruleOneOffset, "%s is also at offset %d", r, offset)
	}
	r.offset, r.partition.byOffset[offset] = offset, r
	return nil
}

// setState notes what a writer knows of its transaction. A transaction that a replica has shown as
// committed stays so.
func (m *model) setState(t *transaction, state transactionState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.state != committed {
		t.state = state
	}
}

func (m *model) state(t *transaction) transactionState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return t.state
}
