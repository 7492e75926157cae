package e2e

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest/tier"
)

// A serializer writes an order in each format and in two versions, and prints "wrote TOPIC HEX" for each. Then it reads
// lines with "TOPIC HEX", and prints "read ID CENTS NOTE". The arguments of a program are the URL of the registry, the file
// with its authority, USER:PASSWORD, and a folder with the schemas, in which orderN.pb has the descriptors of orderN.proto.
// If "latest" follows, Confluent's serializers for Go and JavaScript register no Protobuf schema, and use the latest version.
type serializer func(t *testing.T, input string) (output string)

// The serializers of five libraries log in over TLS, register the same schemas with references, and evolve them. Topics
// with full validation accept their records, and each reads what all have written. KafkaJS frames Protobuf in its own way.
func TestSerializers(t *testing.T) {
	tier.Second(t)
	serializers := map[string][]string{}
	t.Run("others", func(t *testing.T) {
		home, script := requireClient(t, "serializers", "node"), clientSource(t, "serializers", "serializers")
		serializers = map[string][]string{
			"confluent-python": {filepath.Join(home, "venv", "bin", "python"), script + ".py"}, "confluent-go": {filepath.Join(home, "confluentgo")},
			"confluent-javascript": {"node", script + ".mjs", home, "confluent"}, "kafkajs": {"node", script + ".mjs", home, "kafkajs"},
		}
	})
	t.Run("first message", func(t *testing.T) { testSerializers(t, serializers, false) })
	t.Run("behind a map", func(t *testing.T) { testSerializers(t, serializers, true) })
}

// testSerializers runs franz-go and some programs. If isNested, the order is a message behind a map.
func testSerializers(t *testing.T, programs map[string][]string, isNested bool) {
	s := startSecuredNode(t)
	admin := newAdminClient(t, nil, kgoOptions(t, s.admin)...)
	for _, prefix := range []string{"avro", "json", "protobuf", "kafkajs", "money."} {
		allow(t, admin, "User:alice", kadm.ACLPatternPrefixed, prefix, kadm.OpWrite)
		allow(t, admin, "User:alice", kadm.ACLPatternPrefixed, prefix, kadm.OpAlter) // KafkaJS sets a level for each subject
	}
	if _, err := admin.CreateTopics(t.Context(), 1, 1, map[string]*string{"schema.validation.value": new("full")}, "avro", "json", "protobuf"); err != nil {
		t.Fatal(err)
	}
	var nested func(note string) string
	if isNested {
		nested = orderBehindMap
	}
	arguments := []string{"https://" + s.registryAddr, s.admin.authority, "alice:" + alicePassword, compileOrders(t, nested)}
	franz := newFranzSerializer(t, arguments)
	serializers := map[string]serializer{"franz-go": franz.run}
	for name, words := range programs {
		serializers[name] = func(t *testing.T, input string) string {
			return runSerializer(t, input, slices.Concat(words, arguments))
		}
	}
	var fromJava []string
	if isNested {
		fromJava = []string{franz.writeAsJava(t)}
	}
	producer, err := kgo.NewClient(kgoOptions(t, s.configFor("SASL_SSL", "SCRAM-SHA-512"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	var written []string
	var nestedFromGo []string
	// Those that send descriptors come first, since they would also take the id of a text with map<>.
	for _, name := range []string{"confluent-javascript", "confluent-python", "confluent-go", "franz-go", "kafkajs"} {
		if serializers[name] == nil {
			continue
		}
		lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(serializers[name](t, ""), "wrote ", "")), "\n")
		if written = append(written, lines...); len(lines) != 6 {
			t.Fatalf("%s has written %q, want six records", name, lines)
		}
		for _, line := range lines {
			topic, text, _ := strings.Cut(line, " ")
			if isNested && topic == "protobuf" && strings.HasSuffix(name, "-go") {
				nestedFromGo = append(nestedFromGo, line)
			}
			if value, _ := hex.DecodeString(text); topic != "kafkajs" {
				if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: value}).FirstErr(); err != nil {
					t.Errorf("the record %q of %s: %v", line, name, err)
				}
			}
		}
	}
	written = append(written, fromJava...)
	for name, run := range serializers {
		var input, want string
		for i, line := range written {
			// JavaScript misreads these, and checkTwoReadings shows why no registry can help it.
			if name == "confluent-javascript" && slices.Contains(nestedFromGo, line) {
				input, want = input+line+"\n", want+"read shop.Refund\n"
				continue
			}
			if isOwnFraming := name == "kafkajs"; !strings.HasPrefix(line, map[bool]string{true: "protobuf", false: "kafkajs"}[isOwnFraming]) {
				input, want = input+line+"\n", want+[]string{"read 1 250 -\n", "read 2 250 n\n"}[i%6/3]
			}
		}
		if got := run(t, input); !strings.HasSuffix(got, "\n"+want) || strings.Count(got, "\n") != 6+strings.Count(want, "\n") {
			t.Errorf("%s prints\n%swant at the end\n%s", name, got, want)
		}
	}
	numberings := 2 + len(fromJava)
	if isNested && len(programs) > 0 {
		numberings = 6 // each order from Go, from JavaScript, and from Python or Java
	}
	for subject, want := range map[string]int{"avro-value": 2, "json-value": 2, "protobuf-value": numberings, "money.avsc": 1, "money.json": 1, "money.proto": 1} {
		if all, err := franz.client.Schemas(t.Context(), subject); err != nil || len(all) != want {
			t.Errorf("%s has %+v (%v); want %d versions, since all have sent the same schemas", subject, all, err, want)
		}
	}
	t.Logf("figures: %d serializers have read %d records", len(serializers), len(written))
	if isNested && len(programs) > 0 {
		moved := slices.Concat(arguments[:3], []string{compileOrders(t, orderBeforeMap)})
		checkTwoReadings(t, programs, arguments, moved, nestedFromGo[1])
		allow(t, admin, "User:alice", kadm.ACLPatternPrefixed, "protobuf", kadm.OpDelete)
		checkMessagesBeforeMaps(t, programs, moved)
	}
}

func runSerializer(t *testing.T, input string, words []string) string {
	t.Helper()
	stdout, stderr, err := runCommand(t, 2*time.Minute, input, words[0], words[1:]...)
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", words, err, stdout, stderr)
	}
	return string(stdout)
}

// lastProtobuf returns "protobuf HEX" for the last such record that a serializer has written.
func lastProtobuf(output string) string {
	records := strings.Split(output, "wrote protobuf ")
	text, _, _ := strings.Cut(records[len(records)-1], "\n")
	return "protobuf " + text
}

// framingOf returns the id and the indexes in the line of a nested message.
func framingOf(line string) (id, indexes string) {
	text := strings.TrimPrefix(line, "protobuf ")
	return text[:10], text[10:16]
}

// checkTwoReadings shows that the id of a text with map<> has records with both numberings. If the
// registry served it with placeholders, JavaScript would misread those that it reads rightly here.
// order is Go's record with the latest version, and moved has the files with the messages first.
func checkTwoReadings(t *testing.T, programs map[string][]string, arguments, moved []string, order string) {
	id, indexes := framingOf(order)
	// Go sends the same text for both files, so even its name does not tell how it counts.
	movedOrder := lastProtobuf(runSerializer(t, "", slices.Concat(programs["confluent-go"], moved)))
	if movedID, movedIndexes := framingOf(movedOrder); movedID != id || movedIndexes == indexes {
		t.Errorf("Go writes %q and, with the messages first, %q; want one id and different indexes", order, movedOrder)
	}
	// JavaScript takes the indexes from its own file, and shows that to no registry.
	emptyOrder := "protobuf " + id + indexes
	got := runSerializer(t, emptyOrder+"\n"+movedOrder+"\n", slices.Concat(programs["confluent-javascript"], arguments, []string{"latest", "shop.Refund"}))
	if refund := lastProtobuf(got); refund != emptyOrder {
		t.Errorf("JavaScript writes an empty refund as %q; want %q, which is an empty order for Go", refund, emptyOrder)
	}
	if want := "read shop.Refund\nread 2 250 n\n"; !strings.HasSuffix(got, want) {
		t.Errorf("JavaScript prints\n%swant at the end\n%s", got, want)
	}
}

// checkMessagesBeforeMaps follows the manual: it registers the file with the nested messages first,
// and Go uses the latest version. All write the same id and indexes, and all read those.
func checkMessagesBeforeMaps(t *testing.T, programs map[string][]string, moved []string) {
	franz := newFranzSerializer(t, moved)
	// JavaScript's last version equals that file, and would not become the latest while it exists.
	const versionOfJavaScript = 3
	if err := franz.client.DeleteSchema(t.Context(), "protobuf-value", versionOfJavaScript, sr.SoftDelete); err != nil {
		t.Fatal(err)
	}
	input := lastProtobuf(franz.run(t, "")) + "\n"
	id, indexes := framingOf(input)
	want := "read 2 250 n\n"
	for _, name := range []string{"confluent-go", "confluent-python", "confluent-javascript"} {
		words := slices.Concat(programs[name], moved)
		if name == "confluent-go" {
			words = append(words, "latest")
		}
		got := runSerializer(t, input, words)
		record := lastProtobuf(got)
		if !strings.HasPrefix(record, "protobuf "+id+indexes) || !strings.HasSuffix(got, want) {
			t.Errorf("%s prints\n%swant the id %s, the indexes %s, and at the end\n%s", name, got, id, indexes, want)
		}
		input, want = input+record+"\n", want+"read 2 250 n\n"
	}
	if got := franz.run(t, input); !strings.HasSuffix(got, want) {
		t.Errorf("franz-go prints\n%swant at the end\n%s", got, want)
	}
}

// compileOrder returns the file with the message Order. The texts have that file as order.proto, and its imports.
func compileOrder(t *testing.T, texts map[string]string) protoreflect.FileDescriptor {
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)})}
	return must(t, func() (protoreflect.FileDescriptor, error) {
		files, err := compiler.Compile(t.Context(), "order.proto")
		if err != nil {
			return nil, err
		}
		return files[0], nil
	})
}

func must[T any](t *testing.T, f func() (T, error)) T {
	t.Helper()
	v, err := f()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func readFile(t *testing.T, name string) string {
	return string(must(t, func() ([]byte, error) { return os.ReadFile(name) }))
}

// nestedOrder returns a file in which shop.Order is nested. The outer message has the same fields, since KafkaJS has no indexes.
func nestedOrder(note, before, after string) string {
	fields := "int32 id = 1; bank.Money price = 2; " + note
	return `syntax = "proto3"; import "money.proto"; message shop { ` + fields + before + " message Order { " + fields + " } message Refund { int32 why = 1; } " + after + " }"
}

const orderLabels = "map<string, string> labels = 4;"

func orderBehindMap(note string) string { return nestedOrder(note, orderLabels, "") }
func orderBeforeMap(note string) string { return nestedOrder(note, "", orderLabels) }

// writeAsJava registers the first nested order as the serializer for Java spells it, and returns the line of a record.
func (f franzSerializer) writeAsJava(t *testing.T) string {
	money := must(t, func() (sr.SubjectSchema, error) {
		return f.client.CreateSchema(t.Context(), "money.proto", sr.Schema{Type: sr.TypeProtobuf, Schema: readFile(t, filepath.Join(f.folder, "money.proto"))})
	})
	text := nestedOrder("", "repeated LabelsEntry labels = 4; message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }", "")
	references := []sr.SchemaReference{{Name: "money.proto", Subject: money.Subject, Version: money.Version}}
	order := must(t, func() (sr.SubjectSchema, error) {
		return f.client.CreateSchema(t.Context(), "protobuf-value", sr.Schema{Type: sr.TypeProtobuf, Schema: text, References: references})
	})
	const path, fields = "040002", "0801120308fa01" // [0, 1], and order 1 for 250 cents
	return fmt.Sprintf("protobuf 00%08x%s%s", order.ID, path, fields)
}

// compileOrders returns a folder with the schemas and their descriptors. If nested is not nil, it returns the .proto files.
func compileOrders(t *testing.T, nested func(note string) string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(clientSource(t, "serializers", "schemas"))); err != nil {
		t.Fatal(err)
	}
	if nested != nil {
		writeFile(t, filepath.Join(dir, "money.proto"), `syntax = "proto3"; package bank; message Money { int32 cents = 1; }`)
		writeFile(t, filepath.Join(dir, "order1.proto"), nested(""))
		writeFile(t, filepath.Join(dir, "order2.proto"), nested("string note = 3;"))
	}
	for _, name := range []string{"order1", "order2"} {
		file := compileOrder(t, map[string]string{"order.proto": readFile(t, filepath.Join(dir, name+".proto")), "money.proto": readFile(t, filepath.Join(dir, "money.proto"))})
		var set descriptorpb.FileDescriptorSet
		for i := range file.Imports().Len() {
			set.File = append(set.File, protodesc.ToFileDescriptorProto(file.Imports().Get(i)))
		}
		set.File = append(set.File, protodesc.ToFileDescriptorProto(file))
		writeFile(t, filepath.Join(dir, name+".pb"), string(must(t, func() ([]byte, error) { return proto.Marshal(&set) })))
	}
	return dir
}

// franzSerializer has franz-go's client, which leaves the formats to its user. It parses the texts that the registry returns.
type franzSerializer struct {
	client *sr.Client
	folder string
}

func newFranzSerializer(t *testing.T, arguments []string) franzSerializer {
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM([]byte(readFile(t, arguments[1])))
	return franzSerializer{must(t, func() (*sr.Client, error) {
		return sr.NewClient(sr.URLs(arguments[0]), sr.DialTLSConfig(&tls.Config{RootCAs: trusted}), sr.BasicAuth("alice", alicePassword))
	}), arguments[3]}
}

type testOrder struct {
	ID    int `json:"id" avro:"id"`
	Price struct {
		Cents int `json:"cents" avro:"cents"`
	} `json:"price" avro:"price"`
	Note string `json:"note,omitempty" avro:"note"`
}

// serde returns the encoding of the schema with an id.
func (f franzSerializer) serde(t *testing.T, id int) *sr.Serde {
	s := must(t, func() (sr.Schema, error) { return f.client.SchemaByID(t.Context(), id) })
	r := s.References[0]
	money := must(t, func() (sr.SubjectSchema, error) { return f.client.SchemaByVersion(t.Context(), r.Subject, r.Version) }).Schema.Schema
	options := []sr.EncodingOpt{sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal)}
	switch s.Type {
	case sr.TypeAvro:
		var cache avro.SchemaCache
		must(t, func() (*avro.Schema, error) { return cache.Parse(money) })
		schema := must(t, func() (*avro.Schema, error) { return cache.Parse(s.Schema) })
		options = []sr.EncodingOpt{sr.EncodeFn(func(v any) ([]byte, error) { return schema.Encode(v) }), sr.DecodeFn(func(b []byte, v any) error { _, err := schema.Decode(b, v); return err })}
	case sr.TypeProtobuf:
		order := compileOrder(t, map[string]string{"order.proto": s.Schema, r.Name: money}).Messages().Get(0)
		path := []int{0}
		if nested := order.Messages().ByName("Order"); nested != nil {
			order, path = nested, append(path, nested.Index())
		}
		m := dynamicpb.NewMessage(order)
		options = []sr.EncodingOpt{sr.Index(path...), sr.EncodeFn(func(v any) ([]byte, error) {
			if err := protojson.Unmarshal(must(t, func() ([]byte, error) { return json.Marshal(v) }), m); err != nil {
				return nil, err
			}
			return proto.Marshal(m)
		}), sr.DecodeFn(func(b []byte, v any) error {
			if err := proto.Unmarshal(b, m); err != nil {
				return err
			}
			return json.Unmarshal([]byte(protojson.Format(m)), v)
		})}
	}
	var serde sr.Serde
	serde.Register(id, testOrder{}, options...)
	return &serde
}

func (f franzSerializer) run(t *testing.T, input string) (output string) {
	create := func(subject, file string, kind sr.SchemaType, references ...sr.SchemaReference) sr.SubjectSchema {
		return must(t, func() (sr.SubjectSchema, error) {
			return f.client.CreateSchema(t.Context(), subject, sr.Schema{Type: kind, Schema: readFile(t, filepath.Join(f.folder, file)), References: references})
		})
	}
	for version := 1; version <= 2; version++ {
		o := testOrder{ID: version, Note: map[int]string{2: "n"}[version]}
		o.Price.Cents = 250
		for kind, names := range [][3]string{sr.TypeAvro: {"avro", "avsc", "shop.Money"}, sr.TypeProtobuf: {"protobuf", "proto", "money.proto"}, sr.TypeJSON: {"json", "json", "money.json"}} {
			money := create("money."+names[1], "money."+names[1], sr.SchemaType(kind))
			s := create(names[0]+"-value", fmt.Sprintf("order%d.%s", version, names[1]), sr.SchemaType(kind), sr.SchemaReference{Name: names[2], Subject: money.Subject, Version: money.Version})
			output += fmt.Sprintf("wrote %s %x\n", names[0], must(t, func() ([]byte, error) { return f.serde(t, s.ID).Encode(o) }))
		}
	}
	for line := range strings.Lines(input) {
		data, _ := hex.DecodeString(strings.Fields(line)[1])
		id, _, err := new(sr.ConfluentHeader).DecodeID(data)
		var o testOrder
		if err == nil {
			err = f.serde(t, id).Decode(data, &o)
		}
		if err != nil {
			t.Fatalf("franz-go reads %q: %v", line, err)
		}
		output += fmt.Sprintln("read", o.ID, o.Price.Cents, cmp.Or(o.Note, "-"))
	}
	return output
}
