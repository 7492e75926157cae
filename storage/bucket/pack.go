package bucket

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/kraftgo/kraftgo/wire"
)

// packPart is the batches of one chain in a pack.
type packPart struct {
	chain    uint64
	from, to wire.Offset
	size     int
}

// Packer writes the packs of one broker for a point. One goroutine may use it.
type Packer struct {
	// AfterPack is called by Add when it has written a pack, with their number so far. It may be nil.
	AfterPack func(packs int)

	bucket  *Bucket
	number  int64
	buffer  *[]byte
	batches []byte
	parts   []packPart
	packs   []Ref
	err     error // of a write; no pack counts after it
}

// NewPacker returns a packer for the point with a number. The caller must call Finish.
func (b *Bucket) NewPacker(number int64) *Packer { return &Packer{bucket: b, number: number} }

// Add packs all that fill has for a chain from a mark on, and returns how far it has come, also after an error.
func (p *Packer) Add(ctx context.Context, chain uint64, at Mark, fill Fill) (Mark, error) {
	for p.err == nil {
		if p.buffer == nil {
			p.buffer = buffers.Get().(*[]byte)
			p.batches = (*p.buffer)[:0]
		}
		batches, end, err := fill(p.batches, p.bucket.TargetBytes-len(p.batches), at)
		if err != nil || len(batches) == len(p.batches) {
			return at, err
		}
		p.parts = append(p.parts, packPart{chain, at.Offset, end.Offset, len(batches) - len(p.batches)})
		if p.batches, at = batches, end; len(batches) >= p.bucket.TargetBytes {
			if p.flush(ctx); p.AfterPack != nil {
				p.AfterPack(len(p.packs))
			}
		}
	}
	return at, p.err
}

func (p *Packer) flush(ctx context.Context) {
	if len(p.parts) == 0 || p.err != nil {
		return
	}
	list := wire.AppendArrayLength(nil, len(p.parts), true)
	for _, part := range p.parts {
		list = wire.AppendInt64(list, int64(part.chain))
		for _, n := range [...]int64{int64(part.from), int64(part.to), int64(part.size)} {
			list = wire.AppendVarlong(list, n)
		}
	}
	var ref Ref
	ref, p.err = p.bucket.put(ctx, packsFolder, p.number, slices.Insert(p.batches, 0, list...))
	p.packs, p.parts, p.batches = append(p.packs, ref), p.parts[:0], (*p.buffer)[:0]
}

// Finish writes the last pack, and returns all in their order. After an error, nothing that was added counts.
func (p *Packer) Finish(ctx context.Context) ([]Ref, error) {
	p.flush(ctx)
	if p.buffer != nil {
		buffers.Put(p.buffer)
	}
	if p.err != nil {
		return nil, p.err
	}
	return p.packs, nil
}

// readPack returns the parts of a pack, and their batches one after the other. If isWanted is not nil, it reads the
// list first, and leaves out the parts after the last one of a wanted chain.
func (b *Bucket) readPack(ctx context.Context, ref Ref, isWanted func(chain uint64) bool, buffer []byte) (parts []packPart, batches []byte, err error) {
	atLeast := maxObjectBytes
	if isWanted != nil {
		atLeast = blockBytes
	}
	for {
		plain, err := b.get(ctx, packsFolder, ref, atLeast, buffer)
		if err != nil {
			return nil, nil, err
		}
		parts, listBytes, ok := decodePackList(plain, ref)
		for isWanted != nil && len(parts) > 0 && !isWanted(parts[len(parts)-1].chain) {
			parts = parts[:len(parts)-1]
		}
		needed := listBytes
		for _, part := range parts {
			needed += part.size
		}
		switch {
		case ok && needed <= len(plain):
			return parts, plain[listBytes:needed], nil
		case atLeast == maxObjectBytes || ok && needed <= atLeast:
			return nil, nil, fmt.Errorf("%s: %w: it is not a pack", ref.name(packsFolder), ErrDamaged)
		case ok:
			atLeast = min(needed, maxObjectBytes)
		default: // the list is longer than a block
			atLeast = maxObjectBytes
		}
	}
}

func decodePackList(plain []byte, ref Ref) (parts []packPart, size int, ok bool) {
	r := wire.NewReader(plain)
	for n := r.ArrayLength(true, false, 11); n > 0 && r.Err() == nil; n-- {
		part := packPart{uint64(r.Int64()), readOffset(&r), readOffset(&r), int(r.Varlong())}
		if part.size <= 0 || int64(part.size) > min(ref.Size, maxObjectBytes) {
			return nil, 0, false
		}
		parts = append(parts, part)
	}
	return parts, r.Offset(), r.Err() == nil
}

// pointReaders is how many points are read at a time.
const pointReaders = 16

// readAhead returns those points from a number up to another that can be listed and read. A day has thousands of
// points, and each names only its parent.
func (b *Bucket) readAhead(ctx context.Context, from, upTo int64) map[PointName]*Point {
	if upTo-from < pointReaders {
		return nil
	}
	names, _ := b.ListPoints(ctx, from, int(upTo-from)) // the caller reads what is lacking, and gets the error
	points := make([]*Point, len(names))
	var group errgroup.Group
	group.SetLimit(pointReaders)
	for i, name := range names {
		group.Go(func() (err error) { points[i], err = b.Point(ctx, name); return err })
	}
	_ = group.Wait()
	found := make(map[PointName]*Point, len(names))
	for i, name := range names {
		found[name] = points[i]
	}
	return found
}

// packsOf returns the packs of a point and of its ancestors from a number on, in their order, and the names of these points.
func (b *Bucket) packsOf(ctx context.Context, p *Point, from int64) (packs []Ref, points []PointName, err error) {
	ahead := b.readAhead(ctx, max(from, 1), p.Name.Number)
	for {
		for _, ref := range slices.Backward(p.Packs) {
			packs = append(packs, ref)
		}
		if points = append(points, p.Name); p.Parent.Number < max(from, 1) || p.Parent.Number >= p.Name.Number {
			slices.Reverse(packs)
			return packs, points, nil
		}
		if parent := ahead[p.Parent]; parent != nil {
			p = parent
		} else if p, err = b.Point(ctx, p.Parent); err != nil {
			return nil, nil, err
		}
	}
}
