package calls

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
)

// unreadServer serves callUnread. It responds that the number of unread records after an offset is
// equal to this offset.
type unreadServer struct{ t *testing.T }

func (s unreadServer) Handle(_ context.Context, _ rpc.Identity, m rpc.Method, body []byte) ([]byte, error) {
	offsets, err := decodeOffsets(body)
	if err != nil || m != callUnread {
		s.t.Errorf("got call %d (%v), want a list of offsets", m, err)
	}
	var out []replica.Unread
	for _, p := range offsets {
		out = append(out, replica.Unread{Records: int64(p.Offset), Since: wire.Timestamp(p.Partition.Partition)})
	}
	return encodeUnread(out), nil
}

func (unreadServer) HandleNotification(rpc.Identity, rpc.Method, []byte) error { return nil }

// If there are more offsets than fit into one call, Unread makes several calls. The results are in
// the order of the offsets.
func TestManyOffsetsTakeSeveralCalls(t *testing.T) {
	node := newTestNode(t, 1)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	other := newTestNode(t, 2)
	listener := rpc.Listen(socket, other.rpcOptions)
	listener.Serve(unreadServer{t})
	defer listener.Close()
	b := &metadata.BrokerInfo{}
	b.Broker, b.Directory, b.Internal = 2, other.Directory, socket.Addr().String()
	var offsets []replica.PartitionOffset
	var want []replica.Unread
	for i := range 2*maxOffsets + 1 {
		offsets = append(offsets, replica.PartitionOffset{Partition: wire.TopicIDPartition{Topic: wire.UUID{9}, Partition: wire.Partition(i % 7)}, Offset: wire.Offset(i)})
		want = append(want, replica.Unread{Records: int64(i), Since: wire.Timestamp(i % 7)})
	}
	got, err := node.client.Unread(boundedContext(t), b, offsets)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %d answers, %v; want %d in their order", len(got), err, len(want))
	}
}

// The form of the messages never changes, since brokers of other versions read them.
func TestEncodingOfUnreadNeverChanges(t *testing.T) {
	request := encodeOffsets([]replica.PartitionOffset{{Partition: wire.TopicIDPartition{Topic: wire.UUID{15: 7}, Partition: 2}, Offset: 258}})
	if want := "\x00\x00\x00\x01" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x07" + "\x00\x00\x00\x02" + "\x00\x00\x00\x00\x00\x00\x01\x02"; string(request) != want {
		t.Errorf("the request is %q, want %q", request, want)
	}
	response := encodeUnread([]replica.Unread{{Records: 3, Since: wire.NoTimestamp}})
	if want := "\x00\x00\x00\x00\x00\x00\x00\x03" + "\xff\xff\xff\xff\xff\xff\xff\xff"; string(response) != want {
		t.Errorf("the response is %q, want %q", response, want)
	}
	if _, err := appendUnread(nil, response, 2); err == nil {
		t.Error("a response for one offset was decoded as one for two offsets; want an error")
	}
	for _, bad := range []string{"", "\xff\xff\xff\xff", "\x7f\xff\xff\xff", string(request[:31])} {
		if _, err := decodeOffsets([]byte(bad)); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("the request %q was decoded with error %v, want ErrMalformed", bad, err)
		}
	}
}
