package kv

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kraftgo/kraftgo/wire"
)

// OpenTimers is [OpenWithReserve] for the store with the tables of schedule topics. It is apart from the
// offset store, so that no commit of a group waits for its compactions. Its partitions are those of [Store.Timers].
func OpenTimers(dir string, onFault func(error), makeRoom func(error) bool) (*Store, error) {
	return openStore(forTimers, dir, vfs.Default, makeRoom, onFault)
}

// OpenTimersFS is OpenTimers on another file system, for tests. It panics on a fault.
func OpenTimersFS(dir string, fs vfs.FS) (*Store, error) {
	return openStore(forTimers, dir, fs, nil, func(err error) { panic(err) })
}

func tuneForTimers(o *pebble.Options) {
	// After a crash, the store is as it was at its last flush, and the logs have the rest.
	o.DisableWAL = true
	o.MemTableSize = 16 << 20
	o.CacheSize = 64 << 20
	o.LBaseMaxBytes = 64 << 20
	// Timers are written once and read about once, so a compaction may wait for twelve flushes.
	o.L0CompactionThreshold, o.L0StopWritesThreshold = 24, 48
	// Each record with an id is looked up, and mostly in vain.
	o.Levels[0] = pebble.LevelOptions{BlockSize: 4 << 10, FilterPolicy: bloom.FilterPolicy(10)}
}

// Timers returns the part of the store that belongs to a partition of a schedule topic.
func (s *Store) Timers(id wire.TopicIDPartition) *Partition {
	return &Partition{store: s, id: binary.BigEndian.AppendUint32(id.Topic[:], uint32(id.Partition))}
}

// TimerPartitions returns the partitions of which the store has anything.
func (s *Store) TimerPartitions() (ids []wire.TopicIDPartition, _ error) {
	it, err := dbOf(s).NewIter(&pebble.IterOptions{LowerBound: []byte{kindApplied}, UpperBound: []byte{kindApplied + 1}})
	if err != nil {
		return nil, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		var id wire.TopicIDPartition
		n := copy(id.Topic[:], it.Key()[1:])
		id.Partition = wire.Partition(binary.BigEndian.Uint32(it.Key()[1+n:]))
		ids = append(ids, id)
	}
	return ids, errors.Join(it.Error(), it.Close())
}

// BeginFlush makes the store write what it has only in memory. It does not wait, but Close does.
func (s *Store) BeginFlush() error {
	_, err := dbOf(s).AsyncFlush()
	return err
}

// Erase rewrites the files that have the partition, so that they no longer have its deleted values.
func (p *Partition) Erase(ctx context.Context) error {
	endUse := p.store.beginUse()
	if endUse == nil {
		return ErrClosed
	}
	defer endUse()
	from := p.key(kindRecord, nil)
	const inParts = true // so that the end of ctx ends it soon
	return dbOf(p.store).Compact(ctx, from, prefixEnd(from), inParts)
}

// ReadableBatch is a [Batch] that reads the partition as it would be after its commit.
type ReadableBatch struct{ *Batch }

// NewReadableBatch returns an empty batch.
func (p *Partition) NewReadableBatch() ReadableBatch {
	return ReadableBatch{newBatch(p, dbOf(p.store).NewIndexedBatch())}
}

// Get returns a copy of the value of a key; nil: there is none.
func (b ReadableBatch) Get(key []byte) ([]byte, error) {
	b.key = append(b.key[:1+len(b.p.id)], key...)
	return get(batchOf(b.Batch), b.key)
}

// GetAll returns copies of the values of keys, and nil for each missing one. If the keys ascend and lie
// close together, it is several times as fast as Get.
func (b ReadableBatch) GetAll(keys [][]byte) ([][]byte, error) {
	it, err := batchOf(b.Batch).NewIter(nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", forTimers, err)
	}
	values := make([][]byte, len(keys))
	for i := 0; i < len(keys) && it.Error() == nil; i++ {
		// The prefix of a key is all of it, so this seek passes over no deleted keys.
		if it.SeekPrefixGE(b.p.key(kindRecord, keys[i])) {
			value, _ := it.ValueAndErr() // the iterator keeps the error
			values[i] = append([]byte{}, value...)
		}
	}
	return values, errors.Join(it.Error(), it.Close())
}

// Scan visits the keys in [from, to), until visit returns false. The bytes are valid only during the visit.
func (b ReadableBatch) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	it, err := batchOf(b.Batch).NewIter(&pebble.IterOptions{LowerBound: b.p.key(kindRecord, from), UpperBound: b.p.key(kindRecord, to)})
	if err != nil {
		return fmt.Errorf("%s: %w", forTimers, err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr() // the iterator keeps the error
		if err != nil || !visit(it.Key()[1+len(b.p.id):], value) {
			break
		}
	}
	return errors.Join(it.Error(), it.Close())
}
