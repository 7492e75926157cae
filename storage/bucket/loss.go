package bucket

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/kraftgo/kraftgo/storage/bucket/store"
)

// This file alone decides whether an object is lost. Every read of a [Bucket] passes through
// [confirmed], so callers can act on [IsLost] at once.

// lossReadings is how often in a row an object must be missing or damaged to count as lost.
const lossReadings = 3

// ErrMissing means that an object which a point names does not exist.
var ErrMissing = errors.New("the object is missing")

// IsLost reports whether an error of reading means that the backup is reachable, and has not what was written.
func IsLost(err error) bool { return errors.Is(err, ErrMissing) || errors.Is(err, ErrDamaged) }

// objectError is the error for an object that is missing, or that does not open.
type objectError struct {
	name     string
	checksum uint32 // of what the store has returned
	cause    error
}

func (e *objectError) Error() string { return e.name + ": " + e.cause.Error() }
func (e *objectError) Unwrap() error { return e.cause }

// confirmed returns the result of read, which reads one object. It repeats read while that shows a loss.
func confirmed[T any](ctx context.Context, b *Bucket, read func() (T, error)) (result T, err error) {
	var first *objectError
	differs := false
	for range lossReadings {
		result, err = read()
		lost, ok := errors.AsType[*objectError](err)
		if !ok {
			return result, err
		}
		if errors.Is(err, ErrMissing) {
			if err := b.checkPresent(ctx); err != nil {
				return result, err
			}
		}
		if first == nil {
			first = lost
		}
		// A stored object does not change. So if its wrong bytes do, the transfer has damaged them.
		differs = differs || lost.checksum != first.checksum
	}
	if differs {
		return result, fmt.Errorf("%s: the store returns other wrong bytes each time; check it, and the network to it", first.name)
	}
	return result, err
}

// checkPresent returns an error unless the store has a descriptor. A share that is not mounted and
// a gateway without its backend answer "not found" for every object, and have lost none.
func (b *Bucket) checkPresent(ctx context.Context) error {
	_, err := b.getDescriptor(ctx)
	return err
}

// getSealed returns the first bytes of an object as they are stored.
func (b *Bucket) getSealed(ctx context.Context, name string, limit int, buffer []byte) ([]byte, error) {
	sealed, err := b.Store.Get(ctx, name, limit, buffer)
	if errors.Is(err, store.ErrNotFound) {
		return nil, &objectError{name: name, cause: ErrMissing}
	}
	return sealed, err
}

// putSealed stores an object, and fails if that may not have reached the backup.
func (b *Bucket) putSealed(ctx context.Context, name string, sealed []byte) error {
	if _, isDirectory := b.Store.(store.Directory); !isDirectory {
		return b.Store.Put(ctx, name, sealed)
	}
	// An empty mount point accepts files, which the share hides when it is back.
	if err := b.checkPresent(ctx); err != nil {
		return err
	}
	if err := b.Store.Put(ctx, name, sealed); err != nil {
		return err
	}
	return b.checkPresent(ctx)
}

// open decrypts, in place, the beginning of an object of some size.
func (b *Bucket) open(name string, sealed []byte, size int) ([]byte, error) {
	checksum := crc32.ChecksumIEEE(sealed) // a failed decryption erases the bytes
	plain, err := b.Keys.open(name, sealed, size)
	if err != nil {
		return nil, &objectError{name, checksum, err}
	}
	return plain, nil
}
