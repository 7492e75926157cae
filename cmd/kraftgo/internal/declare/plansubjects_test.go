package declare

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
)

func TestAClusterWithoutARegistryRefusesOnlySubjects(t *testing.T) {
	for want, transport := range map[string]subjects.Transport{
		"has no schema registry of its own": func(context.Context, string, string, []byte) (int, []byte, error) {
			return 0, nil, subjects.ErrNoRegistry
		},
		"not available yet": func(context.Context, string, string, []byte) (int, []byte, error) {
			return http.StatusServiceUnavailable, []byte(`{"error_code":50301,"message":"The schema registry is not available yet."}`), nil
		},
	} {
		client := &Client{registry: transport.Client()}
		e := &exporter{Client: client, state: &State{has: map[Section]bool{Subjects: true}}}
		if err := e.readSubjects(t.Context()); err != nil || len(e.gaps) > 0 || e.state.Document() != (Document{}) {
			t.Errorf("%s: the export has the error %v, the gaps %q and the document %+v; want none of them", want, err, e.gaps, e.state.Document())
		}
		for file, refusals := range map[string]int{"topics: []": 0, "subjects: []": 0, "schemaLevel: full": 1, "subjects: [{name: a, level: none}]": 1} {
			p := &planner{Client: client, want: mustLoad(t, file), plan: &Plan{}}
			err := p.planSubjects(t.Context())
			if err != nil || len(p.plan.Refusals) != refusals || strings.Count(p.plan.Refusals.Error(), want) != refusals {
				t.Errorf("%s: got the error %v and the refusals %v, want %d with %q", file, err, p.plan.Refusals, refusals, want)
			}
		}
	}
}
