package calls

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/internal/peers/secrets"
	"github.com/kraftgo/kraftgo/cluster/lifecycle"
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
	{"refusal", &control.Refusal{}},
	{"controller hint", &Target{}},
}

// fill gives every field of v a value that is not zero and that no other field has. The parameter
// last is the last value that was used.
func fill(t *testing.T, v reflect.Value, last *int64) {
	*last++
	if h, ok := v.Addr().Interface().(*metadata.Hash); ok {
		if err := h.UnmarshalText(fmt.Appendf(nil, "%032x", *last)); err != nil {
			t.Fatal(err)
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			// Such a field is of a later level, and is not sent before that.
			if !strings.Contains(v.Type().Field(i).Tag.Get("json"), "omitempty") {
				fill(t, v.Field(i), last)
			}
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem(), last)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(t, v.Index(0), last)
		fill(t, v.Index(1), last)
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).SetUint(uint64(*last) & 0xff)
		}
	case reflect.String:
		v.SetString(fmt.Sprintf("text %d", *last))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(*last))
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(*last)
	default:
		t.Fatalf("a message has a field of type %s, which fill does not know: add the type to fill", v.Type())
	}
}

// The JSON messages between brokers keep the form that is in the golden file. While a cluster is
// upgraded, it has nodes of several versions. If one version gave a field another name, the other
// versions would read zero, without an error.
func TestMessagesBetweenBrokersKeepTheirForm(t *testing.T) {
	const golden = "testdata/messages.golden"
	var written bytes.Buffer
	for _, m := range jsonMessages {
		var last int64
		fill(t, reflect.ValueOf(m.value).Elem(), &last)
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
		if err := os.WriteFile(golden, written.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	released, err := os.ReadFile(golden)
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
