package registry

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/metadata"
)

// Any request to an empty registry gets JSON, and an error has the body that clients need. None is a fault of the server.
func FuzzRequest(f *testing.F) {
	const body = `{"schema":"{\"type\":\"record\",\"name\":\"A\",\"fields\":[]}","id":3,"version":1,"compatibility":"FULL","mode":"IMPORT","defaultRuleSet":{"domainRules":[{"name":"a"}]},
		"metadata":{"properties":{"a":"b"}},"references":[],"configs":{"s":{"normalize":true}},"versions":[{"subject":"a","version":1,"id":1,"schema":"\"int\""},
		{"subject":"b","version":1,"id":2,"schema":"\"A\"","references":[{"name":"A","subject":"b","version":1}],"guid":"00000000-0000-0000-0000-000000000002"}]}`
	for _, r := range routes {
		url := "/" + strings.NewReplacer("S", "a%2Fb", "*", "1").Replace(strings.Join(r.path, "/")) + "?deleted=true&normalize=true&limit=1&offset=1"
		f.Add(r.method, url, body)
		f.Add(r.method, url, strings.Replace(body, `"id":3,`, "", 1))
	}
	s := New(Options{Image: metadata.NewState().Image, Mirror: func(*metadata.Image) string { return "" }})
	f.Fuzz(func(t *testing.T, method, url, body string) {
		c, err := s.newCall(t.Context(), Request{Method: method, URL: url, Body: []byte(body), IsBroker: true})
		if err == nil && c.route.isLocal {
			return
		}
		var response Response
		if err != nil {
			response = errorResponse(err)
		} else {
			if c.isEmpty = true; c.route.path[0] == "kraftgo" {
				s.opts.Mirror = func(*metadata.Image) string { return "m" }
				defer func() { s.opts.Mirror = func(*metadata.Image) string { return "" } }()
			}
			response = c.respond()
		}
		var e subjects.Error
		if !json.Valid(response.Body) || response.Status != http.StatusOK && (json.Unmarshal(response.Body, &e) != nil || e.Status() != response.Status || e.Status() >= 500 || e.Message == "") {
			t.Errorf("got %d %s", response.Status, response.Body)
		}
	})
}
