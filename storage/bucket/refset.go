package bucket

import "hash/maphash"

const (
	// exactRefs is how many members a refSet has before it becomes a Bloom filter.
	exactRefs = 1 << 16
	// filterBits take 32 MiB. With ten million members, which are 80 TB of pieces, the formula for
	// Bloom filters gives one false positive in 800.
	filterBits   = 1 << 28
	filterHashes = 3
)

// refSet is a set of objects in bounded memory. It never denies a member, but a large one claims
// some other objects too. Each set errs about different ones, so the next sweep or audit catches
// what this one overlooks. The zero value is empty.
type refSet struct {
	exact  map[Ref]bool
	filter []uint64 // nil: the members are in exact
	seed   maphash.Seed
}

func (s *refSet) add(ref Ref) {
	ref.Size = 0 // a listing does not have it
	if s.filter != nil {
		for _, bit := range s.bitsOf(ref) {
			s.filter[bit/64] |= 1 << (bit % 64)
		}
		return
	}
	if s.exact == nil {
		s.exact = map[Ref]bool{}
	}
	s.exact[ref] = true
	if len(s.exact) > exactRefs {
		s.filter = make([]uint64, filterBits/64)
		s.seed = maphash.MakeSeed()
		for member := range s.exact {
			s.add(member)
		}
		s.exact = nil
	}
}

func (s *refSet) mayHave(ref Ref) bool {
	ref.Size = 0
	if s.filter == nil {
		return s.exact[ref]
	}
	for _, bit := range s.bitsOf(ref) {
		if s.filter[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

func (s *refSet) bitsOf(ref Ref) (bits [filterHashes]uint64) {
	hash := maphash.Comparable(s.seed, ref)
	for i := range bits {
		bits[i] = (hash + uint64(i)*(hash>>32|1)) % filterBits
	}
	return bits
}
