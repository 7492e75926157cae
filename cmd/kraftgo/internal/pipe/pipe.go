// Package pipe finds out how much of a command's output the next program has read.
package pipe

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// ErrReaderGone says that bytes in the pipe will never be read.
var ErrReaderGone = errors.New("the program that reads the output has ended")

// No system notifies a writer of an empty pipe, so AwaitEmpty polls. The first pauses set the pace of a
// fast reader, and the longest one bounds the cost of a slow reader.
const (
	firstPause   = 10 * time.Microsecond
	longestPause = 10 * time.Millisecond
)

// Writer writes to a pipe, for one goroutine at a time.
type Writer struct {
	file     *os.File
	isSocket bool
	written  int64
	taken    int64
	isBroken bool // a write has failed
}

// NewWriter returns nil if a stream is no pipe. On Linux, a local socket counts as one: Node.js and
// ksh connect programs with these.
func NewWriter(stream io.Writer) *Writer {
	file, ok := stream.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	switch {
	case err != nil:
	case info.Mode()&os.ModeNamedPipe != 0:
		return &Writer{file: file}
	case info.Mode()&os.ModeSocket != 0 && isLocalSocket(file):
		return &Writer{file: file, isSocket: true}
	}
	return nil
}

// Write implements [io.Writer].
func (w *Writer) Write(p []byte) (int, error) {
	n, err := write(w.file, p)
	w.written += int64(n)
	w.isBroken = w.isBroken || err != nil
	return n, err
}

// Taken returns how many of the written bytes are known to have left the pipe.
func (w *Writer) Taken() int64 {
	_ = w.measure() // after an error, the last count stands
	return w.taken
}

// AwaitEmpty returns nil once the reader has taken all that was written.
func (w *Writer) AwaitEmpty(ctx context.Context) error {
	for length := firstPause; ; length = min(2*length, longestPause) {
		err := w.measure()
		switch {
		case w.taken == w.written:
			return nil
		case err != nil:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		}
		pause(length)
	}
}

// measure updates w.taken.
func (w *Writer) measure() error {
	unread, err := w.unread()
	if unread != unknown {
		// The count is too high if it includes bytes of another writer, or the overhead of a socket.
		w.taken = max(w.taken, w.written-unread)
	}
	return err
}

// unknown stands for the number of unread bytes if the system has discarded them, or has failed.
const unknown = -1
