package avro

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The encoder tries the branches of unions in turn, and fills in defaults that have defaults in
// them. Both can take exponential time. A step is about one byte that is read or written.
const (
	maxDefaultSteps    = 32 << 20
	encodeStepsPerByte = 256
	valueSteps         = 32
)

// Encode implements [schema.Schema].
func (s *parsed) Encode(_ string, text []byte) ([]int, []byte, error) {
	v, err := jsontext.Parse(text)
	if err != nil {
		return nil, nil, err
	}
	if s.root.kind == kindBytes && s.root.logical == nil && v.Kind() == jsontext.String {
		return nil, printedBytes(v.Text()), nil
	}
	if b, ok := markedBytes(v); ok && s.root.kind == kindBytes && s.root.logical == nil {
		return nil, b, nil
	}
	steps := maxDefaultSteps + encodeStepsPerByte*int64(len(text))
	e := encoder{budget: judge.NewBudget(context.Background(), "encoding the value", steps, schema.MaxDepth), out: []byte{}}
	fault := e.value(s.root, v)
	if err := e.budget.Err(); err != nil {
		return nil, nil, err
	}
	if fault != nil {
		return nil, nil, fault.In(s.root.label())
	}
	if err := s.Validate(nil, e.out); err != nil {
		return nil, nil, err // too many values without bytes
	}
	return nil, e.out, nil
}

type encoder struct {
	budget judge.Budget
	out    []byte
	// isDefault is set inside a default. There bytes are the characters U+0000 to U+00FF, logical
	// types have their plain values, and a union has no tag.
	isDefault bool
}

// mismatch is the fault of a value of another type.
func mismatch(n *node, v jsontext.Value) *judge.Fault {
	return judge.Faultf("%s is not a value of %s", v.Brief(), n)
}

// gaveUp is the fault when the budget is used up. Callers return the error of the budget instead.
func gaveUp() *judge.Fault { return judge.Faultf("not checked") }

func (e *encoder) long(n int64) { e.out = binary.AppendVarint(e.out, n) }

func (e *encoder) bytes(b []byte) {
	e.long(int64(len(b)))
	e.out = append(e.out, b...)
}

func (e *encoder) value(n *node, v jsontext.Value) *judge.Fault {
	steps := valueSteps
	if v.Kind() < jsontext.Array {
		steps += len(v.Raw())
	}
	if !e.budget.Spend(steps) {
		return gaveUp()
	}
	if n.logical != nil && !e.isDefault {
		if isDone, fault := e.logicalValue(n, v); isDone {
			return fault
		}
	}
	switch k := v.Kind(); {
	case n.kind == kindUnion:
		return e.union(n, v)
	case n.kind == kindNull && k == jsontext.Null:
	case n.kind == kindBoolean && v.IsTrue():
		e.out = append(e.out, 1)
	case n.kind == kindBoolean && k == jsontext.Boolean:
		e.out = append(e.out, 0)
	case (n.kind == kindInt || n.kind == kindLong) && k == jsontext.Number:
		i, err := strconv.ParseInt(string(v.Raw()), 10, 64)
		if err != nil || n.kind == kindInt && i != int64(int32(i)) {
			return mismatch(n, v)
		}
		e.long(i)
	case n.kind == kindFloat || n.kind == kindDouble:
		return e.float(n, v)
	case k == jsontext.String:
		return e.text(n, v)
	case e.takesMarkedBytes(n, v):
		e.budget.Spend(len(v.Raw()))
		b, ok := markedBytes(v)
		if !ok {
			return judge.Faultf(`bytes are a string, {"@text": "..."}, or {"@base64": "..."} with valid base64`)
		}
		if !e.bytesOrFixed(n, b) {
			return judge.Faultf("%s has %d bytes, and these are %d", n, n.size, len(b))
		}
	case n.kind == kindArray && k == jsontext.Array, (n.kind == kindMap || n.kind == kindRecord) && k == jsontext.Object:
		if !e.budget.Enter(v.Len()) {
			return gaveUp()
		}
		defer e.budget.Leave()
		if n.kind == kindRecord {
			return e.record(n, v)
		}
		return e.collection(n, v)
	default:
		return mismatch(n, v)
	}
	return nil
}

func floatBits(k kind) int {
	if k == kindFloat {
		return 32
	}
	return 64
}

func (e *encoder) float(n *node, v jsontext.Value) *judge.Fault {
	f, ok := quotedFloat(v, &e.budget)
	ok = ok && (e.isDefault || math.IsNaN(f) || math.IsInf(f, 0))
	if v.Kind() == jsontext.Number {
		var err error
		f, err = parseFloat(string(v.Raw()), floatBits(n.kind), &e.budget)
		ok = err == nil || e.isDefault
	}
	switch {
	case !ok:
		return mismatch(n, v)
	case n.kind == kindFloat:
		e.out = binary.LittleEndian.AppendUint32(e.out, math.Float32bits(float32(f)))
	case math.IsNaN(f):
		e.out = binary.LittleEndian.AppendUint64(e.out, 0x7ff8<<48) // Java's NaN, which is not Go's
	default:
		e.out = binary.LittleEndian.AppendUint64(e.out, math.Float64bits(f))
	}
	return nil
}

// text encodes a string of JSON.
func (e *encoder) text(n *node, v jsontext.Value) *judge.Fault {
	text := v.Text()
	switch n.kind {
	case kindString:
		e.bytes([]byte(text))
		return nil
	case kindEnum:
		if i, ok := n.indexes[text]; ok {
			e.long(int64(i))
			return nil
		}
	case kindBytes, kindFixed:
		b, ok := []byte(text), true
		if e.isDefault {
			b, ok = defaultBytes(text)
		} else if n.kind == kindBytes || len(text) != n.size {
			b = printedBytes(text)
		}
		if ok && e.bytesOrFixed(n, b) {
			return nil
		}
	}
	return mismatch(n, v)
}

// bytesOrFixed encodes b, and returns false if it has the wrong size.
func (e *encoder) bytesOrFixed(n *node, b []byte) bool {
	switch {
	case n.kind == kindBytes:
		e.bytes(b)
	case len(b) == n.size:
		e.out = append(e.out, b...)
	default:
		return false
	}
	return true
}

// takesMarkedBytes reports whether v can be a value of n only by [markedBytes].
func (e *encoder) takesMarkedBytes(n *node, v jsontext.Value) bool {
	return (n.kind == kindBytes || n.kind == kindFixed) && v.Kind() == jsontext.Object && !e.isDefault
}

// markedBytes reads bytes from an object that says how they are written.
func markedBytes(v jsontext.Value) (_ []byte, ok bool) {
	if v.Tokens() != 3 { // the object, one key and its value
		return nil, false
	}
	if text := v.Get("@text"); text.Kind() == jsontext.String {
		return []byte(text.Text()), true
	}
	encoded := v.Get("@base64")
	b, err := base64.StdEncoding.DecodeString(encoded.Text())
	return b, err == nil && encoded.Kind() == jsontext.String
}

func defaultBytes(text string) (b []byte, ok bool) {
	for _, r := range text {
		if r > math.MaxUint8 {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, true
}

// printedBytes returns the bytes that package schemas prints as text.
func printedBytes(text string) []byte {
	isControl := func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0x7f }
	b, err := base64.StdEncoding.Strict().DecodeString(text)
	if err != nil || strings.ContainsAny(text, "\r\n") || utf8.Valid(b) && !bytes.ContainsFunc(b, isControl) {
		return []byte(text)
	}
	return b
}

func (e *encoder) collection(n *node, v jsontext.Value) *judge.Fault {
	if count := v.Len(); count > 0 {
		e.long(int64(count))
	}
	for i, item := range v.Items() {
		if fault := e.value(n.element, item); fault != nil {
			return fault.InItem(i)
		}
	}
	for key, value := range v.Pairs() {
		e.budget.Spend(len(key.Raw()))
		e.bytes([]byte(key.Text()))
		if fault := e.value(n.element, value); fault != nil {
			return fault.InField(key.Text())
		}
	}
	e.long(0)
	return nil
}

func (e *encoder) record(n *node, v jsontext.Value) *judge.Fault {
	values := map[int]jsontext.Value{}
	for key, value := range v.Pairs() {
		e.budget.Spend(valueSteps + len(key.Raw()))
		if i, ok := n.indexes[key.Text()]; ok {
			values[i] = value
		} else if !e.isDefault {
			return judge.Faultf("%s has no such field", n).InField(key.Text())
		}
	}
	wasDefault := e.isDefault
	for i := range n.fields {
		f := &n.fields[i]
		value, isGiven := values[i]
		if !isGiven {
			if value = f.defaultValue; !value.Exists() {
				return judge.Faultf("the field is missing, and has no default").InField(f.name)
			}
			e.isDefault = true
		}
		fault := e.value(f.node, value)
		if e.isDefault = wasDefault; fault != nil {
			return fault.InField(f.name)
		}
	}
	return nil
}

// union encodes v with the first branch that fits. If none does, it returns the fault of the branch
// that got furthest into v.
func (e *encoder) union(n *node, v jsontext.Value) (deepest *judge.Fault) {
	start := len(e.out)
	try := func(i int, v jsontext.Value) bool {
		e.long(int64(i))
		fault := e.value(n.branches[i], v)
		if fault == nil {
			return true
		}
		e.out = e.out[:start]
		e.budget.Spend(4 * valueSteps)
		if deepest == nil || fault.Depth() > deepest.Depth() {
			deepest = fault
		}
		return false
	}
	if v.Kind() == jsontext.Object && !e.isDefault && e.budget.Spend(v.Len()) && v.Len() == 1 {
		tagged := v.Members()[0]
		e.budget.Spend(len(tagged.Name) + len(n.branches))
		if i := slices.IndexFunc(n.branches, func(b *node) bool { return b.label() == tagged.Name }); i >= 0 && try(i, tagged.Value) {
			return nil
		}
	}
	// A number goes to a type that holds it exactly, and an object to a map rather than to bytes.
	for _, isLastResort := range []bool{false, true} {
		for i, b := range n.branches {
			if !e.budget.Spend(valueSteps) {
				return gaveUp()
			}
			if (e.rounds(b, v) || e.takesMarkedBytes(b, v)) == isLastResort && try(i, v) {
				return nil
			}
		}
	}
	if deepest == nil || deepest.Depth() == 0 {
		return mismatch(n, v)
	}
	return deepest
}

// rounds reports whether v is a number that the type n would round.
func (e *encoder) rounds(n *node, v jsontext.Value) bool {
	if v.Kind() != jsontext.Number || n.kind != kindFloat && n.kind != kindDouble {
		return false
	}
	f, err := parseFloat(string(v.Raw()), floatBits(n.kind), &e.budget)
	if err != nil {
		return true
	}
	given, stored := jsontext.ParseDecimal(v.Raw()), jsontext.ParseDecimal(strconv.AppendFloat(nil, f, 'e', -1, floatBits(n.kind)))
	return given.Compare(&stored) != 0
}
