package listen

import (
	"errors"
	"fmt"
	"net"
)

// chunkBytes is how many bytes of responses are written at a time to a connection that encrypts. A
// chunk of this size is still in the processor's cache when it is encrypted. With 64 KiB, there
// would be more system calls, and a fetched gigabyte would take 7 % more processor time.
const chunkBytes = 256 << 10

// minChunkBytes is the size of a chunk if request memory is short. A connection keeps a chunk in
// memory while its client does not read. If there are many such clients, larger chunks could take
// much more memory than all requests together.
const minChunkBytes = 16 << 10

// chunkWriter writes responses to a connection that is not plain TCP. It copies the pieces one
// behind the other into a buffer. Small pieces would otherwise become TLS records of their own.
type chunkWriter struct {
	conn   net.Conn
	buffer *Buffer
}

// writeInChunks writes the responses of several requests.
func (c *Conn) writeInChunks(batch []*Request) error {
	size := 0
	for _, r := range batch {
		for i := range r.pieces {
			size += r.pieces[i].size()
		}
	}
	chunkSize := min(size, chunkBytes)
	if chunkSize > minChunkBytes {
		s := c.newShare()
		if s.tryTake(int64(chunkSize)) {
			defer s.release()
		} else {
			chunkSize = minChunkBytes
		}
	}
	w := chunkWriter{c.net, GetBuffer(chunkSize)}
	defer w.buffer.Release()
	for _, r := range batch {
		if r.isAborted {
			return errors.Join(w.flush(), net.ErrClosed)
		}
		for i := range r.pieces {
			if err := w.add(&r.pieces[i]); err != nil {
				return err
			}
		}
	}
	return w.flush()
}

func (w *chunkWriter) add(p *Piece) error {
	for done, size := 0, p.size(); done < size; {
		start := len(w.buffer.B)
		end := min(start+size-done, cap(w.buffer.B))
		w.buffer.B = w.buffer.B[:end]
		if p.File == nil {
			copy(w.buffer.B[start:], p.Bytes[done:])
		} else if _, err := p.File.ReadAt(w.buffer.B[start:], int64(done)); err != nil {
			return fmt.Errorf("read %d bytes of a log: %w", end-start, err)
		}
		done += end - start
		if end == cap(w.buffer.B) {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *chunkWriter) flush() error {
	if len(w.buffer.B) == 0 {
		return nil
	}
	_, err := w.conn.Write(w.buffer.B)
	w.buffer.B = w.buffer.B[:0]
	return err
}
