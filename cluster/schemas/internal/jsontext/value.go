package jsontext

import (
	"bytes"
	"fmt"
	"iter"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Value is a value or a key in a [Document]. The zero Value is one that is missing.
type Value struct {
	document *Document
	index    uint32
}

// Kind is the type of a value.
type Kind uint8

// The kinds.
const (
	Missing Kind = iota
	Null
	Boolean
	Number
	String
	Array
	Object
)

// String returns the kind with its article.
func (k Kind) String() string {
	return [...]string{"nothing", "null", "a boolean", "a number", "a string", "an array", "an object"}[k]
}

var kindByFirstByte = [256]Kind{
	'n': Null, 't': Boolean, 'f': Boolean, '"': String, '[': Array, '{': Object, '-': Number,
	'0': Number, '1': Number, '2': Number, '3': Number, '4': Number, '5': Number, '6': Number, '7': Number, '8': Number, '9': Number,
}

// Kind returns the type of v.
func (v Value) Kind() Kind {
	if v.document == nil {
		return Missing
	}
	return kindByFirstByte[v.document.text[v.document.tokens[v.index].start]]
}

// Exists reports whether v is not missing.
func (v Value) Exists() bool { return v.document != nil }

// IsTrue reports whether v is the value true.
func (v Value) IsTrue() bool { return v.Kind() == Boolean && v.Raw()[0] == 't' }

// Document returns the document that v is a part of.
func (v Value) Document() *Document { return v.document }

// Raw returns v as it is written.
func (v Value) Raw() []byte {
	t := v.document.tokens[v.index]
	return v.document.text[t.start:t.end]
}

// Errorf returns an error that begins with the line and column of v.
func (v Value) Errorf(format string, args ...any) error {
	return v.document.errorAt(int(v.document.tokens[v.index].start), fmt.Errorf(format, args...))
}

// Brief describes v for a message: a short value by its text, others by their kind.
func (v Value) Brief() string {
	if kind := v.Kind(); kind == Missing || kind >= Array {
		return kind.String()
	}
	raw := v.Raw()
	return Shorten(string(raw[:min(len(raw), maxQuotedBytes+1)]))
}

const maxQuotedBytes = 100

// Shorten cuts off a text that is too long for a message.
func Shorten(s string) string {
	if len(s) <= maxQuotedBytes {
		return s
	}
	return strings.ToValidUTF8(s[:maxQuotedBytes], "") + "..."
}

// Text returns the characters of a string, or "" for any other value.
func (v Value) Text() string {
	if v.Kind() != String {
		return ""
	}
	var buffer []byte
	return string(v.Bytes(&buffer))
}

// HasEscapes reports whether a string is written with a backslash.
func (v Value) HasEscapes() bool { return v.document.tokens[v.index].after != 0 }

// Bytes returns the characters of a string. If it has escapes, the result is in buffer, which grows
// as needed. Half of a surrogate pair becomes U+FFFD.
func (v Value) Bytes(buffer *[]byte) []byte {
	t := v.document.tokens[v.index]
	raw := v.document.text[t.start+1 : t.end-1]
	if t.after == 0 {
		return raw
	}
	if cap(*buffer) < len(raw) {
		*buffer = make([]byte, max(len(raw), 2*cap(*buffer)))
	}
	out := (*buffer)[:0]
	for {
		n := bytes.IndexByte(raw, '\\')
		if n < 0 {
			return append(out, raw...)
		}
		out, raw = append(out, raw[:n]...), raw[n:]
		code, isCode := escapedCode(raw)
		if !isCode {
			out, raw = append(out, unescaped[raw[1]]), raw[2:]
			continue
		}
		raw = raw[6:]
		if low, ok := escapedCode(raw); ok && utf16.DecodeRune(code, low) != utf8.RuneError {
			code, raw = utf16.DecodeRune(code, low), raw[6:]
		}
		out = utf8.AppendRune(out, code)
	}
}

// after returns the index of the first token behind a token and its contents.
func (d *Document) after(index uint32) uint32 { return max(d.tokens[index].after, index+1) }

// Tokens returns the number of values and keys in v, with v itself.
func (v Value) Tokens() int { return int(v.document.after(v.index) - v.index) }

// end returns the index behind the contents of v if it has a kind, and otherwise 0.
func (v Value) end(kind Kind) uint32 {
	if v.Kind() != kind {
		return 0
	}
	return v.document.tokens[v.index].after
}

// Items returns the items of an array with their indexes. Other values have none.
func (v Value) Items() iter.Seq2[int, Value] {
	return func(yield func(int, Value) bool) {
		for n, i, end := 0, v.index+1, v.end(Array); i < end && yield(n, Value{v.document, i}); n++ {
			i = v.document.after(i)
		}
	}
}

// Pairs returns the keys and values of an object as they are written. Other values have none.
func (v Value) Pairs() iter.Seq2[Value, Value] {
	return func(yield func(Value, Value) bool) {
		for i, end := v.index+1, v.end(Object); i < end && yield(Value{v.document, i}, Value{v.document, i + 1}); {
			i = v.document.after(i + 1)
		}
	}
}

// Len counts the items of an array or the pairs of an object.
func (v Value) Len() (n int) {
	for range v.Items() {
		n++
	}
	for range v.Pairs() {
		n++
	}
	return n
}

// Get returns the last value that an object has for a key. It reads all keys.
func (v Value) Get(name string) (found Value) {
	var buffer []byte
	for key, value := range v.Pairs() {
		if string(key.Bytes(&buffer)) == name {
			found = value
		}
	}
	return found
}

// Member is a key of an object with its value.
type Member struct {
	Name  string
	Value Value
}

// Members returns the members of an object. A key that is repeated has its first place and its last
// value, as in the parsers of Java, JavaScript and Python.
func (v Value) Members() []Member {
	members := make([]Member, 0, v.Len())
	places := map[string]int{}
	for key, value := range v.Pairs() {
		name := key.Text()
		if i, isRepeated := places[name]; isRepeated {
			members[i].Value = value
			continue
		}
		places[name] = len(members)
		members = append(members, Member{name, value})
	}
	return members
}
