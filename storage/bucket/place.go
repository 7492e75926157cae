package bucket

import (
	"fmt"

	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// Place says where the bucket has the records that a replica has given up. The replica stores it, so it needs no
// point to read them. It names no object that has only later records.
type Place struct {
	Chain uint64
	Last  Ref   // the piece with the last of these records
	Bytes int64 // the chain has had at least so many up to their end
	logcopy.Compaction
	// Index is that of metadata in which the topic was tiered.
	Index wire.Index
}

// Encode returns the stored form.
func (p Place) Encode() []byte {
	return appendNumbers(p.Last.appendTo(wire.AppendInt64(nil, int64(p.Chain))), p.Bytes, int64(p.CleanedTo), int64(p.CleanedEpoch), int64(p.RemovedBelow), int64(p.Index))
}

// DecodePlace is the inverse of [Place.Encode].
func DecodePlace(b []byte) (Place, error) {
	r := wire.NewReader(b)
	p := Place{uint64(r.Int64()), readRef(&r), r.Varlong(), logcopy.Compaction{CleanedTo: readOffset(&r), CleanedEpoch: readEpoch(&r), RemovedBelow: readOffset(&r)}, wire.Index(r.Varlong())}
	if r.Err() != nil || p.Last.Number == 0 {
		return Place{}, fmt.Errorf("%w: it is not the place of tiered records", ErrDamaged)
	}
	return p, nil
}

// PlaceAt returns the place of a chain's records up to an offset in its piece last, or at the end of that.
func (c *Chain) PlaceAt(end wire.Offset, last Piece, index wire.Index) Place {
	p := Place{Chain: c.ID, Last: last.Ref, Bytes: last.BytesFrom, Compaction: c.End.Compaction, Index: index}
	if end == last.To {
		p.Bytes = last.BytesTo
	}
	return p
}

// AsChain returns a chain with the records of the place, which begin at start and end at a position.
func (p Place) AsChain(start wire.Offset, end logcopy.Position) Chain {
	return Chain{ID: p.Chain, Start: start, Head: p.Last, End: Mark{end, p.Compaction}, Bytes: p.Bytes}
}
