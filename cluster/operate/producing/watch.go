package producing

import (
	"context"
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WatchResponses returns options for a producer that otherwise connects as the given client does. They
// pass each Produce response to the callbacks, before the producer gets it. The client library has no
// hook for responses, so they read along on its connections.
func WatchResponses(like *kgo.Client, callbacks ...func(*kmsg.ProduceResponse)) []kgo.Opt {
	dial := like.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	watch := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: conn, callbacks: callbacks, versions: map[uint32]int16{}}, nil
	}
	// The dialer of like already does TLS, and the library refuses a dialer beside a TLS configuration.
	return []kgo.Opt{kgo.Dialer(watch), kgo.DialTLSConfig(nil)}
}

// maxWatchedBytes limits a response that is read along. A larger one ends the watching of its connection.
const maxWatchedBytes = 16 << 20

// watchedConn passes the responses to Produce requests to callbacks.
type watchedConn struct {
	net.Conn
	callbacks []func(*kmsg.ProduceResponse)

	mu       sync.Mutex
	versions map[uint32]int16 // of the Produce requests under way, by correlation id

	// Only Read uses these.
	unread []byte // the beginning of a response
	isLost bool   // a size was not that of a response
}

// Write implements [net.Conn]. The client writes each request with one call. A request begins with
// its size, key, version and correlation id.
func (c *watchedConn) Write(p []byte) (int, error) {
	if len(p) >= 12 && int(binary.BigEndian.Uint32(p)) == len(p)-4 && int16(binary.BigEndian.Uint16(p[4:])) == kmsg.Produce.Int16() {
		c.mu.Lock()
		c.versions[binary.BigEndian.Uint32(p[8:])] = int16(binary.BigEndian.Uint16(p[6:]))
		c.mu.Unlock()
	}
	return c.Conn.Write(p)
}

// Read implements [net.Conn].
func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.isLost {
		c.unread = append(c.unread, p[:n]...)
	}
	for len(c.unread) >= 4 {
		size := int(binary.BigEndian.Uint32(c.unread))
		if size < 0 || size > maxWatchedBytes {
			c.unread, c.isLost = nil, true
		}
		if c.isLost || len(c.unread) < 4+size {
			break
		}
		c.inspect(c.unread[4 : 4+size])
		c.unread = c.unread[4+size:]
	}
	return n, err
}

// inspect reads a response without its size.
func (c *watchedConn) inspect(frame []byte) {
	if len(frame) < 5 {
		return
	}
	id, body := binary.BigEndian.Uint32(frame), frame[4:]
	c.mu.Lock()
	version, isProduce := c.versions[id]
	delete(c.versions, id)
	c.mu.Unlock()
	response := &kmsg.ProduceResponse{Version: version}
	if response.IsFlexible() {
		body = body[1:] // the number of tagged fields in the header, of which none is defined
	}
	if isProduce && response.ReadFrom(body) == nil {
		for _, callback := range c.callbacks {
			callback(response)
		}
	}
}
