package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// When the metadata level that turns quotas on is finalized, the controller logs which quotas are
// enforced now.
func TestEnforcedQuotasAreLogged(t *testing.T) {
	var text bytes.Buffer
	l := changeLog{log: slog.New(slog.NewTextHandler(&text, nil))}
	l.term.Store(1)
	s := metadata.NewState()
	apply := func(records ...metadata.Record) {
		t.Helper()
		if _, err := s.Apply(s.Image().Index()+1, 1, metadata.Command{Term: 1, Records: records}); err != nil {
			t.Fatal(err)
		}
		l.logChanges(s.Image(), records)
	}
	level := func(n int16) *metadata.Feature { return &metadata.Feature{Name: metadata.VersionFeature, Level: n} }
	apply(&metadata.Cluster{ID: "c"}, level(metadata.LevelOfClientIdentities-1))
	for _, user := range []string{"ann", "bob"} {
		apply(&metadata.QuotaRecord{Entity: metadata.QuotaEntity{User: metadata.QuotaEntityPart{Set: true, Name: user}}, Key: "request_percentage", Value: 5})
	}
	if text.Len() > 0 {
		t.Errorf("logged %q before the level is finalized, want nothing", text.String())
	}
	apply(level(metadata.LevelOfClientIdentities))
	if got := text.String(); !strings.Contains(got, "quotas are enforced") || !strings.Contains(got, "request_percentage:2") {
		t.Errorf("logged %q, want that the quotas of two users are enforced", got)
	}
}
