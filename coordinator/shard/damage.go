package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/storage/kv"
	"github.com/kraftgo/kraftgo/storage/segment"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
)

// damagePoll is the pause between two calls of [Journal.ResolveDamage] for the same damage.
const damagePoll = 200 * time.Millisecond

// skippedDamage has the damaged ranges that a shard has passed over, since no replica has them. Such
// a store is never marked as verified, so the next applier builds it anew.
type skippedDamage struct {
	ranges []skippedRange
	seed   maphash.Seed
	// written has, by the hash of a key, how many ranges there were when the key was last written.
	written map[uint64]int
	// pending is the same for the keys in the open transaction of each producer.
	pending map[wire.ProducerID]map[uint64]int
}

// skippedRange is one damaged range.
type skippedRange struct {
	segment.DamageError
	undecided map[string]bool // the keys of the transactions whose markers may be in the range
}

// noteRecord is called for each record that is applied. d may be nil.
func (d *skippedDamage) noteRecord(producer wire.ProducerID, key []byte) {
	if d == nil {
		return
	}
	keys := d.written
	if producer != wire.NoProducerID {
		if keys = d.pending[producer]; keys == nil {
			keys = map[uint64]int{}
			d.pending[producer] = keys
		}
	}
	keys[maphash.Bytes(d.seed, key)] = len(d.ranges)
}

// noteMarker is called for each marker that is applied. d may be nil.
func (d *skippedDamage) noteMarker(producer wire.ProducerID, committed bool) {
	if d == nil {
		return
	}
	for key, ranges := range d.pending[producer] {
		if committed {
			d.written[key] = max(d.written[key], ranges)
		}
	}
	delete(d.pending, producer)
}

// HasSkippedDamage reports whether [Shard.IsDamaged] can be true. It saves the making of a key.
func (s *Shard) HasSkippedDamage() bool { return s.skipped != nil }

// IsDamaged reports whether the last record with a key, or the marker of its transaction, is in damaged
// batches that no replica has. The store then has an older value, or none, which must not be served. The
// next record with the key ends that. A key that is itself destroyed in these batches is not recognized.
func (s *Shard) IsDamaged(key []byte) bool {
	d := s.skipped
	return d != nil && slices.ContainsFunc(d.ranges[d.written[maphash.Bytes(d.seed, key)]:], func(r skippedRange) bool {
		return r.undecided[string(key)] || bytes.Contains(r.Bytes, key)
	})
}

// applySoundLog is applyLog for a leader. It passes over damage of which no replica has a sound copy.
func (s *Shard) applySoundLog() error {
	for {
		err := s.applyLog()
		var damage *segment.DamageError
		if !errors.As(err, &damage) || !s.opts.Journal.ResolveDamage(s.id, damage.From, damage.To) {
			return err
		}
		if err := s.skip(*damage); err != nil {
			return err
		}
	}
}

// skip moves the store past damaged batches.
func (s *Shard) skip(damage segment.DamageError) error {
	if s.skipped == nil {
		s.skipped = &skippedDamage{seed: maphash.MakeSeed(), written: map[uint64]int{}, pending: map[wire.ProducerID]map[uint64]int{}}
	}
	batches := salvage(damage)
	if batches != nil {
		if err := s.applyBatches(batches, s.opts.Journal.Compacted(s.id).CleanedTo); err != nil {
			return err
		}
		damage.Bytes = nil
	}
	undoFlippedBit(damage.Bytes)
	changes, skipped := s.store.NewBatch(), skippedRange{damage, map[string]bool{}}
	if batches == nil {
		if err := s.dropUndecided(changes, &skipped); err != nil {
			s.tableBehind = true
			return errors.Join(err, changes.Discard())
		}
	}
	if err := s.commit(changes, kv.Applied{Topic: s.id.Topic, Next: damage.To, Epoch: s.opts.Journal.EpochBefore(s.id, damage.To)}); err != nil {
		return err
	}
	s.skipped.ranges = append(s.skipped.ranges, skipped)
	s.opts.Log.Error("no replica has an intact copy of records of a coordinator, which goes on without them; 'kraftgo cluster health' names the next step",
		"topic", s.opts.Topic, "partition", s.id.Partition, "from_offset", damage.From, "to_offset", damage.To, "records_lost", damage.Bytes != nil, "damage", damage.Err)
	s.WakeAt(0)
	return nil
}

// dropUndecided drops the open transactions whose markers may be in a range, and notes their keys there.
// Otherwise the marker of the producer's next transaction would commit or abort them.
func (s *Shard) dropUndecided(changes *kv.Batch, r *skippedRange) error {
	h, rest, err := batch.Next(r.Bytes)
	isKnown := err == nil && len(rest) == 0 && h.CheckCRC() == nil // since a flipped bit was set back
	for producer, keys := range s.table.OpenTransactions() {
		if isKnown && (!h.Control() || h.ProducerID() != producer) {
			continue
		}
		maps.Copy(r.undecided, keys)
		if err := s.table.EndTransaction(changes, producer, false); err != nil {
			return err
		}
	}
	return nil
}

// watchDamage tries again to get past damage. It also lets another broker lead as soon as one has a
// sound copy of a skipped range, even if this log is repaired: only a new shard builds the state anew.
func (s *Shard) watchDamage(now time.Duration) {
	if s.isAtDamage {
		s.catchUp()
	}
	if s.skipped == nil {
		return
	}
	for _, r := range s.skipped.ranges {
		s.opts.Journal.ResolveDamage(s.id, r.From, r.To)
	}
	s.WakeAt(now + damagePoll)
}

// The places of the fields of a batch that this file needs.
const (
	lengthAt, magicAt = 8, 16
	checkedFrom       = 21 // the checksum covers the bytes from here on
)

// salvage returns the batches of a damaged range if their checksums are right, so that only fields
// before these are damaged: an offset, a length or the version. Otherwise it returns nil.
func salvage(damage segment.DamageError) []byte {
	if len(damage.Bytes) < batch.HeaderSize {
		return nil
	}
	single := slices.Clone(damage.Bytes)
	binary.BigEndian.PutUint32(single[lengthAt:], uint32(len(single)-batch.Overhead))
	single[magicAt] = 2
	for _, batches := range [][]byte{single, slices.Clone(damage.Bytes)} {
		next, rest := damage.From, batches
		for len(rest) > 0 {
			h, after, err := batch.Next(rest)
			if err != nil || h.CheckCRC() != nil {
				break
			}
			h.SetBaseOffset(next) // only the order counts, if compaction has left a gap
			next, rest = h.NextOffset(), after
		}
		if len(rest) == 0 && next <= damage.To {
			return batches
		}
	}
	return nil
}

// undoFlippedBit finds by the checksum which bit of a batch is wrong, if it is only one, and sets it
// back. The result is no proof of the content: it serves only to recognize keys.
func undoFlippedBit(b []byte) {
	if len(b) < batch.HeaderSize {
		return
	}
	difference := crc32.Checksum(b[checkedFrom:], crc32.MakeTable(crc32.Castagnoli)) ^ batch.Header(b).CRC()
	// effect is how the checksum changes if the bit at this distance from the end flips.
	for distance, effect := 1, uint32(1); distance <= 8*(len(b)-checkedFrom); distance++ {
		if effect = effect>>1 ^ crc32.Castagnoli*(effect&1); effect == difference {
			bit := 8*len(b) - distance
			b[bit/8] ^= 1 << (bit % 8)
			return
		}
	}
}
