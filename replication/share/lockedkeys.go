package share

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kraftgo/kraftgo/wire"
)

// Compaction may remove a record while a member works on it. A new leader then cannot read its key, and
// would have to hold up all later records until the lock ends. So the keys of locked records are stored.

// LockedKeys returns the stored form of the keys of an ordered queue's acquired records. Each is an unsigned
// varint for its distance from the previous offset, and the hash as a uint64.
func (q *Queue) LockedKeys() (stored []byte) {
	if q.order == nil {
		return nil
	}
	var previous wire.Offset
	add := func(offset wire.Offset, keyHash uint64) {
		if q.isAcquired(offset) {
			stored = binary.BigEndian.AppendUint64(binary.AppendUvarint(stored, uint64(offset-previous)), keyHash)
			previous = offset
		}
	}
	for _, h := range q.heads() {
		if h.first >= q.end {
			break
		}
		if h.chain != nil {
			add(h.first, h.chain.keyHash)
		}
	}
	for _, r := range q.inheritedKeys {
		if r.Offset >= q.order.scannedTo {
			add(r.Offset, r.KeyHash)
		}
	}
	return stored
}

// InheritKeys gives a new queue the result of [Queue.LockedKeys] that was stored with its progress.
// Without a key, it only waits longer. So a malformed rest is ignored.
func (q *Queue) InheritKeys(stored []byte) {
	for offset := wire.Offset(0); ; {
		distance, n := binary.Uvarint(stored)
		if n <= 0 || len(stored) < n+8 {
			return
		}
		offset += wire.Offset(distance)
		q.inheritedKeys = append(q.inheritedKeys, Record{Offset: offset, KeyHash: binary.BigEndian.Uint64(stored[n:]), HasKey: true})
		stored = stored[n+8:]
	}
}

func (q *Queue) isAcquired(o wire.Offset) bool {
	s := q.spanAt(o)
	return s != nil && s.State == Acquired
}

// withRemovedLocks adds to the result of a scan those inherited records that the log lacks, and that are still acquired.
func (q *Queue) withRemovedLocks(records []Record, from, end wire.Offset) []Record {
	q.inheritedKeys = slices.DeleteFunc(q.inheritedKeys, func(r Record) bool { return r.Offset < from || !q.isAcquired(r.Offset) })
	for _, r := range q.inheritedKeys {
		i, isPresent := slices.BinarySearchFunc(records, r.Offset, func(x Record, o wire.Offset) int { return cmp.Compare(x.Offset, o) })
		if !isPresent && r.Offset < end {
			records = slices.Insert(slices.Clip(records), i, r)
		}
	}
	return records
}
