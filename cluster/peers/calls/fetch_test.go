package calls

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A leader that runs ahead has written several responses when the follower reads the first. A read may
// end anywhere in them.
func TestALinkKeepsResponsesThatCameEarly(t *testing.T) {
	sizes := []int{0, 10, 3 * firstReadBytes, 1, firstReadBytes - 100, 200, 0}
	var stream []byte
	for i, size := range sizes {
		m := message.FetchResponse{BucketObject: bytes.Repeat([]byte{byte(i)}, size)}
		frame := m.AppendTo(message.AppendResponseHeader(nil, message.KeyFetch, replica.FetchVersion, int32(i+1)), replica.FetchVersion)
		stream = append(wire.AppendInt32(stream, int32(len(frame))), frame...)
	}
	for _, writeBytes := range []int{1, 7, 25, 1000, len(stream)} {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		go func() {
			_, _ = io.CopyBuffer(far, struct{ io.Reader }{bytes.NewReader(stream)}, make([]byte, writeBytes))
		}()
		l := newLink(&rpc.Conn{Conn: near})
		for i, size := range sizes {
			response, err := l.Fetch(new(message.FetchRequest))
			if err != nil || !bytes.Equal(response.BucketObject, bytes.Repeat([]byte{byte(i)}, size)) {
				t.Fatalf("writes of %d bytes: response %d is wrong, or has the error %v", writeBytes, i, err)
			}
			l.Release()
		}
		near.Close()
	}
}
