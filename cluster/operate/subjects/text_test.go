package subjects

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheTypeFollowsFromNameOrText(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"a.AVSC", `{"type":"string"}`, "AVRO"},
		{"a.json", `{"type":"string"}`, ""},
		{"a.json", `{"type":"record","name":"A","fields":[],"properties":{}}`, "AVRO"},
		{"a.json", `{"type":"object","properties":{"fields":{"type":"string"}}}`, "JSON"},
		{"-", `["null","string"]`, "AVRO"},
		{"-", `{"type":"array","items":"long"}`, ""},
		{"-", `{"type":"string","logicalType":"uuid"}`, "AVRO"},
		{"-", `{"type":"string","maxLength":3}`, "JSON"},
		{"-", `{"type":"object",}`, "JSON"},
		{"-", "// An order.\rmessage A {}", "PROTOBUF"},
		{"-", `{"schema":"{\"type\":\"int\"}"}`, ""},
	} {
		s, err := FromFile(c.name, []byte(c.text), "")
		if s.Type != c.want || errors.Is(err, ErrUnknownType) != (c.want == "") {
			t.Errorf("%s with %s: got the type %q and the error %v, want %q", c.name, c.text, s.Type, err, c.want)
		}
	}
}

func TestDiffShowsReferencesAndIgnoresLayout(t *testing.T) {
	old := Schema{Text: `{"type":"array","items":"A"}`, References: []Reference{{"A", "a", 1}}}
	next := Schema{Type: "AVRO", Text: "{ \"type\": \"array\",\n\t\"items\": \"A\" }\n", References: old.References}
	if got := Diff("old", old, "new", next); got != "" {
		t.Errorf("got\n%s\nwant no difference", got)
	}
	next.References = []Reference{{"A", "a", 2}}
	if got, want := Diff("old", old, "new", next), "--- old\n+++ new\n@@ -1,4 +1,4 @@\n-reference A=a:1\n+reference A=a:2\n {\n"; !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant it to begin with\n%s", got, want)
	}
}

func TestADeepTextIsNotIndented(t *testing.T) {
	text := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	if got := (Schema{Text: text}).Indented(); got != text+"\n" {
		t.Errorf("got %d bytes, want the %d of the text and a line feed", len(got), len(text))
	}
}

// apacheKafka ignores tagged fields that it does not know. An old one lacks DescribeCluster.
type apacheKafka struct{ isOld bool }

func (k apacheKafka) Request(_ context.Context, r kmsg.Request) (kmsg.Response, error) {
	if k.isOld && r.Key() == kmsg.DescribeCluster.Int16() {
		return nil, errors.New("broker is too old")
	}
	return r.ResponseKind(), nil
}

func TestApacheKafkaHasNoRegistry(t *testing.T) {
	for _, kafka := range []apacheKafka{{false}, {true}} {
		if _, err := Through(kafka).Client().Subjects(t.Context(), ""); !errors.Is(err, ErrNoRegistry) {
			t.Errorf("%+v: got %v, want ErrNoRegistry", kafka, err)
		}
	}
}

func TestIndentationIsBounded(t *testing.T) {
	text := strings.Repeat("[", 150) + strings.Repeat("1,", 50_000) + "1" + strings.Repeat("]", 150)
	if got := (Schema{Text: text}).Indented(); got != text+"\n" {
		t.Errorf("a text of %d bytes is indented to %d, want it unchanged", len(text), len(got))
	}
}
