package pipe

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyBytesThatWereReadCountAsTaken(t *testing.T) {
	for kind, open := range map[string]func() ([2]int, error){
		"pipe":   func() (fds [2]int, err error) { err = unix.Pipe(fds[:]); return fds, err },
		"socket": func() ([2]int, error) { return unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0) },
	} {
		t.Run(kind, func(t *testing.T) {
			fds, err := open()
			if err != nil {
				t.Fatal(err)
			}
			reader, file := os.NewFile(uintptr(fds[0]), "reader"), os.NewFile(uintptr(fds[1]), "writer")
			defer file.Close()
			w := NewWriter(file)
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			want := func(when string, err error, taken int64) {
				t.Helper()
				if got := w.AwaitEmpty(ended); !errors.Is(got, err) || w.Taken() != taken {
					t.Errorf("%s: got %v and %d bytes taken, want %v and %d", when, got, w.Taken(), err, taken)
				}
			}
			io.WriteString(w, "one\n")
			want("before a read", context.Canceled, 0)
			io.ReadFull(reader, make([]byte, 4))
			want("after a read", nil, 4)
			io.WriteString(w, "two\n")
			reader.Close()
			want("without a reader", ErrReaderGone, 4)
			io.WriteString(w, "three\n")
			want("after a failed write", ErrReaderGone, 4)
		})
	}
}

func TestAFileIsNoPipe(t *testing.T) {
	for _, name := range []string{filepath.Join(t.TempDir(), "out"), os.DevNull} {
		file, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if NewWriter(file) != nil {
			t.Errorf("%s counts as a pipe, want that it does not", name)
		}
		file.Close()
	}
}
