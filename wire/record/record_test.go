package record

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// allData returns an empty value of every type, by name.
func allData() map[string]Data {
	all := map[string]Data{}
	add := func(d Data) { all[reflect.TypeOf(d).Elem().Name()] = d }
	for recordType := range int16(10_100) { // all record types have lower numbers
		for _, records := range []func(int16) (Key, Data){NewGroupRecord, NewTransactionRecord} {
			if key, value := records(recordType); key != nil {
				add(key)
				add(value)
			}
		}
	}
	for _, d := range []Data{new(ConsumerProtocolSubscription), new(ConsumerProtocolAssignment), new(EndTxnMarker),
		new(LeaderChangeMessage), new(AbortedTxn), new(ControlRecordTypeSchema)} {
		add(d)
	}
	return all
}

// fill sets every field of v to a random value.
func fill(rng *rand.Rand, v reflect.Value) {
	switch v.Kind() {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(rng.Uint64()))
	case reflect.Uint8, reflect.Uint16:
		v.SetUint(rng.Uint64())
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.String:
		v.SetString(strings.Repeat("x", rng.IntN(130)))
	case reflect.Array:
		for i := range v.Len() {
			fill(rng, v.Index(i))
		}
	case reflect.Pointer:
		if v.SetZero(); rng.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(rng, v.Elem())
		}
	case reflect.Slice:
		if v.SetZero(); rng.IntN(5) > 0 {
			n := rng.IntN(4)
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				fill(rng, v.Index(i))
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			fill(rng, v.Field(i))
		}
	default:
		panic(fmt.Sprintf("field of kind %s", v.Kind()))
	}
}

// Encoded data has the length that Size returns, and is decoded to the same data. Data that is cut
// short or has an additional byte is malformed.
func TestRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, d := range allData() {
		low, high := d.Versions()
		for version := low; version <= high; version++ {
			for range 30 {
				fill(rng, reflect.ValueOf(d).Elem())
				b := Append(nil, d, version)
				if len(b) != Size(d, version) {
					t.Fatalf("%s version %d: Size returned %d, but Append wrote %d bytes", name, version, Size(d, version), len(b))
				}
				decoded := reflect.New(reflect.TypeOf(d).Elem()).Interface().(Data)
				if v, err := Decode(decoded, b); err != nil || v != version || !bytes.Equal(Append(nil, decoded, v), b) {
					t.Fatalf("%s version %d: %x was decoded to %+v of version %d, %v; want data with the same encoding", name, version, b, decoded, v, err)
				}
				for n := range b {
					if _, err := Decode(decoded, b[:n:n]); !errors.Is(err, wire.ErrMalformed) {
						t.Fatalf("%s version %d: Decode of the first %d of %d bytes returned %v, want ErrMalformed", name, version, n, len(b), err)
					}
				}
				if _, err := Decode(decoded, append(b, 0)); !errors.Is(err, wire.ErrMalformed) {
					t.Fatalf("%s version %d: Decode of the data and one more byte returned %v, want ErrMalformed", name, version, err)
				}
			}
		}
		if _, err := Decode(d, wire.AppendInt16(nil, high+1)); !errors.Is(err, wire.ErrVersion) {
			t.Errorf("%s version %d: %v, want ErrVersion", name, high+1, err)
		}
	}
}

// Data that the classes of Kafka 4.4 have encoded is decoded, and then encoded to the same bytes.
// Each line of the file has the type, the version, and the encoded data without the int16 in front.
func TestKafkaVectors(t *testing.T) {
	file, err := os.Open("testdata/kafka-4.4-vectors.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	all, seen := allData(), map[string]bool{}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var name, text string
		var version int16
		if _, err := fmt.Sscan(lines.Text(), &name, &version, &text); err != nil {
			t.Fatalf("%q: %v", lines.Text(), err)
		}
		want, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		d := all[name]
		seen[fmt.Sprint(name, " ", version)] = true
		if err := d.Decode(want, version); err != nil {
			t.Errorf("%s version %d: %v", name, version, err)
		} else if have := d.AppendTo(nil, version); !bytes.Equal(have, want) {
			t.Errorf("%s version %d was encoded as %x, want %x", name, version, have, want)
		}
	}
	for name, d := range all {
		low, high := d.Versions()
		for version := low; version <= high; version++ {
			if !seen[fmt.Sprint(name, " ", version)] && !strings.HasPrefix(name, "Share") { // these are kraftgo's own
				t.Errorf("the file has no line for %s version %d", name, version)
			}
		}
	}
}

// A committed offset that the package kmsg has encoded is decoded to the same fields, and the key
// is encoded to the same bytes again.
func TestOffsetCommitOfKmsg(t *testing.T) {
	key := kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t", Partition: 7}
	value := kmsg.OffsetCommitValue{Version: 3, Offset: 1 << 40, LeaderEpoch: 5, Metadata: "m", CommitTimestamp: 9}
	k, v, err := DecodeGroupKey(key.AppendTo(nil))
	if err != nil || *k.(*OffsetCommitKey) != (OffsetCommitKey{Group: "g", Topic: "t", Partition: 7}) {
		t.Fatalf("key was decoded to %+v, %v; want group g, topic t, partition 7", k, err)
	}
	if b := AppendKey(nil, k); !bytes.Equal(b, key.AppendTo(nil)) || KeySize(k) != len(b) {
		t.Errorf("key was encoded as %x with KeySize %d, want %x", b, KeySize(k), key.AppendTo(nil))
	}
	version, err := Decode(v, value.AppendTo(nil))
	want := OffsetCommitValue{Offset: 1 << 40, LeaderEpoch: 5, Metadata: "m", CommitTimestamp: 9, ExpireTimestamp: -1}
	if err != nil || version != 3 || *v.(*OffsetCommitValue) != want {
		t.Errorf("value was decoded to %+v of version %d, %v; want %+v of version 3", v, version, err, want)
	}
}

func TestKeyRefusals(t *testing.T) {
	for key, want := range map[string]error{
		"":             wire.ErrMalformed, // no record type
		"\x00":         wire.ErrMalformed, // half a record type
		"\x00\x63":     wire.ErrVersion,   // type 99, which does not exist
		"\xff\xff":     wire.ErrVersion,   // type -1
		"\x00\x01\x00": wire.ErrMalformed, // type 1, and a key that is cut short
	} {
		if _, _, err := DecodeGroupKey([]byte(key)); !errors.Is(err, want) {
			t.Errorf("DecodeGroupKey of %x returned the error %v, want %v", key, err, want)
		}
	}
	if _, _, err := DecodeTransactionKey([]byte{0, 1, 0, 0}); !errors.Is(err, wire.ErrVersion) {
		t.Errorf("DecodeTransactionKey of record type 1 returned %v, want ErrVersion", err)
	}
	key, value, err := DecodeTransactionKey([]byte{0, 0, 0, 1, 'x'})
	if err != nil || key.(*TransactionLogKey).TransactionalID != "x" || value.(*TransactionLogValue) == nil {
		t.Errorf("DecodeTransactionKey returned %+v, %v; want the transactional id x", key, err)
	}
}

// From a subscription of a newer version, the fields that this package knows are read.
func TestEmbeddedProtocol(t *testing.T) {
	rack := "r"
	s := ConsumerProtocolSubscription{Topics: []string{"t"}, GenerationID: 4, RackID: &rack}
	b := append(s.AppendTo([]byte{0, 9}, 3), "what version 9 appends"...)
	have, version, err := DecodeSubscription(b)
	if err != nil || version != 9 || have.GenerationID != 4 || *have.RackID != "r" || have.Topics[0] != "t" {
		t.Errorf("DecodeSubscription returned %+v of version %d, %v; want the known fields of version 9", have, version, err)
	}
	a := ConsumerProtocolAssignment{AssignedPartitions: []ConsumerProtocolAssignmentAssignedPartition{{"t", []wire.Partition{1}}}}
	assignment, version, err := DecodeAssignment(Append(nil, &a, 0))
	if err != nil || version != 0 || assignment.AssignedPartitions[0].Partitions[0] != 1 {
		t.Errorf("DecodeAssignment returned %+v of version %d, %v; want partition 1 of t", assignment, version, err)
	}
	for _, bad := range []string{
		"", "\x00", // the version is missing or cut short
		"\xff\xff",                 // version -1
		"\x00\x00\x7f\xff\xff\xff", // version 0, with 2,147,483,647 topics in 0 bytes
	} {
		if _, _, err := DecodeSubscription([]byte(bad)); err == nil {
			t.Errorf("DecodeSubscription accepted %x, want an error", bad)
		}
	}
}

// A key that is accepted is encoded to the same bytes again. For an accepted value, Size returns
// the length that Append writes.
func FuzzDecodeKeyAndValue(f *testing.F) {
	f.Add([]byte{0, 1, 0, 1, 'g', 0, 1, 't', 0, 0, 0, 0}, []byte{0, 3}, true)
	f.Add([]byte{0, 0, 0, 1, 'x'}, []byte{0, 1}, false)
	f.Fuzz(func(t *testing.T, k, v []byte, group bool) {
		decode := DecodeTransactionKey
		if group {
			decode = DecodeGroupKey
		}
		key, value, err := decode(k)
		if err != nil {
			return
		}
		if b := AppendKey(nil, key); !bytes.Equal(b, k) {
			t.Fatalf("key %x was decoded, and encoded again as %x; want the same bytes", k, b)
		}
		version, err := Decode(value, v)
		if err == nil && len(Append(nil, value, version)) != Size(value, version) {
			t.Fatalf("value %x was decoded, and Size returned %d; want %d, the length of what Append writes",
				v, Size(value, version), len(Append(nil, value, version)))
		}
	})
}

// SubscribedTopics does not need the fields after the topics: some clients leave out the fields
// that were added in the version that they write.
func TestSubscribedTopicsReadsOnlyTheTopics(t *testing.T) {
	topics := "\x00\x00\x00\x02\x00\x01t\x00\x01u"
	for _, s := range []string{"\x00\x00" + topics + "\xff\xff\xff\xff", "\x00\x01" + topics + "\x00\x00\x00\x00", "\x00\x03" + topics, "\x00\x09" + topics + "more"} {
		if got, err := SubscribedTopics([]byte(s)); err != nil || !slices.Equal(got, []string{"t", "u"}) {
			t.Errorf("%q: topics %q, %v; want t and u", s, got, err)
		}
	}
	for _, s := range []string{
		"", "\x00", // the version is missing or cut short
		"\x00\x01",                 // a version without topics
		"\x00\x00\x7f\xff\xff\xff", // 2,147,483,647 topics in 0 bytes
		"m1",                       // text, and not a subscription
	} {
		if got, err := SubscribedTopics([]byte(s)); err == nil {
			t.Errorf("%q: topics %q; want an error", s, got)
		}
	}
}
