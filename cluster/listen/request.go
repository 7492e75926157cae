package listen

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// Request is one request of a client. Its body is valid until the request is completed or
// [Request.ReleaseBody] is called.
type Request struct {
	*Conn
	Header message.RequestHeader
	Body   []byte // aliases a pooled buffer
	// ChangeID is the id under which controllers know the metadata change that this request wants.
	// It is set when the request is first sent to a controller, and kept for the case that the
	// handler has to send the request to another controller.
	ChangeID wire.UUID
	// Account is told of the response. The handler may set it before it completes the request.
	Account Account

	frame         frame
	pieces        []Piece // the response
	out           *Buffer // the memory of the response's bytes; may be nil
	responseShare share   // has bytes if the response is long and in memory
	isReady       bool    // the response can be written; guarded by Conn.mu
	isAborted     bool    // see Abort
	isSASLMessage bool
	relayed       *relayed // nil: the client is connected to this broker
	work          *work    // nil: it is not measured

	// These are times of the listener's clock, for the observer. See [Times].
	begun    time.Duration // the handling began
	localEnd atomic.Int64  // the request was completed or began to wait; 0: neither has happened
	answered time.Duration // the request was completed
}

// IsLast reports whether the client seems to wait for this response: the request is short, and no
// bytes had arrived after it. The handler may then block the reader goroutine, after a call of
// [Request.BeginWait].
func (r *Request) IsLast() bool { return r.frame.isLast }

// BeginWait must be called before Handle waits for something. It writes the responses of earlier
// requests, which would otherwise wait until Handle returns.
func (r *Request) BeginWait() {
	r.endWork()
	r.endLocalTime()
	r.Conn.writeAfterHandle()
}

// PauseUntil waits until a channel is closed. Unlike after BeginWait, the work that follows still counts
// for the client's quota.
func (r *Request) PauseUntil(end <-chan struct{}) {
	began := time.Now()
	r.Conn.writeAfterHandle()
	<-end
	if r.work != nil && r.work.took.Load() == 0 {
		r.work.begun = r.work.begun.Add(time.Since(began))
	}
}

// BeginLongWork must be called before Handle does much work. Like BeginWait, it writes the
// responses of earlier requests. But it does not wait for a client that does not read them, because
// this request holds memory that other requests need.
func (r *Request) BeginLongWork() {
	if r.Conn.becomeWriter() {
		r.Conn.writeWithoutBlocking()
	}
}

// parse sets Header and Body from the frame. It returns a *frameError if the request cannot be
// decoded in its version.
func (r *Request) parse() error {
	b := r.frame.bytes
	if len(b) < 8 {
		return &frameError{-1, -1, fmt.Sprintf("a request of %d bytes is too short for its header", len(b))}
	}
	key, version := int16(binary.BigEndian.Uint16(b)), int16(binary.BigEndian.Uint16(b[2:]))
	info, ok := message.Lookup(wire.APIKey(key))
	if !ok {
		return &frameError{key, version, "unknown API key"}
	}
	if key == int16(message.KeyAPIVersions) && (version < info.MinVersion || version > info.MaxVersion) {
		// The handler answers with the versions that it supports. Only the first eight bytes have
		// the same layout in every version of the header.
		r.Header = message.RequestHeader{Key: wire.APIKey(key), Version: version, CorrelationID: int32(binary.BigEndian.Uint32(b[4:]))}
		return nil
	}
	if version < info.MinVersion || version > info.MaxVersion {
		return &frameError{key, version, fmt.Sprintf("unsupported version of %s; known are versions %d to %d", info.Name, info.MinVersion, info.MaxVersion)}
	}
	header, body, err := message.SplitRequest(b)
	if err != nil {
		return &frameError{key, version, err.Error()}
	}
	r.Header, r.Body = header, body
	return nil
}

// Reply completes the request with a response. If the response has a throttle time, the connection
// is not read until that time is over.
func (r *Request) Reply(m message.Message) { r.ReplyVersion(m, r.Header.Version) }

// ReplyVersion completes the request with a response in another version than the request's.
// ApiVersions needs this.
func (r *Request) ReplyVersion(m message.Message, version int16) {
	r.enforceThrottleTime(m)
	r.observeResponse(m)
	head := message.ResponseHeaderSize(r.Header.Key, version)
	size := head + m.Size(version)
	r.out = GetBuffer(4 + size)
	b := wire.AppendInt32(r.out.B, int32(size))
	b = message.AppendResponseHeader(b, r.Header.Key, version, r.Header.CorrelationID)
	b = m.AppendTo(b, version)
	if len(b) != 4+size {
		panic(fmt.Sprintf("listen: %T version %d is %d bytes long, its Size said %d", m, version, len(b)-4-head, size-head))
	}
	r.out.B = b
	r.pieces = append(r.pieces[:0], Piece{Bytes: b})
	r.finishReply()
}

// ReplyPieces completes the request with bytes and file ranges, which together are the length,
// header and body of the response. The parameter buffer is the memory of the bytes, and is released
// after the write. It may be nil.
func (r *Request) ReplyPieces(pieces []Piece, buffer *Buffer) {
	r.pieces, r.out = pieces, buffer
	r.finishReply()
}

// NoReply completes the request without a response (Produce with acks=0).
func (r *Request) NoReply() {
	r.skipsAcks.Store(true)
	r.pieces = nil
	r.finishReply()
}

// Abort completes the request without a response, and logs the reason. The connection closes once
// all earlier requests are answered.
func (r *Request) Abort(reason string) {
	r.Conn.listener.opts.Log.Warn("connection closed for a bad request", "listener", r.Conn.Listener(), "peer", r.RemoteAddr(),
		"key", int16(r.Header.Key), "version", r.Header.Version, "reason", reason)
	r.Disconnect()
}

// Disconnect is Abort for a request that is not at fault, and logs nothing.
func (r *Request) Disconnect() {
	r.isAborted = true
	r.finishReply()
}

// finishReply completes the request, whose response is in pieces and out.
func (r *Request) finishReply() {
	if r.relayed != nil {
		r.finishRelayed()
		return
	}
	r.endRemoteTime()
	// Release the memory of the request before the write, which may take long.
	r.ReleaseBody()
	r.takeResponseMemory()
	r.Conn.completeRequest(r)
}

// HoldsBudget reports whether the request holds memory of the budget. Such a request should be
// answered soon, because other requests may wait for the memory.
func (r *Request) HoldsBudget() bool { return r.frame.share.bytes > 0 }

// ReleaseBody releases the request's memory before the request is completed. It is for handlers
// that do not need the body any more and may wait for long. It must be called before another
// goroutine can complete the request.
func (r *Request) ReleaseBody() {
	if r.frame.buffer != nil {
		r.frame.release()
		r.Body = nil
	}
}

// free releases the memory of the request and of its response.
func (r *Request) free() {
	r.ReleaseBody()
	for i := range r.pieces {
		if f := r.pieces[i].File; f != nil {
			f.Release()
		}
	}
	r.pieces = nil
	if r.out != nil {
		r.out.Release()
		r.out = nil
	}
	r.responseShare.release()
}
