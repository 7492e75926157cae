package message

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// oracleLacks has the versions that kmsg v1.15.3 cannot read or write as Kafka does, with the
// reason. kmsg is the oracle of these tests: an independent implementation of the protocol. For the
// versions that it lacks, kafka_test.go compares this package with bytes from Kafka itself.
var oracleLacks = map[string]string{
	"InitProducerId/request/6":  "kmsg ends at version 5",
	"InitProducerId/response/6": "kmsg ends at version 5",
}

// oracleWritesMore has the versions in which kmsg writes something that Kafka does not write in
// that version: either tagged fields of later versions, or null in place of records. This package
// skips these tagged fields, and refuses null in place of these records. So it does not encode
// these messages to the same bytes.
var oracleWritesMore = map[string]string{
	"Produce/response/9":    "tagged fields of version 10",
	"Fetch/request/12":      "tagged fields of versions 15 to 18",
	"Fetch/request/13":      "tagged fields of versions 15 to 18",
	"Fetch/request/14":      "tagged fields of versions 15 to 18",
	"Fetch/request/15":      "tagged fields of versions 17 and 18",
	"Fetch/request/16":      "tagged fields of versions 17 and 18",
	"Fetch/request/17":      "a tagged field of version 18",
	"Fetch/response/12":     "tagged fields of version 16",
	"Fetch/response/13":     "tagged fields of version 16",
	"Fetch/response/14":     "tagged fields of version 16",
	"Fetch/response/15":     "tagged fields of version 16",
	"ShareFetch/response/1": "null records, which only version 0 had",
	"ShareFetch/response/2": "null records, which only version 0 had",
}

// randomFill sets every field of v to a random value. A slice gets at most three elements, and
// fewer the deeper it is.
func randomFill(rng *rand.Rand, v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(rng.Uint64()))
	case reflect.Uint8, reflect.Uint16, reflect.Uint32:
		v.SetUint(rng.Uint64())
	case reflect.Float64:
		v.SetFloat(rng.NormFloat64())
	case reflect.String:
		v.SetString(randomString(rng))
	case reflect.Array:
		for i := range v.Len() {
			randomFill(rng, v.Index(i), depth)
		}
	case reflect.Pointer:
		if rng.IntN(3) == 0 {
			v.SetZero()
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		randomFill(rng, v.Elem(), depth)
	case reflect.Slice:
		n := rng.IntN(max(4-depth/2, 2))
		if rng.IntN(5) == 0 {
			v.SetZero()
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			randomFill(rng, v.Index(i), depth+1)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() && v.Type().Field(i).Name != "UnknownTags" && v.Type().Field(i).Name != "Version" {
				randomFill(rng, v.Field(i), depth)
			}
		}
	default:
		panic(fmt.Sprintf("field of kind %s", v.Kind()))
	}
}

func randomString(rng *rand.Rand) string {
	n := rng.IntN(12)
	if rng.IntN(20) == 0 {
		n = 120 + rng.IntN(20) // from 127 bytes on, a string's compact length takes two bytes
	}
	b := make([]byte, n)
	for i := range b {
		b[i] = 'a' + byte(rng.IntN(26))
	}
	return string(b)
}

// oracleMessage has the methods that requests and responses of kmsg have in common.
type oracleMessage interface {
	SetVersion(int16)
	AppendTo([]byte) []byte
	ReadFrom([]byte) error
}

// oracleFor returns an empty message of kmsg.
func oracleFor(key wire.APIKey, response bool) oracleMessage {
	if response {
		return kmsg.ResponseForKey(int16(key))
	}
	return kmsg.RequestForKey(int16(key))
}

// newMessage returns an empty message of this package.
func newMessage(key wire.APIKey, response bool) Message {
	m := NewRequest(key)
	if response {
		return m.NewResponse()
	}
	return m
}

// eachMessage calls test for every key and version, for the request and for the response.
func eachMessage(t *testing.T, test func(t *testing.T, name string, key wire.APIKey, version int16, response bool)) {
	for _, info := range All() {
		for version := info.MinVersion; version <= info.MaxVersion; version++ {
			for _, response := range []bool{false, true} {
				name := fmt.Sprintf("%s/request/%d", info.Name, version)
				if response {
					name = fmt.Sprintf("%s/response/%d", info.Name, version)
				}
				t.Run(name, func(t *testing.T) { test(t, name, info.Key, version, response) })
			}
		}
	}
}

// kmsg decodes the messages that this package encodes, and encodes them to the same bytes again.
// This package does the same.
func TestOracleReadsOurs(t *testing.T) {
	eachMessage(t, func(t *testing.T, name string, key wire.APIKey, version int16, response bool) {
		rng := rand.New(rand.NewPCG(uint64(key), uint64(version)))
		for range 60 {
			m := newMessage(key, response)
			randomFill(rng, reflect.ValueOf(m).Elem(), 0)
			encoded := m.AppendTo(nil, version)
			if n := m.Size(version); n != len(encoded) {
				t.Fatalf("Size returned %d, but %d bytes were appended: %+v", n, len(encoded), m)
			}
			decoded := newMessage(key, response)
			if err := decoded.Decode(encoded, version); err != nil {
				t.Fatalf("Decode of the message that this package has encoded: %v", err)
			}
			if reencoded := decoded.AppendTo(nil, version); !bytes.Equal(reencoded, encoded) {
				t.Fatalf("decoded and encoded again:\n%x, want\n%x", reencoded, encoded)
			}
			second := newMessage(key, response)
			if err := second.Decode(encoded, version); err != nil || !reflect.DeepEqual(second, decoded) {
				t.Fatalf("two calls of Decode returned %+v and %+v, %v; want equal messages", decoded, second, err)
			}
			if oracleLacks[name] != "" {
				continue
			}
			oracle := oracleFor(key, response)
			oracle.SetVersion(version)
			if err := oracle.ReadFrom(encoded); err != nil {
				t.Fatalf("kmsg: %v", err)
			}
			if reencoded := oracle.AppendTo(nil); !bytes.Equal(reencoded, encoded) {
				t.Fatalf("decoded and encoded again by kmsg:\n%x, want\n%x\n%+v\n%+v", reencoded, encoded, m, oracle)
			}
		}
	})
}

// This package decodes the messages that kmsg encodes, and encodes them to the same bytes again.
func TestOursReadsOracle(t *testing.T) {
	eachMessage(t, func(t *testing.T, name string, key wire.APIKey, version int16, response bool) {
		if oracleLacks[name] != "" {
			return
		}
		rng := rand.New(rand.NewPCG(uint64(version), uint64(key)))
		same := 0
		for range 60 {
			oracle := oracleFor(key, response)
			randomFill(rng, reflect.ValueOf(oracle).Elem(), 0)
			oracle.SetVersion(version)
			encoded := oracle.AppendTo(nil)
			m := newMessage(key, response)
			err := m.Decode(encoded, version)
			if err == nil && bytes.Equal(m.AppendTo(nil, version), encoded) {
				same++
				continue
			}
			// Decode refuses ShareFetch responses with null records (see oracleWritesMore).
			if err != nil && key != KeyShareFetch {
				t.Fatalf("Decode of the message that kmsg has encoded: %v\n%+v", err, oracle)
			}
			if oracleWritesMore[name] == "" {
				t.Fatalf("decoded and encoded again:\n%x, want\n%x\n%+v\n%+v", m.AppendTo(nil, version), encoded, m, oracle)
			}
		}
		if more := oracleWritesMore[name] != ""; more == (same == 60) {
			t.Fatalf("%d of 60 messages were encoded to the same bytes again, and oracleWritesMore has this version: %v; want all 60, but fewer if it has the version", same, more)
		}
	})
}
