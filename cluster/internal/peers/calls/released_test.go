package calls

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/internal/peers/rpc"
	"github.com/kraftgo/kraftgo/metadata/feed"
	"github.com/kraftgo/kraftgo/replication/replica"
	"github.com/kraftgo/kraftgo/storage"
	"github.com/kraftgo/kraftgo/wire"
)

// The files in testdata/8dde799b have messages as that release writes them. They never change.

// releasedMessages returns the messages in a file of testdata/8dde799b, by their names.
func releasedMessages(t *testing.T, file string) map[string]string {
	t.Helper()
	b, err := os.ReadFile("testdata/8dde799b/" + file)
	if err != nil {
		t.Fatal(err)
	}
	messages := map[string]string{}
	for line := range strings.Lines(string(b)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), ": ")
		messages[name] = text
	}
	return messages
}

// Every field of a released JSON message is read, and written again with the same value. A message
// may have more fields now, which the release ignores.
func TestReleasedJSONMessagesKeepTheirFields(t *testing.T) {
	released := releasedMessages(t, "json.golden")
	for _, m := range jsonMessages {
		text, ok := released[m.name]
		if !ok {
			continue
		}
		delete(released, m.name)
		decoded := reflect.New(reflect.TypeOf(m.value).Elem()).Interface()
		if err := json.Unmarshal([]byte(text), decoded); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		written, err := json.Marshal(decoded)
		var got, want any
		if err != nil || json.Unmarshal(written, &got) != nil || json.Unmarshal([]byte(text), &want) != nil || !hasAllFields(got, want) {
			t.Errorf("%s is written as %s (%v), want all fields of %s", m.name, written, err, text)
		}
	}
	for name := range released {
		t.Errorf("jsonMessages lacks the released message %q", name)
	}
}

// hasAllFields reports whether two JSON values are equal, except for fields that only got has.
func hasAllFields(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, _ := got.(map[string]any)
		for name, value := range want {
			if !hasAllFields(fields[name], value) {
				return false
			}
		}
		return true
	case []any:
		list, _ := got.([]any)
		for i := range want {
			if len(list) != len(want) || !hasAllFields(list[i], want[i]) {
				return false
			}
		}
		return true
	}
	return got == want
}

// The binary messages of level 2 are written byte for byte as the release writes them, and those of
// the release are read with all their fields.
func TestReleasedBinaryMessagesKeepTheirForm(t *testing.T) {
	partition := wire.TopicIDPartition{Topic: wire.UUID{1, 2, 3}, Partition: 4}
	copied := copyResponse{Copied: storage.Copied{Batches: []byte("batches"), Next: 5, CleanedTo: 6}, total: 70}
	relayed := relayRequest{
		id: wire.UUID{7}, clientAddress: "127.0.0.1:8", frame: []byte("frame"),
		caller: auth.Caller{Listener: "CLIENT", Principal: auth.Principal{Type: "User", Name: "alice"}, Mechanism: "SCRAM-SHA-512", UsesDelegationToken: true},
	}
	offsets := []replica.PartitionOffset{{Partition: partition, Offset: 9}}
	unread := []replica.Unread{{Records: 10, Since: 11}}
	var commands feed.FetchResponse
	var chunk feed.Chunk
	fill(t, reflect.ValueOf(&commands).Elem(), new(int64))
	fill(t, reflect.ValueOf(&chunk).Elem(), new(int64))
	released := releasedMessages(t, "binary.golden")
	for _, m := range []struct {
		name    string
		written []byte
		value   any
		decode  func([]byte) (any, error) // nil: the server decodes the message while it serves it
	}{
		{"sync reports", FollowerLinks{Broker: 2}.encodeReports(3, []replica.Report{{Partition: partition, LeaderEpoch: 5, Durable: 6}}), nil, nil},
		{"copy records response", copied.encode(), copied, func(b []byte) (any, error) { return decodeCopyResponse(b, false) }},
		{"relay request", relayed.encode(), relayed, func(b []byte) (any, error) { return decodeRelay(b) }},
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
	} {
		if int(m) != i+1 {
			t.Errorf("released method %d has the number %d now", i+1, m)
		}
	}
	if got := fmt.Sprint(codeRefused, codeNotController, codeNotFollowing); got != "1 2 3" {
		t.Errorf("the error codes are %s, want 1 2 3", got)
	}
}
