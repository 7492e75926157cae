package features

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

// The GUID does not tell where the name of a reference ends and its subject begins.
func TestTwoSchemasWithOneGUIDKeepTheirReaders(t *testing.T) {
	t.Parallel()
	s := startSecured(t)
	admin := s.client(subjects.Options{User: "admin", Password: "admin"})
	const text = `{"type":"record","name":"Order","fields":[{"name":"x","type":"Money"}]}`
	register(t, admin, "money", record("Money", "cents"))
	register(t, admin, "y", record("Money", "other"))
	order := register(t, admin, "orders-value", subjects.Schema{Text: text, References: []subjects.Reference{{Name: "Money", Subject: "money", Version: 1}}})
	twin := register(t, admin, "twin-value", subjects.Schema{Text: text, References: []subjects.Reference{{Name: "Moneymone", Subject: "y", Version: 1}}})
	if order.GUID != twin.GUID {
		t.Fatalf("the GUIDs are %s and %s; want one", order.GUID, twin.GUID)
	}
	readers := map[string]*subjects.Client{"money": s.user("alice", kadm.OpRead, "orders"), "y": s.user("bob", kadm.OpRead, "twin")}
	for _, want := range []string{"money", "y", "money"} {
		var got subjects.Schema
		check(t, readers[want].Do(t.Context(), http.MethodGet, "/schemas/guids/"+order.GUID, nil, &got))
		if got.References[0].Subject != want {
			t.Errorf("the schema refers to %s, want %s", got.References[0].Subject, want)
		}
	}
}
