package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// maxEmptyValues limits the values without bytes in the arrays of a record. A few bytes can announce
// any number of them, and a consumer would make an object for each.
const maxEmptyValues = 1 << 20

// ValidationBytes covers the stack at the greatest depth, and an error with its place.
func (s *parsed) ValidationBytes(size int) int { return 256 << 10 }

// Validate implements [schema.Schema]. It allocates nothing for a valid record.
func (s *parsed) Validate(_ []int, data []byte) error { return s.Scrutinize(nil, nil, data) }

// Scrutinize implements [schema.Schema].
func (s *parsed) Scrutinize(how *schema.Scrutiny, _ []int, data []byte) error {
	r := reader{data: data, checksLogical: how != nil && how.ChecksFormats}
	if fault := r.whole(s.root); fault != nil {
		return fault.In(s.root.label())
	}
	if r.hasLongDecimal {
		return fmt.Errorf("%w: the precision of a very long decimal", schema.ErrUnchecked)
	}
	return nil
}

type reader struct {
	data           []byte
	at             int
	emptyValues    int64
	checksLogical  bool
	hasLongDecimal bool
}

// whole reads all the data as one value.
func (r *reader) whole(root *node) *judge.Fault {
	if root.kind == kindBytes && r.checksLogical {
		return r.checkLogical(root, r.data)
	}
	if root.kind == kindBytes {
		return nil
	}
	fault := r.value(root, 0)
	if fault == nil && r.at < len(r.data) {
		return judge.Faultf("the value ends at byte %d of %d", r.at, len(r.data))
	}
	return fault
}

func cutShort() *judge.Fault { return judge.Faultf("the data ends before the value does") }

func (r *reader) long() (int64, *judge.Fault) {
	if r.at < len(r.data) && r.data[r.at] < 0x80 {
		b := int64(r.data[r.at])
		r.at++
		return b>>1 ^ -(b & 1), nil
	}
	n, size := binary.Varint(r.data[r.at:])
	if size == 0 {
		return 0, cutShort()
	}
	if size < 0 {
		return 0, judge.Faultf("a number has more than 64 bits")
	}
	r.at += size
	return n, nil
}

func (r *reader) int() (int64, *judge.Fault) {
	start := r.at
	n, fault := r.long()
	if n < math.MinInt32 || n > math.MaxInt32 || r.at-start > binary.MaxVarintLen32 {
		return 0, judge.Faultf("an int has more than 32 bits")
	}
	return n, fault
}

func (r *reader) skip(size int64) *judge.Fault {
	if size > int64(len(r.data)-r.at) {
		return cutShort()
	}
	r.at += int(size)
	return nil
}

func (r *reader) bytes(isString bool) *judge.Fault {
	size, fault := r.long()
	if fault != nil {
		return fault
	}
	if size < 0 {
		return judge.Faultf("the length is negative: %d", size)
	}
	start := r.at
	if fault := r.skip(size); fault != nil {
		return fault
	}
	if isString && !utf8.Valid(r.data[start:r.at]) {
		return judge.Faultf("the string is not valid UTF-8")
	}
	return nil
}

// index reads the index of a symbol or branch of n.
func (r *reader) index(n *node, count int) (int64, *judge.Fault) {
	i, fault := r.int()
	if fault == nil && (i < 0 || i >= int64(count)) {
		return 0, judge.Faultf("the index %d is out of range for %s", i, n)
	}
	return i, fault
}

// value reads a value that is inside depth records, arrays and maps.
func (r *reader) value(n *node, depth int) (fault *judge.Fault) {
	if n.kind == kindUnion {
		i, fault := r.index(n, len(n.branches))
		if fault != nil {
			return fault
		}
		n = n.branches[i]
	}
	start := r.at
	switch n.kind {
	case kindNull:
	case kindBoolean:
		if fault = r.skip(1); fault == nil && r.data[r.at-1] > 1 {
			fault = judge.Faultf("a boolean must be 0 or 1, and is %d", r.data[r.at-1])
		}
	case kindInt:
		_, fault = r.int()
	case kindLong:
		_, fault = r.long()
	case kindFloat:
		fault = r.skip(4)
	case kindDouble:
		fault = r.skip(8)
	case kindBytes, kindString:
		fault = r.bytes(n.kind == kindString)
	case kindFixed:
		fault = r.skip(int64(n.size))
	case kindEnum:
		_, fault = r.index(n, len(n.symbols))
	default:
		if depth == schema.MaxDepth {
			return judge.Faultf("values are nested more than %d deep", schema.MaxDepth)
		}
		if n.kind != kindRecord {
			return r.blocks(n, depth+1)
		}
		for _, f := range n.storedFields {
			if fault := r.value(f.node, depth+1); fault != nil {
				return fault.InField(f.name)
			}
		}
	}
	if r.checksLogical && fault == nil {
		return r.checkLogical(n, content(n, r.data[start:r.at]))
	}
	return fault
}

// blocks reads an array or a map. A block with a negative count also has its size in bytes, by which
// readers skip it.
func (r *reader) blocks(n *node, depth int) *judge.Fault {
	for first := 0; ; {
		count, fault := r.long()
		if fault != nil || count == 0 {
			return fault
		}
		hasSize, size := count < 0, int64(0)
		if hasSize {
			count = -max(count, -math.MaxInt64)
			if size, fault = r.long(); fault != nil {
				return fault
			}
		}
		start := r.at
		if fault := r.items(n, first, count, depth); fault != nil {
			return fault
		}
		if hasSize && size != int64(r.at-start) {
			return judge.Faultf("a block declares the size %d, and has the size %d", size, r.at-start)
		}
		first += int(count)
	}
}

func (r *reader) items(n *node, first int, count int64, depth int) *judge.Fault {
	if n.kind == kindArray && n.element.emptyValues > 0 {
		r.emptyValues += min(count, maxEmptyValues+1) * int64(n.element.emptyValues)
		if r.emptyValues > maxEmptyValues {
			return judge.Faultf("arrays have more than %d values that take no bytes", maxEmptyValues)
		}
		return nil
	}
	if count > int64(len(r.data)-r.at) {
		return cutShort()
	}
	for i := range int(count) {
		if n.kind == kindMap {
			if fault := r.bytes(true); fault != nil {
				return fault.In("(key)").InItem(first + i)
			}
		}
		if fault := r.value(n.element, depth); fault != nil {
			return fault.InItem(first + i)
		}
	}
	return nil
}
