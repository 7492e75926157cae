package bucket

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
)

// keyIDOf returns the id of the key that an object names, or "".
func keyIDOf(sealed []byte) string {
	if len(sealed) < headerBytes {
		return ""
	}
	return hex.EncodeToString(sealed[len(objectMagic):][:keyIDBytes])
}

// checkSkippable returns nil if an error of reading shows that an object is lost, and that no key would open it.
func (b *Bucket) checkSkippable(ctx context.Context, loss error) error {
	if !IsLost(loss) {
		return loss
	}
	unknown, ok := errors.AsType[unknownKeyError](loss)
	if !ok {
		return nil
	}
	// Damage can change the id of an object's key, but not into that of another key of the backup.
	d, err := transfer(ctx, b, func() (Descriptor, error) { return b.readDescriptor(ctx) })
	isUsed := slices.Contains(d.Keys, unknown.id)
	if err == nil && !isUsed {
		isUsed, err = transfer(ctx, b, func() (bool, error) { return b.hasKeyMarker(ctx, unknown.id) })
	}
	if err == nil && isUsed {
		return loss
	}
	return err
}

// salvagePack is readPack for a damaged pack. It returns the parts that lie in sound blocks, so that damage in
// one partition's records does not cost those of all others.
func (b *Bucket) salvagePack(ctx context.Context, ref Ref) (parts []packPart, batches []byte, _ error) {
	name := ref.name(packsFolder)
	size := int(min(ref.Size, maxObjectBytes))
	sealed, err := transfer(ctx, b, func() ([]byte, error) { return b.getTwice(ctx, name, size) })
	if err != nil {
		return nil, nil, b.checkSkippable(ctx, err)
	}
	plain, isSound := b.Keys.openBlocks(name, sealed, size)
	isReadable := func(from, to int) bool {
		return to <= len(plain) && !slices.Contains(isSound[from/blockBytes:blocksOf(to)], false)
	}
	all, at, ok := decodePackList(plain, ref)
	if !ok || !isReadable(0, at) {
		return nil, nil, nil
	}
	for _, part := range all {
		if isReadable(at, at+part.size) {
			parts = append(parts, part)
			batches = append(batches, plain[at:at+part.size]...)
		}
		at += part.size
	}
	return parts, batches, nil
}

// getTwice returns stored bytes on which two transfers agree.
func (b *Bucket) getTwice(ctx context.Context, name string, limit int) ([]byte, error) {
	first, err := b.getSealed(ctx, name, limit, nil)
	if err != nil {
		return nil, err
	}
	second, err := b.getSealed(ctx, name, limit, nil)
	if err == nil && !bytes.Equal(first, second) {
		err = fmt.Errorf("%s: the store returns other bytes each time; check it, and the network to it", name)
	}
	return first, err
}

// openBlocks decrypts what is left of an object of a size. The blocks that are not sound become zeros.
func (keys Keys) openBlocks(name string, sealed []byte, size int) (plain []byte, isSound []bool) {
	key, err := keys.find(keyIDOf(sealed))
	if err != nil {
		return nil, nil
	}
	aead, err := key.cipherOf(name, sealed[:headerBytes])
	if err != nil {
		return nil, nil
	}
	var nonce [12]byte
	end := headerBytes
	for block := range slices.Chunk(sealed[headerBytes:], blockBytes+tagBytes) {
		end += len(block)
		opened, err := aead.Open(block[:0], nonceOf(&nonce, len(isSound), end == size), block, nil)
		if err != nil {
			opened = make([]byte, blockBytes)
		}
		plain = append(plain, opened...)
		isSound = append(isSound, err == nil)
	}
	return plain, isSound
}

// findPacks returns the packs of the point and of its ancestors from a number on, in their order. Those of a lost
// point are left out: their names do not tell them from the packs of a failed try.
func (r *reading) findPacks(ctx context.Context, from int64) (packs []Ref, _ error) {
	ahead := r.readAhead(ctx, from, r.point.Name.Number)
	for p := r.point; ; {
		for _, ref := range slices.Backward(p.Packs) {
			packs = append(packs, ref)
		}
		if p.Parent.Number < from || p.Parent.Number >= p.Name.Number {
			slices.Reverse(packs)
			return packs, nil
		}
		parent := ahead[p.Parent]
		if parent == nil {
			var err error
			parent, err = r.readAncestor(ctx, p.Parent)
			if err != nil {
				return nil, err
			}
		}
		p = parent
	}
}

// readAncestor returns a point. For a lost one, it returns one without packs.
func (r *reading) readAncestor(ctx context.Context, name PointName) (*Point, error) {
	p, loss := r.Point(ctx, name)
	if loss == nil {
		return p, nil
	}
	if err := r.bear(ctx, loss); err != nil {
		return nil, err
	}
	r.packLoss = loss
	// A point is written only when its parent is in the bucket. If two copies of the cluster have each
	// written one with that number, it is not known which is the parent.
	listed, err := transfer(ctx, r.Bucket, func() ([]PointName, error) { return r.ListPoints(ctx, name.Number-1, 2) })
	listed = slices.DeleteFunc(listed, func(n PointName) bool { return n.Number != name.Number-1 })
	p = &Point{Name: name}
	if len(listed) == 1 {
		p.Parent = listed[0]
	}
	return p, err
}
