//go:build synctests

package simnodes

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/wire"
)

// sourceWhim is a way in which the source of a mirror answers as Kafka does under a quota, or without a right.
type sourceWhim struct {
	name  string       // one of sourceWhims
	topic wire.TopicID // the only one that it concerns; zero: all
}

var sourceWhims = []string{"silent", "throttled", "denied"}

func (w *sourceWhim) change(response *kmsg.FetchResponse) {
	if w.name == "throttled" {
		response.ThrottleMillis, response.Topics = 200, nil
	}
	for _, t := range response.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; w.topic.IsZero() || w.topic == t.TopicID {
				if p.RecordBatches = []byte{}; w.name == "denied" {
					p.ErrorCode = kerr.TopicAuthorizationFailed.Code
				}
			}
		}
	}
}

// whimsicalConn is a connection of a mirror with its source. It changes the responses to fetches.
type whimsicalConn struct {
	net.Conn
	whim   *atomic.Pointer[sourceWhim] // nil: it changes nothing
	fetch  atomic.Int64                // the correlation id of the last fetch, and its version in the low 16 bits
	unread []byte
}

// Write gets one whole request.
func (c *whimsicalConn) Write(b []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(b[4:])) == kmsg.Fetch {
		c.fetch.Store(int64(binary.BigEndian.Uint32(b[8:]))<<16 | int64(binary.BigEndian.Uint16(b[6:])))
	}
	return c.Conn.Write(b)
}

func (c *whimsicalConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		frame, err := c.readFrame()
		if err != nil {
			return 0, err
		}
		c.unread = append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *whimsicalConn) readFrame() ([]byte, error) {
	var size uint32
	if err := binary.Read(c.Conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c.Conn, frame); err != nil {
		return nil, err
	}
	const headerBytes = 5 // the correlation id, and no tagged fields
	whim, fetch := c.whim.Load(), c.fetch.Load()
	if whim == nil || fetch == 0 || fetch>>16 != int64(binary.BigEndian.Uint32(frame)) {
		return frame, nil
	}
	response := kmsg.FetchResponse{Version: int16(fetch)}
	if err := response.ReadFrom(frame[headerBytes:]); err != nil {
		return nil, err
	}
	whim.change(&response)
	return response.AppendTo(slices.Clone(frame[:headerBytes])), nil
}
