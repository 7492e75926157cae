package calls

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
)

// copyServer answers copyRequests with these records.
type copyServer struct {
	t *testing.T
	storage.Copied
}

func (s copyServer) Handle(_ context.Context, _ rpc.Identity, m rpc.Method, body []byte) ([]byte, error) {
	var q copyRequest
	if err := json.Unmarshal(body, &q); err != nil || m != callCopyRecords {
		s.t.Errorf("got call %d with %s (%v), want a copyRequest", m, body, err)
	}
	return partOf(s.Copied, q.Skip).encode(), nil
}

func (copyServer) HandleNotification(rpc.Identity, rpc.Method, []byte) error { return nil }

// A message between brokers has a maximum size, and a batch can be larger. So a large batch is sent
// in several parts.
func TestLargeBatchesAreCopiedInParts(t *testing.T) {
	node := newTestNode(t, 1)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	want := storage.Copied{Batches: bytes.Repeat([]byte("0123456"), 3<<20), Next: 7, CleanedTo: 5}
	other := newTestNode(t, 2)
	listener := rpc.Listen(socket, other.rpcOptions)
	listener.Serve(copyServer{t, want})
	defer listener.Close()
	b := &metadata.BrokerInfo{}
	b.Broker, b.Directory, b.Internal = 2, other.Directory, socket.Addr().String()
	got, err := node.client.CopyRecords(boundedContext(t), b, wire.TopicIDPartition{Topic: wire.UUID{9}, Partition: 3}, storage.Wanted{From: 1, UpTo: 7})
	if err != nil || got.Next != want.Next || got.CleanedTo != want.CleanedTo || !bytes.Equal(got.Batches, want.Batches) {
		t.Errorf("got %d bytes, Next=%d, CleanedTo=%d, error %v; want %d bytes, Next=%d, CleanedTo=%d", len(got.Batches), got.Next, got.CleanedTo, err, len(want.Batches), want.Next, want.CleanedTo)
	}
}

// The form of the response never changes, since brokers of other versions read it.
func TestCopiedRecordsKeepTheirForm(t *testing.T) {
	got := partOf(storage.Copied{Batches: []byte("batches"), Next: 258, CleanedTo: 3}, 2).encode()
	if want := "\x00\x00\x00\x00\x00\x00\x01\x02" + "\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x07" + "tches"; string(got) != want {
		t.Errorf("the response is %q, want %q", got, want)
	}
	if _, err := decodeCopyResponse(got[:19], false); err == nil {
		t.Error("a response that ends within its head was decoded; want an error")
	}
}

// A request may ask for a description, which comes before the batches.
func TestDescribedRecordsKeepTheirForm(t *testing.T) {
	request, err := json.Marshal(describedCopyRequest{copyRequest{UpTo: 9}, 4, true, false})
	if want := `"UpTo":9,"CleanedTo":0,"Skip":0,"AbortedBelow":4,"Described":true}`; err != nil || !strings.HasSuffix(string(request), want) {
		t.Errorf("the request is %s (%v), want it to end with %s", request, err, want)
	}
	source := &logcopy.Description{Next: 9, Compaction: logcopy.Compaction{CleanedTo: 3, CleanedEpoch: 1, RemovedBelow: 2}}
	encoded := partOf(storage.Copied{Batches: []byte("batches"), Source: source}, 0).encode()
	if want := "\x07\x00\x12\x06\x02\x04\x00" + "batches"; string(encoded[20:]) != want {
		t.Errorf("after its head, the response has %q, want %q", encoded[20:], want)
	}
	if got, err := decodeCopyResponse(encoded, true); err != nil || got.Source.Compaction != source.Compaction || string(got.Batches) != "batches" {
		t.Errorf("decoded %+v, %v; want the description and the batches", got, err)
	}
}

// A broker that has not opened its partitions yet cannot return records. The caller gets an error
// that says so. A broker of a version that does not know the call returns an error too, but this
// test does not call one.
func TestABrokerThatCannotCopyRecordsSaysWhy(t *testing.T) {
	node := newTestNode(t, 1)
	other := newTestNode(t, 2, node)
	b := &metadata.BrokerInfo{}
	b.Broker, b.Directory, b.Internal = 2, other.Directory, other.Address
	_, err := node.client.CopyRecords(boundedContext(t), b, wire.TopicIDPartition{}, storage.Wanted{UpTo: 1})
	if err == nil || !strings.Contains(err.Error(), "broker 2") || !strings.Contains(err.Error(), "not open yet") {
		t.Errorf("got %v, want that the partitions of broker 2 are not open yet", err)
	}
}

func TestReleasedRefusalOfADamagedCopy(t *testing.T) {
	for text, want := range map[string]bool{
		"read t-0: corrupt: wrong checksum":                       true,
		fmt.Errorf("%w: as sent now", storage.ErrCorrupt).Error(): true,
		"corrupt-0: the replica is suspect":                       false,
	} {
		if got := IsCopyDamaged(&rpc.Error{Code: -1, Text: text}); got != want {
			t.Errorf("IsCopyDamaged(%q) = %t, want %t", text, got, want)
		}
	}
}
