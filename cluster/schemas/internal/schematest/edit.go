package schematest

import (
	"encoding/json"
	"flag"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// EditedSchemas is for the tests that an edit of one field keeps the others.
var EditedSchemas = flag.Int("edits", 200, "the number of random schemas whose values are edited")

// Registry is a transport to a registry that has one schema for all ids. Its references must not
// need each other.
type Registry schema.Source

// RoundTrip implements http.RoundTripper.
func (r Registry) RoundTrip(request *http.Request) (*http.Response, error) {
	answer := map[string]any{"schemaType": r.Format, "schema": r.Text}
	var references []any
	for _, reference := range r.References {
		references = append(references, map[string]any{"name": reference.Name, "subject": reference.Name, "version": 1})
		if strings.HasPrefix(request.URL.Path, "/subjects/"+reference.Name+"/") {
			answer["schema"], references = reference.Text, nil
			break
		}
	}
	answer["references"] = references
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(answer)
	return w.Result(), err
}

// Framed returns data with the id of a schema before it.
func Framed(data []byte) []byte { return append([]byte{0, 0, 0, 0, 1}, data...) }

// WithMemberOf returns the text of an object, in which one member is as in another object, or is
// missing like there.
func WithMemberOf(t *testing.T, text, other []byte, name string) []byte {
	t.Helper()
	var members, others map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil || json.Unmarshal(other, &others) != nil {
		t.Fatalf("got %s and %s, want two objects", text, other)
	}
	delete(members, name)
	if value, ok := others[name]; ok {
		members[name] = value
	}
	edited, err := json.Marshal(members)
	if err != nil {
		t.Fatal(err)
	}
	return edited
}
