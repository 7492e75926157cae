package calls

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/broker/lifecycle"
	"github.com/kraftgo/kraftgo/cluster/peers/secrets"
	"github.com/kraftgo/kraftgo/cluster/tests/support/golden"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

var rewriteMessages = flag.Bool("rewrite-messages", false, "rewrite testdata/messages.golden; allowed only if no released version knows the messages that have changed")

// jsonMessages are the types that brokers send each other as JSON, with their names in the golden
// file. In these names, a question is a request, and an answer is a response. Brokers of other
// versions read the messages, so the name and the meaning of a field never change.
var jsonMessages = []struct {
	name  string
	value any
}{
	{"register question", &lifecycle.RegisterRequest{}},
	{"register answer", &lifecycle.RegisterResponse{}},
	{"heartbeat question", &lifecycle.HeartbeatRequest{}},
	{"heartbeat answer", &lifecycle.HeartbeatResponse{}},
	{"fetch metadata question", &metadataRequest{}},
	{"fetch snapshot question", &snapshotRequest{}},
	{"create topics question", &[]string{}},
	{"create topics answer", new(wire.Index)},
	{"producer ids question", new(wire.BrokerID)},
	{"producer ids answer", new(wire.ProducerID)},
	{"alter partition question", &lifecycle.AlterPartitionRequest{}},
	{"alter partition answer", &lifecycle.AlterPartitionResponse{}},
	{"replicas question", &replicasRequest{}},
	{"replicas answer", &[]control.ReplicaState{}},
	{"reached question", new(wire.Index)}, // of callAwaitMetadata
	{"reached answer", new(wire.Index)},
	{"quorum answer", &quorumView{}},
	{"secrets answer", &secrets.State{}},
	{"copy records question", &copyRequest{}},
	{"check records question", &checkRequest{}},
	{"take offline question", &lifecycle.TakeOfflineRequest{}},
	{"take offline answer", new(wire.Index)},
	{"start settings question", &lifecycle.StartSettingsRequest{}},
	{"refusal", &control.Refusal{}},
	{"controller hint", &Target{}},
	{"cuts question", &lifecycle.CutsRequest{}},
	{"cuts answer", &[]control.Verdict{}},
	{"reach question", &reachRequest{}},
	{"reach answer", new(string)},
	{"vitals question", &latenciesRequest{}},
	{"vitals answer", &control.Latencies{}},
}

// The JSON messages between brokers keep the form that is in the golden file. While a cluster is
// upgraded, it has nodes of several versions. If one version gave a field another name, the other
// versions would read zero, without an error.
func TestMessagesBetweenBrokersKeepTheirForm(t *testing.T) {
	const file = "testdata/messages.golden"
	var written bytes.Buffer
	for _, m := range jsonMessages {
		new(golden.Filler).Fill(t, reflect.ValueOf(m.value).Elem())
		b, err := json.Marshal(m.value)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&written, "%s: %s\n", m.name, b)
		decoded := reflect.New(reflect.TypeOf(m.value).Elem())
		if err := json.Unmarshal(b, decoded.Interface()); err != nil || !reflect.DeepEqual(decoded.Interface(), m.value) {
			t.Errorf("%s: decoded %+v, error %v; want %+v", m.name, decoded.Elem(), err, m.value)
		}
	}
	if *rewriteMessages {
		if err := os.WriteFile(file, written.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	released, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(released, written.Bytes()) {
		t.Errorf("messages are written as\n%s\nwant what released versions write and read\n%s", written.Bytes(), released)
	}
}

// Every field of a JSON message has a tag. Without one, a new name in the code would change the
// name in the message.
func TestEveryFieldOfAMessageIsTagged(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var untagged func(t reflect.Type) []string
	untagged = func(typ reflect.Type) (missing []string) {
		switch typ.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array:
			return untagged(typ.Elem())
		case reflect.Struct:
		default:
			return nil
		}
		if seen[typ] || typ == reflect.TypeFor[metadata.Hash]() { // a Hash is a string in JSON
			return nil
		}
		seen[typ] = true
		for i := range typ.NumField() {
			f := typ.Field(i)
			if f.Tag.Get("json") == "" {
				missing = append(missing, typ.String()+"."+f.Name)
			}
			missing = append(missing, untagged(f.Type)...)
		}
		return missing
	}
	for _, m := range jsonMessages {
		for _, name := range untagged(reflect.TypeOf(m.value)) {
			t.Errorf("%s (%s) has no json tag", name, m.name)
		}
	}
}
