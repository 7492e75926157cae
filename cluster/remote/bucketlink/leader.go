package bucketlink

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/kraftgo/kraftgo/cluster/listen"
)

// MayUpload reports whether this broker can use the bucket for a follower that asks for it.
func (t *Transport) MayUpload() bool {
	return t.isUsable(t.uploads) && t.failedSweeps.Load() < maxFailedSweeps
}

// isUsable is called when a link wants the bucket. Only then is a missing one a failure.
func (t *Transport) isUsable(b *breaker) bool {
	if !b.allows() {
		return false
	}
	if t.opts.Store == nil {
		b.fail(t.opts.NoStore)
		return false
	}
	return true
}

// NextRound returns until when a leader collects records, after it has read some for a follower. All
// followers have the same rounds, since a producer waits for the last of them.
func (t *Transport) NextRound(readAt time.Time) time.Time {
	return t.startedAt.Add(readAt.Sub(t.startedAt).Truncate(round) + round)
}

// IsWorthUpload reports whether a response of this size should go through the bucket.
func (t *Transport) IsWorthUpload(bytes int) bool { return bytes >= t.opts.MinBytes }

// Upload puts the body of a fetch response into the bucket, and returns the value for the field BucketObject.
// If that is nil, the caller sends the response directly. Upload does not release the pieces.
func (t *Transport) Upload(ctx context.Context, body []listen.Piece) []byte {
	size := tagBytes
	for _, p := range body {
		size += len(p.Bytes)
		if p.File != nil {
			size += p.File.Len()
		}
	}
	inMemory := t.uploadingBytes.Add(int64(size))
	defer t.uploadingBytes.Add(-int64(size))
	if size > maxObjectBytes || inMemory > t.opts.MemoryBytes {
		return nil
	}
	buffer := listen.GetBuffer(size)
	plain, err := appendPieces(buffer.B, body)
	if err != nil {
		buffer.Release()
		return nil // the direct response meets the same error, and reports it
	}
	r := reference{Size: uint32(size)}
	n := copy(r.ID[:], t.process[:])
	rand.Read(r.ID[n:]) // never fails
	rand.Read(r.Key[:])
	object := r.seal(plain)
	if t.uploads.try(ctx, func(ctx context.Context) error { return t.opts.Store.Put(ctx, r.name(t.folder), object) }) != nil {
		// The buffer is not released. An HTTP client may still read it, and would send what its next user writes.
		return nil
	}
	buffer.Release()
	t.uploadedObjects.Add(1)
	t.uploadedBytes.Add(int64(size))
	return r.encode()
}

// appendPieces needs the capacity for all pieces in b.
func appendPieces(b []byte, pieces []listen.Piece) ([]byte, error) {
	for _, p := range pieces {
		if p.File == nil {
			b = append(b, p.Bytes...)
			continue
		}
		start := len(b)
		b = b[:start+p.File.Len()]
		if _, err := p.File.ReadAt(b[start:], 0); err != nil {
			return nil, err
		}
	}
	return b, nil
}
