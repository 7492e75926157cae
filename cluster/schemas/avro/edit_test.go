package avro

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// plainReader decodes valid data by Avro's specification. It shares no code with the decoder or the
// encoder, and interprets nothing: a union has its index, and a float its bytes.
type plainReader []byte

func (r *plainReader) take(size int) string {
	taken := string((*r)[:size])
	*r = (*r)[size:]
	return taken
}

func (r *plainReader) long() int {
	n, size := binary.Varint(*r)
	r.take(size)
	return int(n)
}

func (r *plainReader) value(n *node) any {
	members := map[string]any{}
	switch n.kind {
	case kindNull, kindBoolean, kindFloat, kindDouble:
		return r.take(map[kind]int{kindBoolean: 1, kindFloat: 4, kindDouble: 8}[n.kind])
	case kindInt, kindLong, kindEnum:
		return r.long()
	case kindBytes, kindString:
		return r.take(r.long())
	case kindFixed:
		return r.take(n.size)
	case kindUnion:
		i := r.long()
		return []any{i, r.value(n.branches[i])}
	case kindRecord:
		for _, f := range n.fields {
			members[f.name] = r.value(f.node)
		}
		return members
	}
	for count := r.long(); count > 0; count = r.long() {
		for range count {
			key := fmt.Sprint(len(members))
			if n.kind == kindMap {
				key = r.take(r.long())
			}
			members[key] = r.value(n.element)
		}
	}
	return members
}

func TestAnEditKeepsTheOtherFields(t *testing.T) {
	edits := 0
	for seed, done := uint64(0), 0; done < *schematest.EditedSchemas; seed++ {
		source := randomPair(seed)[0]
		source.Format = schema.Avro
		s := parseSource(t, source).(*parsed)
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 2)), isAmbiguous: true}
		data, ok := g.appendValue(nil, s.root, 0)
		other, isOtherOK := g.appendValue(nil, s.root, 0)
		if s.root.kind != kindRecord || len(s.root.fields) < 2 || !ok || !isOtherOK {
			continue
		}
		decoder, err := schemas.NewDecoder(schemas.Options{Transport: schematest.Registry(source), Exact: true})
		if err != nil {
			t.Fatal(err)
		}
		textOf := func(data []byte) []byte {
			text, err := decoder.Decode(t.Context(), schematest.Framed(data))
			if err != nil {
				t.Fatalf("seed %d: %s: %v", seed, s.Text(), err)
			}
			return text
		}
		read := func(r plainReader) map[string]any { return r.value(s.root).(map[string]any) }
		for _, f := range s.root.fields {
			text := schematest.WithMemberOf(t, textOf(data), textOf(other), f.name)
			want := read(data)
			want[f.name] = read(other)[f.name]
			if _, got, err := s.Encode("", text); err != nil || !reflect.DeepEqual(read(got), want) {
				t.Fatalf("seed %d: %s\n%s: got %q, %v; want %#v", seed, s.Text(), text, got, err, want)
			}
			edits++
		}
		done++
	}
	t.Logf("%d edits", edits)
}
