package protobuf_test

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/kraftgo/kraftgo/cluster/schemas"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/schematest"
	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
)

// Google's runtime judges the result, by messages that have never been JSON.
func TestAnEditKeepsTheOtherFields(t *testing.T) {
	edits := 0
	for seed, done := uint64(0), 0; done < *schematest.EditedSchemas; seed++ {
		c := protobuf.NewEditCase(t, seed)
		original, other := c.Messages[0], c.Messages[1]
		fields := original.Descriptor().Fields()
		texts, isAmbiguous := exactTexts(t, c)
		if isAmbiguous || fields.Len() < 2 {
			continue
		}
		for i := range fields.Len() {
			f := fields.Get(i)
			if oneof := f.ContainingOneof(); oneof != nil && original.WhichOneof(oneof) != nil && !original.Has(f) {
				continue // that would be an edit of two fields
			}
			want := proto.Clone(original.Interface())
			want.ProtoReflect().Clear(f)
			if other.Has(f) {
				want.ProtoReflect().Set(f, other.Get(f))
			}
			text := schematest.WithMemberOf(t, texts[0], texts[1], f.JSONName())
			path, data, err := c.Schema.Encode("", text)
			got := original.New().Interface()
			if err != nil || proto.Unmarshal(data, got) != nil || !proto.Equal(got, want) || !slices.Equal(path, c.Path) {
				t.Fatalf("seed %d: %s\n%s: got %v, %v, %v; want %v, %v", seed, c.Source.Text, text, path, got, err, c.Path, want)
			}
			edits++
		}
		done++
	}
	t.Logf("%d edits", edits)
}

// exactTexts also reports whether the decoder has said that it cannot tell which message a path names.
func exactTexts(t *testing.T, c protobuf.EditCase) (texts [2][]byte, isAmbiguous bool) {
	warn := func(e *schemas.Error) { isAmbiguous = isAmbiguous || e.Reason == schemas.AmbiguousType }
	decoder, err := schemas.NewDecoder(schemas.Options{Transport: schematest.Registry(c.Source), Exact: true, Warn: warn})
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range c.Messages {
		data, err := proto.MarshalOptions{}.MarshalAppend(protobuf.AppendMessagePath(nil, c.Path), m.Interface())
		if err == nil {
			texts[i], err = decoder.Decode(t.Context(), schematest.Framed(data))
		}
		if err != nil {
			t.Fatalf("%s: %v", c.Source.Text, err)
		}
	}
	return texts, isAmbiguous
}
