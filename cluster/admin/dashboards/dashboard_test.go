package dashboards

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

// The panels of the dashboard fit into its 24 columns, and do not overlap.
func TestPanelsHaveTheirPlaces(t *testing.T) {
	var d grafanaDashboard
	var text bytes.Buffer
	if err := WriteDashboard(&text); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text.Bytes(), &d); err != nil {
		t.Fatal(err)
	}
	used := map[[2]int]string{}
	for _, p := range d.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("panel %q has no query", p.Title)
		}
		for x := range p.Position.W {
			for y := range p.Position.H {
				at := [2]int{p.Position.X + x, p.Position.Y + y}
				if other, taken := used[at]; taken || at[0] >= 24 {
					t.Fatalf("panel %q covers column %d of line %d; want a column below 24 that no other panel covers (the other panel, if any: %q)", p.Title, at[0], at[1], other)
				}
				used[at] = p.Title
			}
		}
	}
}

// 'node remove' is refused for a broker that has replicas, as one in an alert usually has.
func TestNoAlertAdvisesToRemoveABroker(t *testing.T) {
	for _, a := range Alerts() {
		if strings.Contains(a.Advice, "node remove") {
			t.Errorf("%s advises %q, want 'node decommission'", a.Name, a.Advice)
		}
	}
}
