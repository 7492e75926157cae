package listen

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/cluster/host/socket"
)

// completeRequest is called when a request has its response. If all earlier responses are written,
// and no other goroutine writes or will write, the caller's goroutine writes the response.
func (c *Conn) completeRequest(r *Request) {
	c.mu.Lock()
	if c.isClosedLocked() {
		c.mu.Unlock()
		r.free()
		return
	}
	r.isReady = true
	if c.mu.isWriting || c.mu.isHandling || len(c.mu.queue) == 0 || c.mu.queue[0] != r {
		c.mu.Unlock()
		return
	}
	c.mu.isWriting = true
	hasFiles := r.hasFiles()
	c.mu.Unlock()
	if hasFiles { // a goroutine that has searched a log for one request has no others to delay
		c.writeDirectly(true)
	} else {
		c.writeWithoutBlocking()
	}
}

// hasFiles reports whether the response has a range of a file.
func (r *Request) hasFiles() bool {
	return slices.ContainsFunc(r.pieces, func(p Piece) bool { return p.File != nil })
}

// writeWithoutBlocking writes the responses that are ready, and leaves to the writer goroutine what
// the socket does not take at once. The caller has set mu.isWriting.
func (c *Conn) writeWithoutBlocking() {
	switch {
	case c.listener.mayWriteDirectly():
		c.writeDirectly(true)
	case c.plainSocket != nil && c.handToSharedWriters():
	case !c.handToWriter(nil):
		c.writeBlocking() // the connection is closed: this only frees the requests
	}
}

// takeBatch removes the requests at the head of the queue whose responses are ready, and appends
// them to batch. If there are none, it returns nil, and the caller must not write any more (see
// endWriting).
func (c *Conn) takeBatch(batch []*Request) []*Request {
	c.mu.Lock()
	n := 0
	for n < len(c.mu.queue) && c.mu.queue[n].isReady {
		n++
	}
	if n > 0 {
		batch = append(batch, c.mu.queue[:n]...)
		rest := copy(c.mu.queue, c.mu.queue[n:])
		clear(c.mu.queue[rest:])
		c.mu.queue = c.mu.queue[:rest]
		c.mu.queueShrunk.Signal()
		c.mu.Unlock()
		return batch
	}
	c.endWriting()
	return nil
}

// endWriting resets mu.isWriting, since no response is ready. A response that is ready later is
// written by the goroutine that completes its request. If closeAfterResponses was called, and no
// request is left in the queue, endWriting closes the connection. The caller holds mu, and
// endWriting unlocks it.
func (c *Conn) endWriting() {
	c.mu.isWriting = false
	wasLast := c.mu.isClosing && len(c.mu.queue) == 0
	var drop []*Request
	if c.isClosedLocked() {
		drop = c.takeReadyLocked()
	}
	c.mu.Unlock()
	for _, r := range drop {
		r.free()
	}
	if wasLast {
		c.close()
	}
}

// writeBlocking writes responses until the next response is not ready. It may wait for the client.
// The caller has set mu.isWriting.
func (c *Conn) writeBlocking() {
	var few [4]*Request
	for {
		batch := c.takeBatch(few[:0])
		if len(batch) == 0 {
			return
		}
		c.finishBatch(batch, c.writeBatch(batch))
	}
}

// finishBatch frees the requests of a batch after the attempt to write it. The parameter err is the
// error of the write. If there was one, finishBatch closes the connection, and later responses are
// only freed.
func (c *Conn) finishBatch(batch []*Request, err error) {
	now := time.Now()
	c.observeBatch(batch, now)
	for _, r := range batch {
		r.free()
	}
	if err == nil {
		c.lastActive.Store(now.UnixNano())
		return
	}
	if !errors.Is(err, net.ErrClosed) {
		c.listener.opts.Log.Debug("connection lost while answering", "peer", c.RemoteAddr(), "error", err)
	}
	c.close()
}

// writeBatch writes the responses of several requests with as few system calls as it can.
func (c *Conn) writeBatch(batch []*Request) error {
	select {
	case <-c.done:
		return net.ErrClosed
	default:
	}
	c.writeBegunAt.Store(time.Now().UnixNano())
	defer c.writeBegunAt.Store(0)
	out, ok, err := c.joinResponses(batch)
	if err != nil {
		return err
	}
	if ok {
		_, err = socket.Write(c.plainSocket, out.bytes, true)
		out.free()
		return err
	}
	if c.plainSocket == nil {
		return c.writeInChunks(batch)
	}
	g := responseWriter{conn: c}
	for _, r := range batch {
		if r.isAborted {
			return errors.Join(g.flush(), net.ErrClosed)
		}
		for i := range r.pieces {
			if err := g.add(&r.pieces[i]); err != nil {
				return err
			}
		}
	}
	return g.flush()
}

// writeAfterHandle writes the responses that became ready while the reader was in Handle. The
// reader writes them itself, so that no other goroutine has to be woken. If the client does not
// read, only the reader of this connection waits.
func (c *Conn) writeAfterHandle() {
	if c.becomeWriter() {
		c.writeBlocking()
	}
}

// becomeWriter is called by the reader when Handle has returned, or before Handle blocks. While the
// reader is in Handle, other goroutines leave their responses to the reader. From this call on they
// write their responses themselves. If becomeWriter returns true, it has set mu.isWriting, and the
// caller must write the responses that are ready.
func (c *Conn) becomeWriter() (ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.isHandling = false
	ok = !c.mu.isWriting && len(c.mu.queue) > 0 && c.mu.queue[0].isReady
	if ok {
		c.mu.isWriting = true
	}
	return ok
}

func (c *Conn) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// maxJoinedBytes is the largest total size of responses that are copied together and written by one
// call. A goroutine that completes a request writes at most so many bytes itself, and leaves larger
// responses to the writer goroutine.
const maxJoinedBytes = socket.MaxSyscallBytes

// joinedResponses has the bytes of one or more small responses, one after the other.
type joinedResponses struct {
	bytes  []byte
	buffer *Buffer // the memory of bytes; nil: bytes is empty, or aliases the only response
}

func (r *joinedResponses) free() {
	if r.buffer != nil {
		r.buffer.Release()
		r.buffer = nil
	}
}

// joinResponses returns the responses of a batch as one slice of bytes. The result ok is false if
// they are larger than maxJoinedBytes, if a request was aborted, or if the connection is not a
// plain TCP connection.
func (c *Conn) joinResponses(batch []*Request) (out joinedResponses, ok bool, err error) {
	if c.plainSocket == nil {
		return out, false, nil
	}
	size, count := 0, 0
	for _, r := range batch {
		if r.isAborted {
			return out, false, nil
		}
		for i := range r.pieces {
			if size += r.pieces[i].size(); size > maxJoinedBytes {
				return out, false, nil
			}
			count++
		}
	}
	if count == 1 && len(batch) == 1 && batch[0].pieces[0].File == nil {
		return joinedResponses{bytes: batch[0].pieces[0].Bytes}, true, nil
	}
	if size == 0 { // nothing to write, as with acks=0
		return out, true, nil
	}
	out.buffer = GetBuffer(size)
	for _, r := range batch {
		for i := range r.pieces {
			p := &r.pieces[i]
			at := len(out.bytes)
			out.bytes = out.buffer.B[:at+p.size()]
			if p.File == nil {
				copy(out.bytes[at:], p.Bytes)
			} else if _, err := p.File.ReadAt(out.bytes[at:], 0); err != nil {
				out.free()
				return out, false, fmt.Errorf("read %d bytes of a log: %w", p.size(), err)
			}
		}
	}
	return out, true, nil
}

func (p *Piece) size() int {
	if p.File != nil {
		return p.File.Len()
	}
	return len(p.Bytes)
}

// leftover is a batch that writeDirectly has not written, or only in part.
type leftover struct {
	batch  []*Request
	joined joinedResponses // the responses of batch; empty if they could not be joined
	sent   int             // how many bytes of joined are written already
}

// writeDirectly writes the responses that are ready, on the goroutine that completed a request, or
// on a shared writer. That goroutine must not wait for a client. So the writer goroutine writes what
// the socket does not take at once, and also responses with file ranges unless mayReadFiles is set.
// The caller has set mu.isWriting.
func (c *Conn) writeDirectly(mayReadFiles bool) {
	var few [4]*Request
	batch := c.takeBatch(few[:0])
	if len(batch) == 0 {
		return
	}
	var out joinedResponses
	var ok bool
	var err error
	if mayReadFiles || !slices.ContainsFunc(batch, (*Request).hasFiles) {
		out, ok, err = c.joinResponses(batch)
	}
	sent := 0
	if ok {
		select {
		case <-c.done:
			err = net.ErrClosed
		default:
			sent, err = socket.Write(c.plainSocket, out.bytes, false)
		}
	}
	switch {
	case err != nil:
		out.free()
		c.finishBatch(batch, err)
		c.writeBlocking()
		return
	case !ok || sent < len(out.bytes):
		rest := &leftover{append([]*Request(nil), batch...), out, sent}
		if !c.handToWriter(rest) {
			out.free()
			c.finishBatch(batch, net.ErrClosed)
			c.writeBlocking()
		}
		return
	}
	out.free()
	c.finishBatch(batch, nil)
	c.mu.Lock()
	if len(c.mu.queue) == 0 || !c.mu.queue[0].isReady {
		c.endWriting()
		return
	}
	c.mu.Unlock()
	// Other goroutines that completed requests meanwhile have left the writing to this goroutine.
	// It must neither go on for ever nor wait for the client, so the writer goroutine takes over.
	if !c.handToWriter(nil) {
		c.writeBlocking() // the connection is closed: this only frees the requests
	}
}

// handToWriter hands the writing over to the writer goroutine, which first writes rest, if that is
// not nil. It returns false if the connection is closed. Then the caller still has to free the
// requests.
func (c *Conn) handToWriter(rest *leftover) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosedLocked() {
		return false
	}
	c.leftover, c.mu.isHandedOver = rest, true
	if !c.mu.writerStarted {
		c.mu.writerStarted = true
		c.listener.running.Add(1)
		go c.writerLoop()
	}
	c.wakeWriter()
	return true
}

// writerLoop is the function of the writer goroutine. It ends when the connection is closed.
func (c *Conn) writerLoop() {
	defer c.listener.running.Done()
	for isClosed := false; !isClosed; {
		select {
		case <-c.wake:
		case <-c.done:
			isClosed = true
		}
		c.mu.Lock()
		isHandedOver := c.mu.isHandedOver
		c.mu.isHandedOver = false
		c.mu.Unlock()
		if isHandedOver {
			c.writeLeftover()
			c.writeBlocking()
		}
	}
}

// writeLeftover writes what writeDirectly left: the rest of a batch, or a whole batch that
// joinResponses could not join.
func (c *Conn) writeLeftover() {
	rest := c.leftover
	if rest == nil {
		return
	}
	c.leftover = nil
	if rest.joined.bytes == nil {
		c.finishBatch(rest.batch, c.writeBatch(rest.batch))
		return
	}
	c.writeBegunAt.Store(time.Now().UnixNano())
	_, err := socket.Write(c.plainSocket, rest.joined.bytes[rest.sent:], true)
	c.writeBegunAt.Store(0)
	rest.joined.free()
	c.finishBatch(rest.batch, err)
}
