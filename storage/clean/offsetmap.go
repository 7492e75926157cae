package clean

import (
	"iter"
	"math/bits"

	"github.com/kraftgo/kraftgo/wire"
)

// Seed makes the hashes of an [OffsetMap] unpredictable. It must be random and secret: with the
// seed, a client could construct a key that removes the records of another key.
type Seed [2]uint64

const (
	slotBytes     = 24
	minPartSlots  = 16
	partSlots     = 1 << 16 // about how many slots each part of a large map has
	inUse         = 1 << 63 // the bit of slot.check that is set in every used slot
	noOffset      = wire.Offset(-1)
	maxLoadTenths = 9 // how many tenths of the slots may be used, as Kafka's log.cleaner.io.buffer.load.factor
)

// OffsetMap has the newest offset of each key, in limited memory. It has a hash of 122 bits in
// place of the key, as Kafka has one of 128 bits. If two keys had the same hash, the older record
// would be lost. The comment on keyHash explains why that does not happen. The hashes are only in
// memory, so clients cannot learn the seed from them.
//
// A map consists of parts, which are hash tables of their own. Each part grows by itself, so that
// there is never a second copy of the whole map. All memory is allocated when it is first needed.
type OffsetMap struct {
	hash  keyHash
	parts []part
	count int // number of keys
	limit int // how many keys the map may have
}

// part is a hash table with linear probing. A key that is farther from its home slot displaces one
// that is nearer (Robin Hood hashing), so that searches stay short in a table that is nearly full.
type part struct {
	slots    []slot
	count    int
	maxSlots int
}

// slot has an offset, and the hash of its key in two fields.
type slot struct {
	homeHash uint64 // the part of the hash that decides the home slot: not an index of a slot
	check    uint64 // the rest of the hash, and inUse
	offset   wire.Offset
}

// NewOffsetMap returns a map that uses at most maxBytes of memory, but always has room for at least
// one key. For a moment, while it grows, it uses up to 2 MiB more.
func NewOffsetMap(maxBytes int, seed Seed) *OffsetMap {
	slots := max(maxBytes/slotBytes, 2)
	m := &OffsetMap{hash: newKeyHash(seed), parts: make([]part, max(slots/partSlots, 1)), limit: slots * maxLoadTenths / 10}
	for i := range m.parts {
		m.parts[i].maxSlots = slots / len(m.parts)
	}
	return m
}

// Len returns the number of keys.
func (m *OffsetMap) Len() int { return m.count }

// Limit returns how many keys there may be.
func (m *OffsetMap) Limit() int { return m.limit }

// Offsets returns the newest offset of each key, in no particular order.
func (m *OffsetMap) Offsets() iter.Seq[wire.Offset] {
	return func(yield func(wire.Offset) bool) {
		for i := range m.parts {
			for _, s := range m.parts[i].slots {
				if s.check != 0 && !yield(s.offset) {
					return
				}
			}
		}
	}
}

// Reset removes all keys. Parts that were nearly empty give up their memory, so that a map that was
// used for a large log does not keep it while only small logs follow.
func (m *OffsetMap) Reset() {
	for i := range m.parts {
		p := &m.parts[i]
		if p.count < len(p.slots)/8 {
			p.slots = nil
		}
		clear(p.slots)
		p.count = 0
	}
	m.count = 0
}

// locate returns the part of the map that a key belongs to, and the fields homeHash and check of
// the key's slot.
func (m *OffsetMap) locate(key []byte) (p *part, homeHash, check uint64) {
	a, b := m.hash.sum(key)
	// The key is identified by a and b together. But a is not stored. It can be computed from b,
	// homeHash and the index i of the part, since no other a gives the same i and homeHash. So the
	// part, homeHash and b identify the key too.
	i, homeHash := bits.Mul64(mix(a^b*0x9e3779b97f4a7c15), uint64(len(m.parts)))
	return &m.parts[i], homeHash, b | inUse
}

// put sets the offset of a key. It returns false if the map is full. As in Kafka, a full map also
// refuses a new offset for a key that it already has.
func (m *OffsetMap) put(key []byte, o wire.Offset) bool {
	if m.count >= m.limit {
		return false
	}
	p, homeHash, check := m.locate(key)
	if p.count*10 >= len(p.slots)*maxLoadTenths && !p.grow() {
		return false
	}
	if p.put(slot{homeHash, check, o}) {
		p.count++
		m.count++
	}
	return true
}

// get returns the offset of a key, or noOffset.
func (m *OffsetMap) get(key []byte) wire.Offset {
	p, homeHash, check := m.locate(key)
	if p.count == 0 {
		return noOffset
	}
	i := p.home(homeHash)
	for distance := 0; ; distance++ {
		s := &p.slots[i]
		if s.check == check && s.homeHash == homeHash {
			return s.offset
		}
		if s.check == 0 || p.distance(i) < distance {
			return noOffset
		}
		if i++; i == len(p.slots) {
			i = 0
		}
	}
}

// home returns the index of the slot at which the search for a key with this homeHash begins.
func (p *part) home(homeHash uint64) int {
	i, _ := bits.Mul64(homeHash, uint64(len(p.slots)))
	return int(i)
}

// distance returns how far the key in a slot is from its home.
func (p *part) distance(i int) int {
	d := i - p.home(p.slots[i].homeHash)
	if d < 0 {
		d += len(p.slots)
	}
	return d
}

// put adds a key or changes its offset, and reports whether the key is new. There must be an unused
// slot.
func (p *part) put(added slot) bool {
	i := p.home(added.homeHash)
	for distance := 0; ; distance++ {
		s := &p.slots[i]
		if s.check == 0 {
			*s = added
			return true
		}
		if s.check == added.check && s.homeHash == added.homeHash {
			s.offset = added.offset
			return false
		}
		if d := p.distance(i); d < distance {
			*s, added = added, *s
			distance = d
		}
		if i++; i == len(p.slots) {
			i = 0
		}
	}
}

// grow makes room for at least one key. It returns false if the part is full.
func (p *part) grow() bool {
	size := min(max(2*len(p.slots), minPartSlots), p.maxSlots)
	if size == len(p.slots) {
		return p.count+1 < size
	}
	old := p.slots
	p.slots = make([]slot, size)
	for _, s := range old {
		if s.check != 0 {
			p.put(s)
		}
	}
	return true
}
