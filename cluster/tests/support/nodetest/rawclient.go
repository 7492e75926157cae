package nodetest

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// RawClient is a connection to a node for requests that franz-go does not send. These are requests
// of old versions, and several requests at once.
type RawClient struct {
	T             *testing.T
	Conn          net.Conn
	correlationID int32 // of the next request; it is also the number of requests sent
}

// DialRaw connects to the client listener of n, whose address n.Client returns. The connection ends
// with the test, and can be used for a minute.
func DialRaw(t *testing.T, n *kraftgotest.Node) *RawClient {
	t.Helper()
	c, err := net.Dial("tcp", n.Client())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return &RawClient{T: t, Conn: c}
}

// Send sends several requests of one version, and does not wait for responses.
func (c *RawClient) Send(version int16, requests ...message.Request) {
	c.T.Helper()
	var out []byte
	for _, m := range requests {
		h := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: c.correlationID}
		frame := m.AppendTo(h.AppendTo(nil), version)
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(frame))), frame...)
		c.correlationID++
	}
	if _, err := c.Conn.Write(out); err != nil {
		c.T.Fatal(err)
	}
}

// Read reads the next response into m, and returns its size in bytes. The parameter version is that
// of the request.
func (c *RawClient) Read(version int16, m message.Response) int {
	c.T.Helper()
	var length [4]byte
	if _, err := io.ReadFull(c.Conn, length[:]); err != nil {
		c.T.Fatal(err)
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(c.Conn, frame); err != nil {
		c.T.Fatal(err)
	}
	if err := m.Decode(frame[message.ResponseHeaderSize(m.APIKey(), version):], version); err != nil {
		c.T.Fatal(err)
	}
	return len(frame)
}

// RoundTrip sends a request, and reads the response. It returns the size of the response in bytes.
func (c *RawClient) RoundTrip(version int16, m message.Request, response message.Response) int {
	c.T.Helper()
	c.Send(version, m)
	return c.Read(version, response)
}

// Produce appends one batch to partition 0 of a topic. For each timestamp in times, the batch has a
// record with a value of size bytes.
func (c *RawClient) Produce(topic string, size int, times ...wire.Timestamp) {
	c.T.Helper()
	var b batch.Builder
	b.Reset(batch.Template{})
	for _, at := range times {
		if err := b.Append(at, nil, make([]byte, size), nil); err != nil {
			c.T.Fatal(err)
		}
	}
	records, err := b.Finish()
	if err != nil {
		c.T.Fatal(err)
	}
	wait.Until(c.T, "the partition accepts records", func() bool {
		var a message.ProduceResponse
		c.RoundTrip(8, &message.ProduceRequest{Acks: -1, TimeoutMs: 10_000, Topics: []message.ProduceRequestTopic{
			{Name: topic, Partitions: []message.ProduceRequestPartition{{Records: records}}},
		}}, &a)
		return a.Topics[0].Partitions[0].ErrorCode == wire.ErrNone
	})
}

// RequestFrame returns a request with its header, without the length.
func RequestFrame(m message.Request, version int16) []byte {
	id := "test"
	h := message.RequestHeader{Key: m.APIKey(), Version: version, CorrelationID: 5, ClientID: &id}
	return m.AppendTo(h.AppendTo(nil), version)
}
