package listen

import (
	"net"

	"github.com/kraftgo/kraftgo/wire"
)

// noKey stands for the API key of a SASL message, which has no header.
const noKey wire.APIKey = -1

// awaitTurn blocks the reader until all earlier requests of the connection are answered, unless a
// request with this key may overlap them. Kafka serves a connection one request at a time, and clients
// rely on that: a later response never shows an older state than an earlier one.
//
// The reader waits before it reads the body. So a waiting request holds no memory of the budget, and
// has no effect if the connection ends meanwhile.
func (c *Conn) awaitTurn(key wire.APIKey) error {
	mayOverlap := c.previousKey != noKey && key != noKey && c.listener.opts.MayOverlap(c.previousKey, key)
	c.previousKey = key
	if mayOverlap {
		return nil
	}
	// The client is not to blame for the time that the rest of its frame waits.
	c.frameBegunAt.Store(0)
	if err := c.awaitQueueBelow(1); err != nil {
		return err
	}
	// An earlier response may have throttled the connection.
	return c.awaitThrottle(true)
}

// awaitQueueBelow waits until fewer than limit requests are in work.
func (c *Conn) awaitQueueBelow(limit int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.mu.queue) >= limit && !c.isClosedLocked() {
		c.mu.isReaderBlocked = true
		c.mu.queueShrunk.Wait()
		c.mu.isReaderBlocked = false
	}
	if c.mu.isClosing || c.isClosedLocked() {
		return net.ErrClosed
	}
	return nil
}
