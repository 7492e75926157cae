package jsonschema

import (
	"cmp"
	"hash/maphash"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
)

// digest stands for a value in comparisons. It has 128 bits and depends on random seeds, so that
// different values do not get the same one, by chance or by design. It must not be stored.
type digest struct{ a, b uint64 }

var seedA, seedB = maphash.MakeSeed(), maphash.MakeSeed()

func digestBytes(b []byte) digest { return digest{maphash.Bytes(seedA, b), maphash.Bytes(seedB, b)} }

// followedBy combines digests so that their order counts.
func (d digest) followedBy(next digest) digest {
	both := [2]digest{d, next}
	return digest{maphash.Comparable(seedA, both), maphash.Comparable(seedB, both)}
}

// plus combines digests so that their order does not count.
func (d digest) plus(other digest) digest { return digest{d.a + other.a, d.b + other.b} }

func compareDigests(x, y digest) int { return cmp.Or(cmp.Compare(x.a, y.a), cmp.Compare(x.b, y.b)) }

// digestValue is the same for values that JSON Schema calls equal, such as 1 and 1.0. It uses
// buffer as [jsontext.Value.Bytes] does.
func digestValue(v jsontext.Value, buffer *[]byte) digest {
	d := digest{a: uint64(v.Kind())}
	switch v.Kind() {
	case jsontext.String:
		return digestBytes(v.Bytes(buffer))
	case jsontext.Number:
		n := jsontext.ParseDecimal(v.Raw())
		if cap(*buffer) < n.Len() {
			*buffer = make([]byte, max(n.Len(), 2*cap(*buffer)))
		}
		return digest{uint64(n.Exponent), uint64(n.Sign() + 2)}.followedBy(digestBytes(n.AppendDigits((*buffer)[:0])))
	case jsontext.Array:
		for _, item := range v.Items() {
			d = d.followedBy(digestValue(item, buffer))
		}
		return d
	case jsontext.Object:
		var members digest
		for key, value := range v.Pairs() {
			members = members.plus(digestValue(key, buffer).followedBy(digestValue(value, buffer)))
		}
		return d.followedBy(members)
	}
	return d.followedBy(digestBytes(v.Raw()))
}
