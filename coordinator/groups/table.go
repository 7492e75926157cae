package groups

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/record"
)

// table turns the records of __consumer_offsets into entries of the store. It implements
// [shard.Table]. The store has groups and committed offsets under the keys that their records have
// in the log. Pending offsets have keys of their own; see [pendingKey].
//
// An offset that is committed in a transaction is pending until the transaction ends. The rules are
// those of Kafka 4.4 (class OffsetMetadataManager):
//
//   - when the transaction is committed, its offsets become the group's offsets. But if the group
//     has a newer commit for the same partition, that commit stays. The newer one of two commits is
//     the one whose record comes later in the log. It does not matter where the markers are;
//   - when the transaction is aborted, its offsets are dropped;
//   - a record that deletes an offset also drops the pending offsets with the same key.
type table struct {
	log   *slog.Logger
	store *kv.Partition
	value []byte // the last value that Apply has made; its memory is used again

	// pending has, for each producer with an open transaction, the keys that the records of its
	// pending offsets have in the log. The field producers has the reverse: for each of these keys,
	// the producers with a pending offset. Both fields agree with the store.
	pending   map[wire.ProducerID]map[string]bool
	producers map[string][]wire.ProducerID
}

func newTable(log *slog.Logger, store *kv.Partition) *table { return &table{log: log, store: store} }

// Load implements [shard.Table].
func (t *table) Load() error {
	t.pending, t.producers = map[wire.ProducerID]map[string]bool{}, map[string][]wire.ProducerID{}
	return t.store.Scan(prefixOf(pendingType), func(key, _ []byte) error {
		producer, key := splitPendingKey(key)
		t.addPending(producer, string(key))
		return nil
	})
}

func (t *table) addPending(producer wire.ProducerID, key string) {
	if t.pending[producer] == nil {
		t.pending[producer] = map[string]bool{}
	}
	if !t.pending[producer][key] {
		t.pending[producer][key] = true
		t.producers[key] = append(t.producers[key], producer)
	}
}

func (t *table) removePending(producer wire.ProducerID, key string) {
	if delete(t.pending[producer], key); len(t.pending[producer]) == 0 {
		delete(t.pending, producer)
	}
	t.producers[key] = slices.DeleteFunc(t.producers[key], func(p wire.ProducerID) bool { return p == producer })
	if len(t.producers[key]) == 0 {
		delete(t.producers, key)
	}
}

// storeVersion rises when the store must have records that an earlier version left out.
const storeVersion = 1

// Apply implements [shard.Table]. It also stores records of types that kraftgo does not know, since
// a later version may need them. It skips records whose key does not decode.
func (t *table) Apply(b *kv.Batch, at shard.Position, r shard.Record) {
	switch isOffset := isOffsetKey(r.Key); {
	case !isOffset && isStoredAsItIs(r.Key):
		b.Set(r.Key, r.Value)
	case !isOffset:
		if _, _, err := record.DecodeGroupKey(r.Key); err != nil {
			t.log.Error("skipped a record of __consumer_offsets that does not decode", "offset", at.Offset, "error", err)
		}
	case r.Value == nil:
		b.Set(r.Key, nil)
		for _, producer := range slices.Clone(t.producers[string(r.Key)]) {
			b.Set(pendingKey(producer, r.Key), nil)
			t.removePending(producer, string(r.Key))
		}
	default:
		t.value = append(binary.BigEndian.AppendUint64(t.value[:0], uint64(at.Offset)), r.Value...)
		if at.Producer == wire.NoProducerID {
			b.Set(r.Key, t.value)
			return
		}
		b.Set(pendingKey(at.Producer, r.Key), t.value)
		t.addPending(at.Producer, string(r.Key))
	}
}

// EndTransaction implements [shard.Table].
func (t *table) EndTransaction(b *kv.Batch, producer wire.ProducerID, committed bool) error {
	for key := range t.pending[producer] {
		pending := pendingKey(producer, []byte(key))
		if committed {
			value, err := t.store.Get(pending)
			if err != nil {
				return err
			}
			current, err := t.store.Get([]byte(key))
			if err != nil {
				return err
			}
			// Values begin with the log offset of their record.
			if current == nil || bytes.Compare(value[:logOffsetSize], current[:logOffsetSize]) > 0 {
				b.Set([]byte(key), value)
			}
		}
		b.Set(pending, nil)
		t.removePending(producer, key)
	}
	return nil
}

// OpenTransactions implements [shard.Table].
func (t *table) OpenTransactions() map[wire.ProducerID]map[string]bool { return t.pending }

// isPending reports whether an open transaction has an offset with this key.
func (t *table) isPending(key []byte) bool { return len(t.producers[string(key)]) > 0 }

// pendingKeys returns the keys of the pending offsets of a group, in no particular order.
func (t *table) pendingKeys(group string) (keys [][]byte) {
	prefix := offsetsPrefix(group)
	for key := range t.producers {
		if bytes.HasPrefix([]byte(key), prefix) {
			keys = append(keys, []byte(key))
		}
	}
	return keys
}

// groupsWithPending returns the groups that have pending offsets.
func (t *table) groupsWithPending() map[string]bool {
	groups := map[string]bool{}
	for key := range t.producers {
		group, _, _, _ := splitOffsetKey([]byte(key))
		groups[string(group)] = true
	}
	return groups
}

// eachPending calls f for each key with pending offsets. The function f gets all pending offsets
// with this key, and also the committed offset if there is one.
func (t *table) eachPending(f func(key []byte, values ...record.OffsetCommitValue)) error {
	for name, producers := range t.producers {
		key := []byte(name)
		stored := [][]byte{key}
		for _, producer := range producers {
			stored = append(stored, pendingKey(producer, key))
		}
		var values []record.OffsetCommitValue
		for _, k := range stored {
			value, err := t.store.Get(k)
			if err != nil {
				return err
			}
			if value == nil { // there is no committed offset
				continue
			}
			v, err := decodeOffset(value)
			if err != nil {
				return err
			}
			values = append(values, v)
		}
		f(key, values...)
	}
	return nil
}

// logOffsetSize is the size of the log offset at the beginning of an offset's value in the store.
const logOffsetSize = 8

// decodeOffset decodes the value of a committed or pending offset in the store.
func decodeOffset(value []byte) (v record.OffsetCommitValue, err error) {
	if len(value) < logOffsetSize {
		return v, fmt.Errorf("%w: an offset in the store has %d bytes", wire.ErrMalformed, len(value))
	}
	_, err = record.Decode(&v, value[logOffsetSize:])
	return v, err
}
