package jsonschema

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Package encoding/json judges the result, and keeps the digits of numbers.
func TestAnEditKeepsTheOtherFields(t *testing.T) {
	read := func(data []byte) (members object) {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		_ = d.Decode(&members) // nil for a value that is no object
		return members
	}
	edits := 0
	for seed, done := uint64(0), 0; done < *schematest.EditedSchemas; seed++ {
		trial := randomTrial(seed, 10)
		s := parse(t, trial.Schemas[0])
		decoder, err := schemas.NewDecoder(schemas.Options{Transport: schematest.Registry{Format: schema.JSON, Text: s.Text()}, Exact: true})
		if err != nil {
			t.Fatal(err)
		}
		before := edits
		for i, value := range trial.Values {
			data, other := []byte(value), []byte(trial.Values[(i+1)%len(trial.Values)])
			if len(read(data)) < 2 || s.Validate(nil, data) != nil {
				continue
			}
			text, err := decoder.Decode(t.Context(), schematest.Framed(data))
			if err != nil {
				t.Fatal(err)
			}
			for name, member := range read(other) {
				want := read(data)
				want[name] = member
				if reflect.DeepEqual(want, read(data)) || s.Validate(nil, []byte(marshal(want))) != nil {
					continue
				}
				if _, got, err := s.Encode("", schematest.WithMemberOf(t, text, other, name)); err != nil || !reflect.DeepEqual(read(got), want) {
					t.Fatalf("seed %d: got %s, %v; want %s", seed, got, err, marshal(want))
				}
				edits++
			}
		}
		if edits > before {
			done++
		}
	}
	t.Logf("%d edits", edits)
}
