package mirror

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"math"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/mutant"
)

// errKeysInTransaction is the result of an audit that depends on how a transaction ends.
var errKeysInTransaction = errors.New("the source has deleted keys that have a value here, and an open transaction has written them again; they can be compared when it has ended")

// keyOffsets has an offset for each key, by the key's hash.
type keyOffsets = map[uint64]wire.Offset

// notDeleted replaces the offset of a key that is live here, once the source has shown that it has not deleted the key.
const notDeleted wire.Offset = -1

// keyCount counts the keys that differ in one way.
type keyCount struct {
	count int
	first wire.Offset
}

func (k *keyCount) add(o wire.Offset) {
	if k.count++; k.count == 1 || o < k.first {
		k.first = o
	}
}

// keyComparison compares the keys of a partition with its source, in passes over ranges of hashes.
type keyComparison struct {
	partition *replica.Partition
	scan      sourceScan
	seed      maphash.Seed
	maxKeys   int
	low, high uint64 // of the present pass

	deleted, missing keyCount
	undecided        error
}

// compareKeys describes how the keys of a partition differ from those of its source, or returns "". The source has
// deleted a key if it has no record of it at or above the offset here, or if the last of these is a tombstone that the
// copy has passed. The copy lacks a key if the same holds the other way round.
func compareKeys(ctx context.Context, p *replica.Partition, scan sourceScan, maxKeys int) (string, error) {
	for end := p.Log().End(); p.HighWatermark() < end; {
		if !sleep(ctx, holdPause, nil) {
			return "", ctx.Err()
		}
		if code := p.CheckLeads(wire.NoLeaderEpoch); code != wire.ErrNone {
			return "", code
		}
	}
	c := keyComparison{partition: p, scan: scan, seed: maphash.MakeSeed(), maxKeys: maxKeys}
	for {
		c.high = math.MaxUint64
		if err := c.pass(ctx); err != nil {
			return "", err
		}
		if c.low = c.high + 1; c.low == 0 {
			break
		}
	}
	switch {
	case c.missing.count > 0:
		return fmt.Sprintf("the copy lacks the last %s of %s of the source, the first at offset %d",
			plural.Pick(c.missing.count, "record", "records"), plural.Count(c.missing.count, "key"), c.missing.first), nil
	case c.deleted.count > 0:
		return fmt.Sprintf("the source has removed tombstones before they were copied: %s that %s deleted there %s a value here, the first at offset %d",
			plural.Count(c.deleted.count, "key"), plural.Pick(c.deleted.count, "is", "are"), plural.Pick(c.deleted.count, "has", "have"), c.deleted.first), nil
	}
	return "", c.undecided
}

// pass compares the keys from the hash low on. It lowers high if they are too many.
func (c *keyComparison) pass(ctx context.Context) error {
	stable := c.partition.LastStableOffset()
	live, _, err := liveKeys(ctx, c.partition, c.seed, c.low, &c.high, c.maxKeys)
	if err != nil {
		return err
	}
	theirs, missing := c.scan, keyOffsets{}
	if err := visitCommitted(ctx, &theirs, func(_ batch.Header, r *batch.Record) {
		key := maphash.Bytes(c.seed, r.Key)
		own, isLive := live[key]
		if key < c.low || key > c.high || r.Key == nil || isLive && r.Offset < own {
			return
		}
		// Each replica has its own cleaner. So this one may have a tombstone that another had removed before it was copied.
		if isLive && r.Value == nil && r.Offset < stable {
			live[key] = r.Offset
		} else if isLive {
			live[key] = notDeleted
		}
		if delete(missing, key); r.Value == nil || r.Offset >= stable || isLive && r.Offset == own {
			return
		}
		for missing[key] = r.Offset; len(live)+len(missing) > c.maxKeys; {
			c.high = c.low + (c.high-c.low)/2
			for _, keys := range []keyOffsets{live, missing} {
				maps.DeleteFunc(keys, func(key uint64, _ wire.Offset) bool { return key > c.high })
			}
		}
	}); err != nil {
		return err
	}
	// Below its start, the source has lost records by retention. From its last stable offset on, it was not read.
	maps.DeleteFunc(live, func(_ uint64, o wire.Offset) bool { return o == notDeleted || o < theirs.start || o >= theirs.end })
	if err := c.countDeleted(ctx, live); err != nil || mutant.AuditsOneWay() {
		return err
	}
	return c.countMissing(ctx, missing, theirs.end)
}

// countDeleted counts those keys that still have a value here, at their offset or below. The copy has gone on
// meanwhile, and may have got tombstones that the source has removed since.
func (c *keyComparison) countDeleted(ctx context.Context, suspects keyOffsets) error {
	if len(suspects) == 0 {
		return nil
	}
	now, inTransaction, err := liveKeys(ctx, c.partition, c.seed, c.low, &c.high, math.MaxInt)
	for key, o := range suspects {
		switch at, ok := now[key]; {
		case !ok || at > o:
		case inTransaction[key]:
			c.undecided = errKeysInTransaction
		default:
			c.deleted.add(at)
		}
	}
	return err
}

// countMissing counts those keys that the source still has, and that were not written again from scanEnd on.
// Its cleaner may have removed a value together with its tombstone while the scan was between the two.
//
// A tombstone that only the copy has below scanEnd excuses nothing. The source has aborted it, and the copy has missed the marker.
func (c *keyComparison) countMissing(ctx context.Context, suspects keyOffsets, scanEnd wire.Offset) error {
	log := c.partition.Log()
	if maps.DeleteFunc(suspects, func(_ uint64, o wire.Offset) bool { return o < log.Start() }); len(suspects) == 0 {
		return nil
	}
	dropReplaced := func(r *batch.Record) {
		key := maphash.Bytes(c.seed, r.Key)
		if o, ok := suspects[key]; ok && r.Offset > o {
			delete(suspects, key)
		}
	}
	if err := visitCommitted(ctx, &localScan{log: log, from: scanEnd, upTo: log.End()}, func(_ batch.Header, r *batch.Record) { dropReplaced(r) }); err != nil {
		return err
	}
	theirs, isStillThere := c.scan, map[uint64]bool{}
	err := visitCommitted(ctx, &theirs, func(_ batch.Header, r *batch.Record) {
		key := maphash.Bytes(c.seed, r.Key)
		if o, ok := suspects[key]; ok && r.Offset == o {
			isStillThere[key] = true
		}
		dropReplaced(r)
	})
	for key, o := range suspects {
		if isStillThere[key] && o >= log.Start() {
			c.missing.add(o)
		}
	}
	return err
}

// liveKeys returns the offset of the last record of each key that is not deleted, by the key's hash. It takes the
// hashes from low to high, and lowers high if they are more than maxKeys. Records of transactions from the last
// stable offset on may still be aborted. They do not count, and inTransaction has the live keys among them.
func liveKeys(ctx context.Context, p *replica.Partition, seed maphash.Seed, low uint64, high *uint64, maxKeys int) (live map[uint64]wire.Offset, inTransaction map[uint64]bool, err error) {
	live, inTransaction = map[uint64]wire.Offset{}, map[uint64]bool{}
	stable := p.LastStableOffset()
	err = visitCommitted(ctx, &localScan{log: p.Log(), upTo: p.Log().End()}, func(h batch.Header, r *batch.Record) {
		switch key := maphash.Bytes(seed, r.Key); {
		case key < low || key > *high || r.Key == nil:
		case r.Offset >= stable && h.Transactional():
			if _, ok := live[key]; ok {
				inTransaction[key] = true
			}
		case r.Value == nil || r.Offset >= stable:
			delete(live, key)
		default:
			for live[key] = r.Offset; len(live) > maxKeys; {
				*high = low + (*high-low)/2
				maps.DeleteFunc(live, func(key uint64, _ wire.Offset) bool { return key > *high })
			}
		}
	})
	return live, inTransaction, err
}
