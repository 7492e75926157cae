package avro

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

func TestLogicalTypesAreCheckedOnRequest(t *testing.T) {
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":2}`
	for _, c := range []struct{ schema, valid, invalid, want string }{
		{`{"type":"int","logicalType":"time-millis"}`, varint(86_399_999), varint(86_400_000), "no time of a day"},
		{`{"type":"long","logicalType":"time-micros"}`, varint(86_399_999_999), varint(-1), "no time of a day"},
		{`{"type":"string","logicalType":"uuid"}`, "\x48123e4567-e89b-12d3-a456-42661417400F", "\x02x", "not a UUID"},
		{decimal, "\x63", "\x64", "has 3 digits"},
		{decimal, "\xff\x9d", "\xff\x9c", "has 3 digits"},
		{decimal, "\x00", strings.Repeat("\x00", 6000), "could not be checked"},
		{`["null",` + decimal + `]`, "\x02\x02\x63", "\x02\x00", "no bytes"},
		{`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4}`, "\x27\x0f", "\x27\x10", "has 5 digits"},
		{`{"type":"bytes","logicalType":"big-decimal"}`, "\x02\x07\x04", "\x02\x07", "big-decimal"},
	} {
		s, strict := parse(t, c.schema), &schema.Scrutiny{ChecksFormats: true}
		schematest.CheckError(t, c.schema+", valid", s.Scrutinize(strict, nil, []byte(c.valid)), "")
		schematest.CheckError(t, c.schema+", invalid", s.Scrutinize(strict, nil, []byte(c.invalid)), c.want)
		schematest.CheckError(t, c.schema+", not asked for", s.Scrutinize(&schema.Scrutiny{}, nil, []byte(c.invalid)), "")
	}
}
