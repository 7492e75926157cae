// Package decode shows the records that brokers write for themselves as JSON. It builds on every system.
package decode

import (
	"encoding/json"
	"reflect"
	"strings"

	"github.com/kraftgo/kraftgo/wire"
	"github.com/kraftgo/kraftgo/wire/batch"
	"github.com/kraftgo/kraftgo/wire/record"
)

// Decoded is the content of a record that brokers write for themselves: one of __consumer_offsets
// or __transaction_state, or the marker that ends a transaction.
type Decoded struct {
	// Name is the name of the record's type in Kafka, such as OffsetCommit.
	Name string `json:"name"`
	// Key and Value are JSON objects with the names of Kafka's fields. Value is null if the record
	// deletes the key.
	Key     json.RawMessage `json:"key"`
	Version int16           `json:"version"` // of the value
	Value   json.RawMessage `json:"value"`
}

// decoders has, for each internal topic, the function that decodes the keys of its records. The
// function also returns an empty value of the matching type, for [record.Decode].
var decoders = map[string]func([]byte) (record.Key, record.Data, error){
	"__consumer_offsets":  record.DecodeGroupKey,
	"__transaction_state": record.DecodeTransactionKey,
}

// Record decodes a record of a topic. It returns nil if the topic is not in decoders, or if
// the record cannot be decoded, for example because its type is newer than this code.
func Record(topic string, key, value []byte) *Decoded {
	decodeKey := decoders[topic]
	if decodeKey == nil {
		return nil
	}
	k, v, err := decodeKey(key)
	if err != nil {
		return nil
	}
	d := &Decoded{Name: strings.TrimSuffix(reflect.TypeOf(k).Elem().Name(), "Key"), Key: toJSON(reflect.ValueOf(k)), Value: json.RawMessage("null")}
	if value == nil {
		return d
	}
	if d.Version, err = record.Decode(v, value); err != nil {
		return nil
	}
	d.Value = toJSON(reflect.ValueOf(v))
	return d
}

// Marker decodes the record that ends a transaction, and names the step of a schedule topic. It
// returns nil for other control records.
func Marker(key, value []byte) *Decoded {
	var k record.ControlRecordTypeSchema
	var v record.EndTxnMarker
	kind, err := batch.ParseControlKey(key)
	if err == nil && kind == batch.ControlScheduleStep {
		return &Decoded{Name: "ScheduleStep", Key: marshal(struct{ Type batch.ControlType }{kind}), Value: marshal(value)}
	}
	if err != nil || !kind.EndsTransaction() {
		return nil
	}
	_, keyErr := record.Decode(&k, key)
	version, err := record.Decode(&v, value)
	if keyErr != nil || err != nil {
		return nil
	}
	return &Decoded{Name: "EndTxnMarker", Key: toJSON(reflect.ValueOf(k)), Version: version, Value: toJSON(reflect.ValueOf(v))}
}

// embedded has a function for each field whose bytes are data of the consumer protocol. The
// function decodes these bytes.
var embedded = map[string]func([]byte) (any, error){
	"Subscription": func(b []byte) (any, error) { s, _, err := record.DecodeSubscription(b); return s, err },
	"Assignment":   func(b []byte) (any, error) { a, _, err := record.DecodeAssignment(b); return a, err },
}

// toJSON encodes a struct of package record, with the names of Kafka's fields. Ids are in their
// text form, and other bytes in base64. An array that is null is written as an empty one.
func toJSON(v reflect.Value) []byte {
	if id, ok := v.Interface().(wire.UUID); ok {
		return marshal(id.String())
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return []byte("null")
		}
		return toJSON(v.Elem())
	case reflect.Struct:
		b := []byte{'{'}
		for i := range v.NumField() {
			if i > 0 {
				b = append(b, ',')
			}
			name := v.Type().Field(i).Name
			b = append(append(b, marshal(nameInKafka(name))...), ':')
			b = append(b, fieldToJSON(name, v.Field(i))...)
		}
		return append(b, '}')
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return marshal(v.Interface())
		}
		b := []byte{'['}
		for i := range v.Len() {
			if i > 0 {
				b = append(b, ',')
			}
			b = append(b, toJSON(v.Index(i))...)
		}
		return append(b, ']')
	}
	return marshal(v.Interface())
}

func fieldToJSON(name string, v reflect.Value) []byte {
	if decode := embedded[name]; decode != nil && v.Len() > 0 {
		if data, err := decode(v.Bytes()); err == nil {
			return toJSON(reflect.ValueOf(data))
		}
	}
	return toJSON(v)
}

// nameInKafka returns the name of a field in Kafka's schemas, as its JSON has it: GroupID is
// groupId.
func nameInKafka(name string) string {
	name = strings.ReplaceAll(name, "ID", "Id")
	return strings.ToLower(name[:1]) + name[1:]
}

func marshal(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // numbers, strings and bytes have an encoding
	}
	return b
}
