package subjects

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// The answers are those of Apicurio 2.3.
func TestARegistryThatChecksOnlyOneVersionIsAskedAboutTheLatest(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/compatibility/subjects/known/versions/latest":
			fmt.Fprint(w, `{"is_compatible":false}`)
		case "/compatibility/subjects/new/versions/latest":
			http.Error(w, `{"message":"No artifact","error_code":40401}`, http.StatusNotFound)
		default:
			http.Error(w, `{"message":"Could not find resource","error_code":0}`, http.StatusNotFound)
		}
	}))
	defer registry.Close()
	c, err := New(Options{URLs: []string{registry.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for subject, want := range map[string]bool{"known": false, "new": true} {
		if v, err := c.Check(t.Context(), subject, Schema{Text: `"int"`}); err != nil || v.IsCompatible != want {
			t.Errorf("the verdict for %s is %+v and %v, want %v", subject, v, err, want)
		}
	}
}
