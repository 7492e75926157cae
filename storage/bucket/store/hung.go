package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// fileCalls has a token for each call of a [Directory] that runs. Those that hang keep a thread each.
var fileCalls = make(chan struct{}, 256)

// unlessHung returns the result of f, or an error as soon as ctx ends. The calls of a network file system cannot be interrupted.
func unlessHung(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	if ctx.Err() == nil {
		select {
		case fileCalls <- struct{}{}:
			go func() {
				defer func() { <-fileCalls }()
				result <- f()
			}()
		case <-ctx.Done():
		}
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the directory has not answered: %w", context.Cause(ctx))
	}
}

// loan is a caller's memory, which a call that outlives the caller's wait must not use. The system calls get a chunk of their own.
type loan struct {
	dog *watchdog // each chunk is progress

	mu      sync.Mutex // is not held during a system call
	bytes   []byte
	isEnded bool
}

var (
	chunks       = sync.Pool{New: func() any { return new([256 << 10]byte) }}
	errLoanEnded = errors.New("the caller does not wait any more")
)

func (l *loan) end() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isEnded = true
	return l.bytes
}

func (l *loan) use(f func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isEnded {
		return errLoanEnded
	}
	l.dog.noteProgress()
	f()
	return nil
}

func (l *loan) writeTo(w io.Writer) error {
	chunk := chunks.Get().(*[256 << 10]byte)
	defer chunks.Put(chunk)
	for done, n := 0, 0; ; done += n {
		if err := l.use(func() { n = copy(chunk[:], l.bytes[done:]) }); err != nil || n == 0 {
			return err
		}
		if _, err := w.Write(chunk[:n]); err != nil {
			return err
		}
	}
}

// appendFrom appends exactly n bytes of r.
func (l *loan) appendFrom(r io.Reader, n int) error {
	chunk := chunks.Get().(*[256 << 10]byte)
	defer chunks.Put(chunk)
	for n > 0 {
		part := chunk[:min(n, len(chunk))]
		if _, err := io.ReadFull(r, part); err != nil {
			return err
		}
		if err := l.use(func() { l.bytes = append(slices.Grow(l.bytes, n), part...) }); err != nil {
			return err
		}
		n -= len(part)
	}
	return nil
}
