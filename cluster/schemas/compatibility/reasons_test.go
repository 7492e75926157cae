package compatibility

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// Released nodes send these words, and released commands look for them.
func TestReleasedReasonsKeepTheirWords(t *testing.T) {
	const noID = "it does not begin with the id of a schema, as the serializers for a schema registry write it"
	if schema.ErrNoID.Error() != noID || !schema.LacksID("the value: "+noID) || schema.LacksID("it does not fit") {
		t.Errorf("ErrNoID is %q; want %q, and LacksID to find only that", schema.ErrNoID, noID)
	}
	for _, c := range []struct {
		format schema.Format
		text   string
		want   bool
	}{
		{schema.Avro, `"Other"`, true},
		{schema.Avro, `"integer"`, true},
		{schema.JSON, `{"$ref": "other.json"}`, true},
		{schema.Protobuf, `syntax = "proto3"; import "other.proto";`, true},
		{schema.Avro, `{`, false},
	} {
		_, err := Parse(t.Context(), schema.Source{Format: c.format, Text: c.text})
		if err == nil || strings.Contains(err.Error(), "add a reference") != c.want || schema.LacksReference(err.Error()) != c.want {
			t.Errorf("%s: got %v; want an error that asks for a reference: %t", c.text, err, c.want)
		}
	}
}
