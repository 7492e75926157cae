package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/google/btree"

	"github.com/kraftgo/kraftgo/coordinator/shard"
	"github.com/kraftgo/kraftgo/storage/kv"
)

// entries are the keys and values that a transaction sees: a snapshot of the store with its own changes.
type entries struct {
	store   *kv.Snapshot         // nil: the registry is empty
	changes *btree.BTreeG[entry] // nil: there are none
	err     error                // the first one
}

// entry is a change. A nil value removes the key.
type entry struct {
	key   string
	value []byte
}

func (e *entries) fail(err error) {
	if e.err == nil {
		e.err = err
	}
}

func (e *entries) get(key string) []byte {
	if e.changes != nil {
		if changed, ok := e.changes.Get(entry{key: key}); ok {
			return changed.value
		}
	}
	if e.store == nil {
		return nil
	}
	value, err := e.store.Get([]byte(key))
	e.fail(err)
	return value
}

func (e *entries) set(key string, value []byte) {
	if e.changes == nil {
		e.changes = btree.NewG(16, func(a, b entry) bool { return a.key < b.key })
	}
	e.changes.ReplaceOrInsert(entry{key, value})
}

// decode reports whether there is a value, and it was decoded.
func (e *entries) decode(value []byte, into any) bool {
	if value == nil {
		return false
	}
	err := json.Unmarshal(value, into)
	if err != nil {
		e.fail(fmt.Errorf("a record of the schema registry: %w", err))
	}
	return err == nil
}

func (e *entries) setJSON(key string, v any) {
	value, err := json.Marshal(v)
	e.fail(err)
	e.set(key, value)
}

var errEnough = errors.New("the caller has ended the scan")

// scan returns the entries whose keys have a prefix, and are not below from, in the order of the keys. A value is valid until the next one.
func (e *entries) scan(prefix, from string) iter.Seq2[string, []byte] {
	if from = max(from, prefix); !strings.HasPrefix(from, prefix) {
		return func(func(string, []byte) bool) {}
	}
	return func(yield func(string, []byte) bool) {
		var changed []entry
		if e.changes != nil {
			e.changes.AscendGreaterOrEqual(entry{key: from}, func(c entry) bool {
				if !strings.HasPrefix(c.key, prefix) {
					return false
				}
				changed = append(changed, c)
				return true
			})
		}
		yieldChange := func() bool {
			c := changed[0]
			changed = changed[1:]
			return c.value == nil || yield(c.key, c.value)
		}
		if e.store != nil {
			err := e.store.Scan([]byte(prefix), []byte(from), func(stored, value []byte) error {
				key, isReplaced := string(stored), false
				for len(changed) > 0 && changed[0].key <= key {
					if isReplaced = changed[0].key == key; !yieldChange() {
						return errEnough
					}
				}
				if !isReplaced && !yield(key, value) {
					return errEnough
				}
				return nil
			})
			if err != nil {
				if !errors.Is(err, errEnough) {
					e.fail(err)
				}
				return
			}
		}
		for len(changed) > 0 && yieldChange() {
		}
	}
}

// records returns the changes as records of the log.
func (e *entries) records() (out []shard.Record) {
	if e.changes != nil {
		e.changes.Ascend(func(c entry) bool {
			out = append(out, shard.Record{Key: []byte(c.key), Value: c.value})
			return true
		})
	}
	return out
}
