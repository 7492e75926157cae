package quorum

import (
	"errors"
	"io/fs"

	"github.com/hashicorp/raft"
)

// roomyStore repeats a write after [Options.MakeRoom] has made room for it.
type roomyStore struct {
	Store
	makeRoom func(error) bool
}

func (s roomyStore) repeat(write func() error) error {
	for {
		err := write()
		if err == nil || !isFailedWrite(err) || !s.makeRoom(err) {
			return err
		}
	}
}

func (s roomyStore) StoreLogs(l []*raft.Log) error {
	return s.repeat(func() error { return s.Store.StoreLogs(l) })
}

func (s roomyStore) DeleteRange(from, to uint64) error {
	return s.repeat(func() error { return s.Store.DeleteRange(from, to) })
}

func (s roomyStore) Set(key, value []byte) error {
	return s.repeat(func() error { return s.Store.Set(key, value) })
}

func (s roomyStore) SetUint64(key []byte, value uint64) error {
	return s.repeat(func() error { return s.Store.SetUint64(key, value) })
}

// isFailedWrite reports whether bbolt could not write a page, and has rolled back. After a failed
// sync, the transaction may be in effect: see guardedStore.
func isFailedWrite(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && failed.Op == "write"
}
