package features

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/kraftgotest/wait"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/tests/support/nodetest"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/compress"
	"github.com/kraftgo/kraftgo/wire/message"
)

func framed(id int32, data string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), data...)
}

type testRecord struct {
	key, value []byte
	header     []byte // that names the schema of the value
}

func values(list ...[]byte) (out []testRecord) {
	for _, v := range list {
		out = append(out, testRecord{value: v})
	}
	return out
}

// produce sends one batch, and returns the response for it.
func produce(t *testing.T, n *kraftgotest.Node, topic string, codec compress.Codec, records []testRecord) message.ProduceResponsePartition {
	t.Helper()
	var b batch.Builder
	b.Reset(batch.Template{Codec: codec})
	for _, r := range records {
		var headers []batch.RecordHeader
		if r.header != nil {
			headers = []batch.RecordHeader{{Key: []byte("other")}, {Key: []byte(schemas.ValueSchemaHeader), Value: r.header}}
		}
		check(t, b.Append(1, r.key, r.value, headers))
	}
	raw, err := b.Finish()
	check(t, err)
	return produceBatch(t, n, topic, raw)
}

func produceBatch(t *testing.T, n *kraftgotest.Node, topic string, raw batch.Header) message.ProduceResponsePartition {
	t.Helper()
	var response message.ProduceResponse
	wait.Until(t, "the partition has its leader", func() bool {
		nodetest.DialRaw(t, n).RoundTrip(9, &message.ProduceRequest{Acks: 1, TimeoutMs: 5000, Topics: []message.ProduceRequestTopic{{Name: topic, Partitions: []message.ProduceRequestPartition{{Records: raw}}}}}, &response)
		code := response.Topics[0].Partitions[0].ErrorCode
		return code != wire.ErrNotLeaderOrFollower && code != wire.ErrUnknownTopicOrPartition
	})
	return response.Topics[0].Partitions[0]
}

func settings(pairs ...string) map[string]*string {
	out := map[string]*string{}
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		out[name] = &value
	}
	return out
}

func TestTopicsRefuseInvalidRecords(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	c := clientOf(t, n)
	avro, foreign := register(t, c, "A", record("A", "a")), register(t, c, "other-value", record("B"))
	proto := register(t, c, "p", subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; message M { int32 a = 1; } message N { string s = 1; }`})
	json := register(t, c, "j", subjects.Schema{Type: "JSON", Text: `{"properties":{"a":{"type":"integer"},"b":{"pattern":"^(?!x)","format":"date"},"c":{"format":"x"}}}`})
	guid, _ := hex.DecodeString("01" + strings.ReplaceAll(avro.GUID, "-", ""))
	good, short, unknown := framed(avro.ID, "\x02"), framed(avro.ID, ""), [][]byte{}
	for i := range int32(50) {
		unknown = append(unknown, framed(1000+i, ""))
	}
	const id, full = "schema.validation.value=id", "schema.validation.value=full"
	for i, c := range []struct {
		settings []string
		records  []testRecord
		refused  string // the indexes
		reason   string
	}{
		{nil, values([]byte("x")), "[]", ""},
		{[]string{id}, values(good, nil, short), "[]", ""},
		{[]string{id}, values(good, []byte("plain text"), []byte{}, good), "[1 2]", "The value of record 1 is not valid: it does not begin with the id"},
		{[]string{id}, values(good, framed(foreign.ID, "")), "[1]", `is no version of the subject "t3-value"`},
		{[]string{"confluent.value.schema.validation=true"}, values(framed(999, "")), "[0]", "the registry has no schema 999"},
		{[]string{"confluent.value.schema.validation=true", "schema.validation.value=off"}, values(framed(999, "")), "[]", ""},
		{[]string{id}, values(unknown...), "[0 1 2 3]", "no schema 1000"},
		{[]string{full}, values(good, short, framed(avro.ID, "\x02\x02")), "[1 2]", "does not fit schema 1"},
		{[]string{full}, values(framed(proto.ID, "\x00\x08\x01"), framed(proto.ID, "\x02\x02\x0a\x01x"), framed(proto.ID, "\x02\x02\x0a\x01\xff"), framed(proto.ID, "\x02\x04"), framed(proto.ID, "")), "[2 3 4]", "UTF-8"},
		{[]string{full}, values(framed(json.ID, `{"a":1}`), framed(json.ID, `{"a":"1"}`), framed(json.ID, `{`)), "[1 2]", "integer"},
		{[]string{full}, []testRecord{{value: []byte{2}, header: guid}, {value: append(guid, 2)}, {value: []byte{2, 2}, header: guid}, {value: good, header: []byte("x")}}, "[2 3]", ""},
		{[]string{"schema.validation.key=full"}, []testRecord{{key: good, value: []byte("x")}, {value: []byte("x")}, {key: short}}, "[2]", "The key of record 2"},
		{[]string{id, "confluent.value.subject.name.strategy=RecordNameStrategy"}, values(good, framed(foreign.ID, "")), "[1]", `subject "B"`},
		{[]string{id, "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"}, values(good), "[0]", `subject "t13-A"`},
		// Keys that are only counted do not use up the questions for the values.
		{[]string{id, "schema.validation.key=count-id"}, []testRecord{{key: unknown[0]}, {key: unknown[1]}, {key: unknown[2]}, {key: unknown[3]}, {key: unknown[4], value: unknown[5]}}, "[4]", "The value of record 4"},
		{[]string{"schema.validation.value=count-full"}, values(good, short, []byte("x")), "[]", ""},
		{[]string{id}, []testRecord{{value: good}, {value: good, header: framed(foreign.ID, "")}}, "[1]", "no version of the subject"},
		{[]string{full}, values(framed(json.ID, `{"b":"y"}`), framed(json.ID, `{"b":"x"}`)), "[1]", "does not match the pattern"},
		{[]string{"schema.validation.value=strict"}, values(framed(json.ID, `{"b":"2026-02-28"}`), framed(json.ID, `{"b":"y"}`)), "[1]", `the format "date"`},
		{[]string{"schema.validation.value=strict"}, values(framed(json.ID, `{"c":""}`)), "[]", ""},
	} {
		topic := fmt.Sprint("t", i)
		nodetest.CreateTopic(t, n, topic, 1, settings(c.settings...))
		check(t, clientOf(t, n).SetLevel(t.Context(), "", "NONE"))
		for _, v := range []subjects.Version{avro, proto, json} {
			register(t, clientOf(t, n), topic+"-value", v.Schema)
		}
		register(t, clientOf(t, n), topic+"-key", avro.Schema)
		for _, codec := range []compress.Codec{compress.Zstd, compress.None} {
			got, indexes, text := produce(t, n, topic, codec, c.records), []int32{}, ""
			for _, e := range got.RecordErrors {
				indexes, text = append(indexes, e.BatchIndex), text+*e.BatchIndexErrorMessage
			}
			want := map[bool]wire.ErrorCode{true: wire.ErrInvalidRecord}[c.refused != "[]"]
			if got.ErrorCode != want || fmt.Sprint(indexes) != c.refused || !strings.Contains(text, c.reason) {
				t.Errorf("%s %v, %s: %s for the records %v: %q; want %s for %s: %q", topic, c.settings, codec, got.ErrorCode, indexes, text, want, c.refused, c.reason)
			}
		}
	}
	metrics, _ := nodetest.GetAdmin(t, n, "/metrics")
	for _, want := range []string{`{outcome="refused",topic="t2"} 4`, `{outcome="counted",topic="t15"} 4`, `{outcome="unchecked",topic="t19"} 2`} {
		if !strings.Contains(metrics, "kraftgo_schema_invalid_records_total"+want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

// gzipped returns a compressed batch whose header has a count, and whose records have some offsets.
func gzipped(t *testing.T, count int32, offsets []int32, values ...[]byte) batch.Header {
	var records bytes.Buffer
	w := gzip.NewWriter(&records)
	for i, value := range values {
		r := kmsg.Record{OffsetDelta: offsets[i], Value: value}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		_, err := w.Write(r.AppendTo(nil))
		check(t, err)
	}
	check(t, w.Close())
	h := batch.Header((&kmsg.RecordBatch{
		Length: int32(batch.HeaderSize - batch.Overhead + records.Len()), Magic: 2, Attributes: int16(compress.Gzip), LastOffsetDelta: count - 1,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: count, Records: records.Bytes(),
	}).AppendTo(nil))
	h.SetCRC()
	return h
}

func TestNoRecordOfACompressedBatchIsPassedOver(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	id := register(t, clientOf(t, n), "t-value", record("A")).ID
	nodetest.CreateTopic(t, n, "t", 1, settings("schema.validation.value=id"))
	good, bad := framed(id, ""), []byte("bad")
	for _, c := range []struct {
		name  string
		batch batch.Header
	}{
		{"falling offsets", gzipped(t, 2, []int32{1, 0}, good, bad)},
		{"a negative offset", gzipped(t, 1, []int32{-1}, bad)},
		{"more records than the header counts", gzipped(t, 1, []int32{0, 1}, good, bad)},
		{"the same, and read in pieces", gzipped(t, 1, []int32{0, 1}, framed(id, strings.Repeat("x", 20<<20)), bad)},
	} {
		if got := produceBatch(t, n, "t", c.batch); got.ErrorCode != wire.ErrInvalidRecord {
			t.Errorf("%s: %s, want %s", c.name, got.ErrorCode, wire.ErrInvalidRecord)
		}
	}
	if got := produceBatch(t, n, "t", gzipped(t, 2, []int32{0, 1}, framed(id, strings.Repeat("x", 20<<20)), good)); got.ErrorCode != wire.ErrNone {
		t.Errorf("a valid batch: %s", got.ErrorCode)
	}
}

func TestValidationFollowsTheRegistry(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	c := clientOf(t, n)
	nodetest.CreateTopic(t, n, "t", 1, settings("schema.validation.value=id"))
	want := func(when string, code wire.ErrorCode) {
		t.Helper()
		if got := produce(t, n, "t", compress.None, values(framed(1, ""))); got.ErrorCode != code {
			t.Errorf("%s: %s, want %s", when, got.ErrorCode, code)
		}
	}
	want("without a schema", wire.ErrInvalidRecord)
	register(t, c, "t-value", record("A"))
	want("right after its registration", wire.ErrNone)
	_, err := c.DeleteSubject(t.Context(), "t-value", false)
	check(t, err)
	want("after its deletion", wire.ErrInvalidRecord)
}

func TestARecordNameIsThatOfTheRecordsOwnMessage(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	file := subjects.Schema{Type: "PROTOBUF", Text: `syntax = "proto3"; package p; message A {} message B { message C {} } message D {}`}
	paths := []string{"\x00", "\x02\x02", "\x04\x02\x00", "\x02\x04"} // A, B, B.C and D
	for kind, want := range map[string]string{"id": "B BC ABCD ", "full": "B BC ABCD ", "strict": "B BC ABC "} {
		nodetest.CreateTopic(t, n, kind, 1, settings("schema.validation.value="+kind, "confluent.value.subject.name.strategy=TopicRecordNameStrategy"))
		got := ""
		for _, name := range []string{"p.B", "p.B.C", "p.A"} {
			id := register(t, clientOf(t, n), kind+"-"+name, file).ID
			for i, path := range paths {
				if produce(t, n, kind, compress.None, values(framed(id, path))).ErrorCode == wire.ErrNone {
					got += "ABCD"[i : i+1]
				}
			}
			got += " "
		}
		if got != want {
			t.Errorf("%s: after each registration, the topic takes the messages %q; want %q", kind, got, want)
		}
	}
}

func TestValidationWithoutALeader(t *testing.T) {
	t.Parallel()
	nodes := nodetest.StartThree(t)
	c := clientOf(t, nodes[0])
	known, cold := register(t, c, "refuses-value", record("A", "a")), register(t, c, "refuses-value", record("A", "b"))
	nodes = leaderFirst(t, nodes)
	// The topics and the quorum stay when the replicas of the registry are gone.
	others := []*kraftgotest.Node{nodes[0].Join(nil), nodes[0].Join(nil)}
	client := nodetest.Client(t, nodes[0])
	move := func(topic string, to ...int32) {
		nodetest.AwaitNoProblem(t, "the replicas have moved", func() string {
			_, err := kadm.NewClient(client).AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: to}})
			if p := nodetest.Partitions(t, client, topic)[0]; !slices.Equal(p.Replicas, to) {
				return fmt.Sprint(p, err)
			}
			return ""
		})
	}
	nodetest.SetForAll(t, nodes[0], "cluster.balance.enable=false")
	move(control.SchemasTopic, others[0].Broker(), others[1].Broker())
	for topic, kind := range map[string]string{"refuses": "full", "counts": "count-id"} {
		nodetest.CreateTopic(t, nodes[0], topic, 1, settings("schema.validation.value="+kind))
		move(topic, nodes[0].Broker())
	}
	nodetest.CreateTopic(t, nodes[0], "both", 1, settings("schema.validation.key=count-id", "schema.validation.value=id",
		"confluent.key.subject.name.strategy=RecordNameStrategy", "confluent.value.subject.name.strategy=RecordNameStrategy"))
	move("both", nodes[0].Broker())
	want := func(topic string, value []byte, code wire.ErrorCode) {
		t.Helper()
		if got := produce(t, nodes[0], topic, compress.None, values(value)); got.ErrorCode != code {
			t.Errorf("%s, %q: %s, want %s", topic, value, got.ErrorCode, code)
		}
	}
	want("refuses", framed(known.ID, "\x02"), wire.ErrNone)
	others[0].Stop()
	others[1].Stop()
	want("refuses", framed(cold.ID, "\x02"), wire.ErrNotEnoughReplicas)
	want("refuses", framed(known.ID, "\x02"), wire.ErrNone)
	want("refuses", framed(known.ID, ""), wire.ErrInvalidRecord)
	// The key and the value ask the same question, and only the key may go without an answer.
	if got := produce(t, nodes[0], "both", compress.None, []testRecord{{key: framed(999, ""), value: framed(999, "")}}); got.ErrorCode != wire.ErrNotEnoughReplicas {
		t.Errorf("a value with the id of a key that is only counted: %s, want %s", got.ErrorCode, wire.ErrNotEnoughReplicas)
	}
	want("counts", framed(cold.ID, "\x02"), wire.ErrNone)
	if metrics, _ := nodetest.GetAdmin(t, nodes[0], "/metrics"); !strings.Contains(metrics, `{outcome="unchecked",topic="counts"} 1`) {
		t.Error("the record that could not be checked is not counted")
	}
}
