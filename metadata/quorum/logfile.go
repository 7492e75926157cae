package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// logFile is raft.db as a [Store]. Each write is one synced transaction, which also updates the seal.
type logFile struct {
	db     *bolt.DB
	name   string
	atOpen logScan
}

// errNotFound has the text by which raft recognizes a missing term or vote.
var errNotFound = errors.New("not found")

// openLogFile verifies and opens the file in a metadata directory, or creates it. Single entries may be
// damaged: the caller checks atOpen.
func openLogFile(dir string) (*logFile, error) {
	f := &logFile{name: filepath.Join(dir, logFileName)}
	var err error
	if f.atOpen, err = scanLog(f.name, func(*raft.Log) {}); err != nil {
		return nil, fmt.Errorf("read the metadata log: %w", err)
	}
	if f.atOpen.fileDamage != nil {
		return nil, damageIn(f.name, f.atOpen.fileDamage)
	}
	f.db, err = bolt.Open(f.name, 0o600, &bolt.Options{NoFreelistSync: true, FreelistType: bolt.FreelistMapType, Timeout: time.Second})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%w: %s", ErrLocked, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("open metadata log in %s: %w", dir, err)
	}
	if !f.atOpen.isSealed {
		if err := f.db.Update(f.addSeal); err != nil {
			return nil, errors.Join(fmt.Errorf("open metadata log in %s: %w", dir, err), f.Close())
		}
	}
	return f, nil
}

// addSeal seals a new file, or one that an older release has written last.
func (f *logFile) addSeal(tx *bolt.Tx) error {
	for _, name := range []string{entriesBucket, valuesBucket, sealBucket} {
		if _, err := tx.CreateBucketIfNotExists([]byte(name)); err != nil {
			return err
		}
	}
	return putSeal(tx, f.atOpen.sum)
}

func putSeal(tx *bolt.Tx, sum uint64) error {
	return tx.Bucket([]byte(sealBucket)).Put([]byte(sealKey), seal{uint64(tx.ID()), sum}.encode())
}

// Close closes the file.
func (f *logFile) Close() error { return f.db.Close() }

// sealedBucket is a bucket in a transaction, with the sum for the new seal.
type sealedBucket struct {
	bucket *bolt.Bucket
	sum    uint64
}

func (b *sealedBucket) put(key, value []byte) error {
	if old := b.bucket.Get(key); old != nil {
		b.sum -= sealTerm(key, old)
	}
	b.sum += sealTerm(key, value)
	return b.bucket.Put(key, value)
}

func (f *logFile) update(bucket string, change func(*sealedBucket) error) error {
	return f.db.Update(func(tx *bolt.Tx) error {
		old := decodeSeal(tx.Bucket([]byte(sealBucket)).Get([]byte(sealKey)))
		b := sealedBucket{tx.Bucket([]byte(bucket)), old.sum}
		if err := change(&b); err != nil {
			return err
		}
		return putSeal(tx, b.sum)
	})
}

// FirstIndex implements raft.LogStore.
func (f *logFile) FirstIndex() (uint64, error) { return f.indexAt((*bolt.Cursor).First) }

// LastIndex implements raft.LogStore.
func (f *logFile) LastIndex() (uint64, error) { return f.indexAt((*bolt.Cursor).Last) }

func (f *logFile) indexAt(end func(*bolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = f.db.View(func(tx *bolt.Tx) error {
		if key, _ := end(tx.Bucket([]byte(entriesBucket)).Cursor()); key != nil {
			index = binary.BigEndian.Uint64(key)
		}
		return nil
	})
	return index, err
}

// GetLog implements raft.LogStore. It verifies the entry again, since a node may run for years.
func (f *logFile) GetLog(index uint64, entry *raft.Log) error {
	return f.db.View(func(tx *bolt.Tx) error {
		value := tx.Bucket([]byte(entriesBucket)).Get(indexKey(index))
		if value == nil {
			return raft.ErrLogNotFound
		}
		if err := decodeEntry(index, value, entry); err != nil {
			return damageIn(f.name, err)
		}
		return nil
	})
}

// StoreLog implements raft.LogStore.
func (f *logFile) StoreLog(entry *raft.Log) error { return f.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (f *logFile) StoreLogs(entries []*raft.Log) error {
	return f.update(entriesBucket, func(b *sealedBucket) error {
		for _, entry := range entries {
			value, err := encodeEntry(entry)
			if err != nil {
				return err
			}
			if err := b.put(indexKey(entry.Index), value); err != nil {
				return err
			}
		}
		return nil
	})
}

// DeleteRange implements raft.LogStore. Both ends are included.
func (f *logFile) DeleteRange(from, to uint64) error {
	return f.update(entriesBucket, func(b *sealedBucket) error {
		// The keys are collected first, since a cursor may skip the key behind a deleted one.
		var keys [][]byte
		cursor := b.bucket.Cursor()
		for key, value := cursor.Seek(indexKey(from)); key != nil && binary.BigEndian.Uint64(key) <= to; key, value = cursor.Next() {
			b.sum -= sealTerm(key, value)
			keys = append(keys, key)
		}
		for _, key := range keys {
			if err := b.bucket.Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
}

// Set implements raft.StableStore.
func (f *logFile) Set(key, value []byte) error {
	return f.update(valuesBucket, func(b *sealedBucket) error { return b.put(key, value) })
}

// Get implements raft.StableStore.
func (f *logFile) Get(key []byte) (value []byte, err error) {
	err = f.db.View(func(tx *bolt.Tx) error {
		if value = bytes.Clone(tx.Bucket([]byte(valuesBucket)).Get(key)); value == nil {
			return errNotFound
		}
		return nil
	})
	return value, err
}

// SetUint64 implements raft.StableStore.
func (f *logFile) SetUint64(key []byte, value uint64) error {
	return f.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (f *logFile) GetUint64(key []byte) (uint64, error) {
	value, err := f.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}
