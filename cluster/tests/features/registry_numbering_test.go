package features

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/kraftgotest"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// These number Credit in three ways.
const (
	ledgerWithMapFirst = `syntax = "proto3"; message L { map<int32, bool> m = 1; message Credit {} }`
	ledgerWithMapLast  = `syntax = "proto3"; message L { message Credit {} map<int32, bool> m = 1; }`
	ledgerFromJava     = `syntax = "proto3"; message L { repeated MEntry m = 1; message MEntry { option map_entry = true; int32 key = 1; bool value = 2; } message Credit {} }`
)

func TestAWriterFindsNoIDThatCountsOtherwise(t *testing.T) {
	t.Parallel()
	n := kraftgotest.Start(t, nil)
	register(t, clientOf(t, n), "l", subjects.Schema{Type: "PROTOBUF", Text: ledgerWithMapLast})
	plain := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, c := range []struct{ client, text, want string }{
		{"java/8.0", ledgerWithMapFirst, "200"},
		{"go/2.14", ledgerWithMapFirst, "404"},
		{"", descriptorOf(t, ledgerWithMapFirst), "404"},
	} {
		body, err := json.Marshal(subjects.Schema{Type: "PROTOBUF", Text: c.text})
		check(t, err)
		if got := send(t, plain, http.MethodPost, n.Registry()+"/subjects/l", string(body), "Confluent-Client-Version", c.client); !strings.HasPrefix(got, c.want) {
			t.Errorf("the client %q gets %s, want %s", c.client, got, c.want)
		}
	}
}

func TestADeletedIDReturnsOnlyWithItsNumbering(t *testing.T) {
	t.Parallel()
	c := clientOf(t, kraftgotest.Start(t, nil))
	importAs := func(text string) error {
		v := subjects.Version{Subject: "l", Number: 1, ID: 500, Schema: subjects.Schema{Type: "PROTOBUF", Text: text}}
		return c.Do(t.Context(), http.MethodPost, "/kraftgo/import", subjects.Import{Versions: []subjects.Version{v}}, nil)
	}
	check(t, importAs(ledgerFromJava))
	check(t, c.Do(t.Context(), http.MethodDelete, "/subjects/l", nil, nil))
	check(t, c.Do(t.Context(), http.MethodDelete, "/subjects/l?permanent=true", nil, nil))
	wantCode(t, "another spelling", importAs(ledgerWithMapFirst), subjects.CodeIDMismatch)
	check(t, importAs(ledgerFromJava))
}
