package listen

import (
	"time"
)

// minProgressBytes is how many bytes of a transfer must get through within its timeout. The timeout
// is Options.PartialTimeout for a request that arrives, and Options.WriteTimeout for responses. A
// client on a slow line may need longer than the timeout for a large transfer, and stays connected.
// A client that only sends a byte now and then is disconnected.
const minProgressBytes = 32 << 10

// transfer is the write of responses or the arrival of a frame, as Listener.sweep saw it last. Only
// the goroutine of sweep uses it.
type transfer struct {
	begunAt int64 // when it began, in unix nanoseconds; this identifies the transfer
	// movedAt is when sweep last noted progress. It does so when it first sees the transfer, and
	// then each time when at least minProgressBytes more have got through.
	movedAt time.Time
	bytes   uint64 // how many had got through at movedAt, since the connection was opened
}

// hasStalled reports whether too little has got through within a timeout. The parameter begunAt is
// the time at which the present transfer began; 0: there is none. The parameter count returns how
// many bytes have got through since the connection was opened.
func (t *transfer) hasStalled(begunAt int64, now time.Time, timeout time.Duration, count func() uint64) bool {
	if begunAt == 0 {
		return false
	}
	if begunAt != t.begunAt {
		*t = transfer{begunAt, now, count()}
		return false
	}
	if bytes := count(); bytes >= t.bytes+minProgressBytes {
		t.movedAt, t.bytes = now, bytes
	}
	return now.Sub(t.movedAt) > timeout
}

// ackedBytes returns how many bytes the client's system has acknowledged; 0: this is not known.
func (c *Conn) ackedBytes() uint64 { return c.tcpInfo().acked }

// receivedBytes returns how many bytes have arrived from the client; 0: this is not known.
func (c *Conn) receivedBytes() uint64 { return c.tcpInfo().received }

// tcpBytes counts the bytes of a connection since it was opened.
type tcpBytes struct{ acked, received uint64 }

// tcpInfo returns what the system knows of the TCP connection. It is all zero if there is none, or
// if the system returns an error.
func (c *Conn) tcpInfo() (info tcpBytes) {
	if c.socket != nil {
		_ = c.socket.Control(func(fd uintptr) { info = readTCPBytes(int(fd)) })
	}
	return info
}
