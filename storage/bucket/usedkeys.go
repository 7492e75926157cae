package bucket

import (
	"context"
	"errors"
	"slices"
)

// The descriptor lists the keys with which a backup began. A key that came later has a marker
// object instead, since a write-once store lets nothing replace the descriptor.

// keysFolder has the markers, each under the id of its key. Only their presence counts.
const keysFolder = "keys/"

const keyMarkerText = "The backup of a kraftgo cluster has objects that need the key with this id. Delete nothing here.\n"

// PutKeyMarker records that the backup uses the key for new objects. It replaces no other object.
func (b *Bucket) PutKeyMarker(ctx context.Context) error {
	return b.putSealed(ctx, keysFolder+b.Keys[0].ID, []byte(keyMarkerText))
}

func (b *Bucket) hasKeyMarker(ctx context.Context, id string) (bool, error) {
	_, err := confirmed(ctx, b, func() ([]byte, error) { return b.getSealed(ctx, keysFolder+id, 1, nil) })
	if errors.Is(err, ErrMissing) {
		return false, nil
	}
	return err == nil, err
}

// withMarkedKeys adds to the ids of a descriptor those keys of the key file that have a marker.
func (b *Bucket) withMarkedKeys(ctx context.Context, ids []string) ([]string, error) {
	for _, k := range b.Keys {
		if slices.Contains(ids, k.ID) {
			continue
		}
		isMarked, err := b.hasKeyMarker(ctx, k.ID)
		if err != nil {
			return nil, err
		}
		if isMarked {
			ids = append(ids, k.ID)
		}
	}
	return ids, nil
}

// hasKeyOfNewestPoint reports whether the key file has the key that the newest point names. With this
// proof, the loss of a marker does not make the backup unreadable.
func (b *Bucket) hasKeyOfNewestPoint(ctx context.Context) (bool, error) {
	names, err := b.ListPoints(ctx, 0, 0)
	if err != nil || len(names) == 0 {
		return false, err
	}
	header, err := b.getSealed(ctx, names[len(names)-1].String(), headerBytes, nil)
	if IsLost(err) {
		return false, nil
	}
	_, unknown := b.Keys.find(keyIDOf(header))
	return err == nil && unknown == nil, err
}
