package bucket

import (
	"errors"
	"fmt"
	"hash/crc32"
)

// wrongBytes is the error for an object that the store has returned, and that does not open.
type wrongBytes struct {
	name     string
	checksum uint32 // of what was returned
	cause    error
}

func (e *wrongBytes) Error() string { return e.name + ": " + e.cause.Error() }
func (e *wrongBytes) Unwrap() error { return e.cause }

// open decrypts, in place, the beginning of an object of some size.
func (b *Bucket) open(name string, sealed []byte, size int) ([]byte, error) {
	checksum := crc32.ChecksumIEEE(sealed) // a failed decryption erases the bytes
	plain, err := b.Keys.open(name, sealed, size)
	if err != nil {
		return nil, &wrongBytes{name, checksum, err}
	}
	return plain, nil
}

// Reread calls read up to some times, while it fails for a lost object or a missing key. A stored object
// does not change. So if its wrong bytes differ, the transfer has damaged them, and the error is no loss.
func Reread(times int, read func() error) (err error) {
	var first *wrongBytes
	differs := false
	for range times {
		err = read()
		if !IsLost(err) && !errors.Is(err, ErrUnknownKey) {
			return err
		}
		wrong, ok := errors.AsType[*wrongBytes](err)
		switch {
		case !ok:
		case first == nil || first.name != wrong.name:
			first = wrong
		case first.checksum != wrong.checksum:
			differs = true
		}
	}
	if differs {
		return fmt.Errorf("%s: the store returns other wrong bytes each time; check it, and the network to it", first.name)
	}
	return err
}
