// Package admincall defines kraftgo's own admin calls. They travel in tagged fields of Kafka's
// requests and responses, so they need no listener, login or relay of their own. Apache Kafka
// ignores these fields, and so does a kraftgo that is older than a call.
//
// The table in table.go has the tag, the message and the Go type of each field. A client uses Set
// and Get on the unknown tags of a message of franz-go. A broker finds the field by name in
// wire/message, and converts its text with Decode and Encode.
package admincall

import (
	"encoding/json"
	"errors"

	"github.com/kraftgo/kraftgo/wire"
)

// Tags are the unknown tagged fields of a message, or of a part of it. *kmsg.Tags implements it.
type Tags interface {
	Set(tag uint32, value []byte)
	Each(func(tag uint32, value []byte))
}

// Field says where a value travels.
type Field struct {
	Tag  uint32
	Name string   // of the field in wire/message
	In   []string // the structs of wire/message that have the field
}

// fields has all fields of the table, for the tests of their tags.
var fields []Field

func field(tag uint32, name string, in ...string) Field {
	f := Field{tag, name, in}
	fields = append(fields, f)
	return f
}

func (f Field) find(tags Tags) (value []byte, isFound bool) {
	tags.Each(func(tag uint32, v []byte) {
		if tag == f.Tag {
			value, isFound = v, true
		}
	})
	return value, isFound
}

// Flag is a field of a request that is true or absent.
type Flag struct{ Field }

// Set adds the field to a request.
func (f Flag) Set(tags Tags) { tags.Set(f.Tag, []byte{1}) }

// Number is a field with an int64.
type Number struct{ Field }

// Get returns the value of the field, and whether the message has one.
func (f Number) Get(tags Tags) (int64, bool) {
	value, _ := f.find(tags)
	r := wire.NewReader(value)
	n := r.Int64()
	return n, r.Err() == nil
}

// Text is a field with a string that stands for a T.
type Text[T any] struct {
	Field
	Encode func(T) string
	Decode func(string) (T, error)
}

// ErrAbsent says that a message lacks a field, as when the broker does not know the call.
var ErrAbsent = errors.New("the response lacks the tagged field")

// Set adds the field to a message.
func (f Text[T]) Set(tags Tags, value T) {
	tags.Set(f.Tag, wire.AppendString(nil, f.Encode(value), true))
}

// Get returns the value of the field. The error is [ErrAbsent] if the message has none.
func (f Text[T]) Get(tags Tags) (none T, _ error) {
	value, isFound := f.find(tags)
	if !isFound {
		return none, ErrAbsent
	}
	r := wire.NewReader(value)
	text := r.String(true)
	if err := r.Err(); err != nil {
		return none, err
	}
	return f.Decode(text)
}

func asString(f Field) Text[string] {
	return Text[string]{f, func(s string) string { return s }, func(s string) (string, error) { return s, nil }}
}

func asJSON[T any](f Field) Text[T] {
	encode := func(value T) string {
		text, _ := json.Marshal(value) // the types of the table have only texts, times and finite numbers
		return string(text)
	}
	decode := func(text string) (value T, err error) {
		err = json.Unmarshal([]byte(text), &value)
		return value, err
	}
	return Text[T]{f, encode, decode}
}

// Call is a call with a request of the type Q, and a response of the type A.
type Call[Q, A any] struct {
	Request  Text[Q]
	Response Text[A]
}

// Query is a call that only asks for an addition of the type A to Kafka's response.
type Query[A any] struct {
	Request  Flag
	Response Text[A]
}

func call[Q, A any](request, response Field) Call[Q, A] {
	return Call[Q, A]{asJSON[Q](request), asJSON[A](response)}
}

func query[A any](request, response Field) Query[A] {
	return Query[A]{Flag{request}, asJSON[A](response)}
}
