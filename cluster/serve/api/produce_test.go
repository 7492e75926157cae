package api

import (
	"encoding/binary"
	"io"
	"testing"
	"time"

	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/message"
)

// A request needs a transactional id only if it has records of a transaction.
func TestTransactionsAreFoundInRequests(t *testing.T) {
	request := func(records []byte) *message.ProduceRequest {
		return &message.ProduceRequest{Topics: []message.ProduceRequestTopic{{Partitions: []message.ProduceRequestPartition{{Records: records}}}}}
	}
	records := make([]byte, 100)
	const attributes = 22 // index in a batch of the low byte of its attributes
	records[magicOffset], records[attributes] = 2, 1<<4
	if !hasTransaction(request(records)) {
		t.Error("hasTransaction is false for a transactional batch, want true")
	}
	records[attributes] = 0
	for _, b := range [][]byte{nil, {1}, records} {
		if hasTransaction(request(b)) {
			t.Errorf("hasTransaction is true for the records %x, want false", b)
		}
	}
}

// A partition whose log cannot be written counts as faulty, whichever acknowledgement its producers
// wait for.
func TestAFailedAppendMakesItsPartitionFaulty(t *testing.T) {
	for _, acks := range []replica.Acks{replica.AcksNone, replica.AcksLeader, replica.AcksAll} {
		b := newTestBroker(t)
		b.create("t")
		partition := b.Partitions.PartitionByName("t", 0)
		partition.Log().StopAppends()
		var builder batch.Builder
		builder.Reset(batch.Template{ProducerID: wire.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
		if err := builder.Append(wire.NoTimestamp, nil, []byte("v"), nil); err != nil {
			t.Fatal(err)
		}
		records, err := builder.Finish()
		if err != nil {
			t.Fatal(err)
		}
		const version = 9 // in which requests name topics by name
		m := &message.ProduceRequest{Acks: int16(acks), TimeoutMs: 1000, Topics: []message.ProduceRequestTopic{{
			Name: "t", Partitions: []message.ProduceRequestPartition{{Records: records}},
		}}}
		if acks != replica.AcksNone {
			response := b.call(m, version).(*message.ProduceResponse)
			if code := response.Topics[0].Partitions[0].ErrorCode; code != wire.ErrKafkaStorageError {
				t.Fatalf("acks=%d: the append failed with %v, want KAFKA_STORAGE_ERROR", acks, code)
			}
		} else {
			// The broker sends no response. After the failure it closes the connection.
			h := message.RequestHeader{Key: m.APIKey(), Version: version, ClientID: new(string)}
			frame := m.AppendTo(h.AppendTo(make([]byte, 4)), version)
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			if err := b.client.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if _, err := b.client.Write(frame); err != nil {
				t.Fatal(err)
			}
			if n, err := io.Copy(io.Discard, b.client); err != nil || n > 0 {
				t.Fatalf("acks=0: got %d bytes (%v), want a closed connection", n, err)
			}
		}
		if count, _ := b.Faults.CountStorageFaults([]*replica.Partition{partition}); count != 1 {
			t.Errorf("acks=%d: %d partitions are faulty after a failed append, want 1", acks, count)
		}
	}
}
