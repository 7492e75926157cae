package calls

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/peers/rpc"
	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/storage/logcopy"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/message"
)

// The folder in testdata has the messages of the previous release, which has that commit. They never change.

func TestReleasedJSONMessagesKeepTheirFields(t *testing.T) {
	messages := []golden.Message{{Name: "described copy question", Value: &describedCopyRequest{}}, {Name: "load answer", Value: &control.LoadReport{}}}
	messages = append(messages, golden.Message{Name: "note of a slow broker", Value: &control.SlowNote{}})
	for _, m := range jsonMessages {
		messages = append(messages, golden.Message{Name: m.name, Value: m.value})
	}
	golden.CheckJSON(t, messages...)
}

// The binary messages are written byte for byte as the releases write them, and those of the
// releases are read with all their fields.
func TestReleasedBinaryMessagesKeepTheirForm(t *testing.T) {
	partition := wire.TopicIDPartition{Topic: wire.UUID{1, 2, 3}, Partition: 4}
	copied := copyResponse{Copied: storage.Copied{Batches: []byte("batches"), Next: 5, CleanedTo: 6}, total: 70}
	relayed := relayRequest{
		id: wire.UUID{7}, clientAddress: "127.0.0.1:8", frame: []byte("frame"),
		caller: auth.Caller{Listener: "CLIENT", Principal: auth.Principal{Type: "User", Name: "alice"}, Mechanism: "SCRAM-SHA-512", UsesDelegationToken: true},
	}
	withGroups := relayed
	withGroups.caller.Groups = auth.NewGroups("billing", "staff")
	withUnknownGroups := relayed
	withUnknownGroups.caller.Groups = auth.UnknownGroups()
	offsets := []replica.PartitionOffset{{Partition: partition, Offset: 9}}
	unread := []replica.Unread{{Records: 10, Since: 11}}
	var commands feed.FetchResponse
	var chunk feed.Chunk
	new(golden.Filler).Fill(t, reflect.ValueOf(&commands).Elem())
	new(golden.Filler).Fill(t, reflect.ValueOf(&chunk).Elem())
	described := copied
	described.Source = &logcopy.Description{Start: 1, Next: 90, Compaction: logcopy.Compaction{CleanedTo: 80, CleanedEpoch: 3, RemovedBelow: 70}, Epochs: []wire.EpochStart{{Epoch: 2, Start: 1}, {Epoch: 3, Start: 60}}}
	withProducers, source := described, *described.Source
	source.Producers = logcopy.NewLiveProducers(85, []wire.ProducerID{3, 4, 9})
	withProducers.Source = &source
	fetch := message.FetchRequest{DescribeLogs: true, Topics: []message.FetchRequestTopic{{Partitions: []message.FetchRequestPartition{{CleanedTo: 12, RemovedBelow: 11}}}}}
	one := []wire.BrokerID{1}
	lost := &metadata.PartitionRecord{Topic: partition.Topic, Replicas: one, ISR: one, Leader: 1, LeaderEpoch: 8, LossEpoch: 7, AwaitsTier: true}
	losing := &metadata.PartitionChange{Topic: partition.Topic, ISR: one, Leader: 1, MayLoseRecords: true, TierWait: metadata.TierWaitEnds}
	transferring := &metadata.PartitionRecord{Topic: partition.Topic, Replicas: []wire.BrokerID{2, 1}, ISR: one, Leader: 1, Transfer: metadata.TransferTo(2)}
	transfer := &metadata.PartitionChange{Topic: partition.Topic, ISR: one, Leader: 1, Transfer: metadata.TransferTo(2)}
	decodeRecord := func(b []byte) (any, error) { return metadata.ReadRecord(new(wire.NewReader(b))) }
	released := golden.Read(t, "testdata/39f53315/binary.golden")
	for _, m := range []struct {
		name    string
		written []byte
		value   any
		decode  func([]byte) (any, error) // nil: the server decodes the message while it serves it
	}{
		{"sync reports", FollowerLinks{Broker: 2}.encodeReports(3, []replica.Report{{Partition: partition, LeaderEpoch: 5, Durable: 6}}), nil, nil},
		{"copy records response", copied.encode(), copied, func(b []byte) (any, error) { return decodeCopyResponse(b, false) }},
		{"described copy response", described.encode(), described, func(b []byte) (any, error) { return decodeCopyResponse(b, true) }},
		{"copy response with live producers", withProducers.encode(), withProducers, func(b []byte) (any, error) { return decodeCopyResponse(b, true) }},
		{"fetch of a follower", fetch.AppendTo(nil, 18), nil, nil},
		{"relay request", relayed.encode(), relayed, func(b []byte) (any, error) { return decodeRelay(b) }},
		{"relay request with groups", withGroups.encode(), withGroups, func(b []byte) (any, error) { return decodeRelay(b) }},
		{"relay request with unknown groups", withUnknownGroups.encode(), withUnknownGroups, func(b []byte) (any, error) { return decodeRelay(b) }},
		{"partition after a loss", metadata.AppendRecord(nil, lost), lost, decodeRecord},
		{"partition change with a loss", metadata.AppendRecord(nil, losing), losing, decodeRecord},
		{"partition in a transfer", metadata.AppendRecord(nil, transferring), transferring, decodeRecord},
		{"partition change with a transfer", metadata.AppendRecord(nil, transfer), transfer, decodeRecord},
		{"unread request", encodeOffsets(offsets), offsets, func(b []byte) (any, error) { return decodeOffsets(b) }},
		{"unread response", encodeUnread(unread), unread, func(b []byte) (any, error) { return appendUnread(nil, b, 1) }},
		{"fetch metadata response", commands.AppendTo(nil), commands, func(b []byte) (any, error) { return feed.DecodeFetchResponse(b) }},
		{"fetch snapshot response", chunk.AppendTo(nil), chunk, func(b []byte) (any, error) { return feed.DecodeChunk(b) }},
	} {
		if got := hex.EncodeToString(m.written); got != released[m.name] {
			t.Errorf("written is\n%s: %s\nwant %s", m.name, got, released[m.name])
		} else if m.decode != nil {
			if decoded, err := m.decode(m.written); err != nil || !reflect.DeepEqual(decoded, m.value) {
				t.Errorf("%s: decoded %+v, error %v; want %+v", m.name, decoded, err, m.value)
			}
		}
	}
}

// The methods and error codes of the release keep their numbers.
func TestReleasedMethodsKeepTheirNumbers(t *testing.T) {
	for i, m := range []rpc.Method{
		callRegister, callHeartbeat, callFetchMetadata, callFetchSnapshot, callRelay, callCreateTopics, callProducerIDs, callAlterPartition, callReplicas, callAwaitMetadata,
		notifySynced, callNudge, callQuorum, callSecrets, callCopyRecords, callCheckRecords, callTakeOffline, callSend, callMeasure, callUnread,
		callLoad, callMirror, callShares, callReach, callBackup, callRegistry, callSchemaIDs, callStartSettings, callJudgeCuts, callVitals, callCheckDisks,
	} {
		if int(m) != i+1 {
			t.Errorf("released method %d has the number %d now", i+1, m)
		}
	}
	if got := fmt.Sprint(codeRefused, codeNotController, codeNotFollowing); got != "1 2 3" {
		t.Errorf("the error codes are %s, want 1 2 3", got)
	}
}
