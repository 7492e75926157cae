package health

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/measure"
	"github.com/kraftgo/kraftgo/cluster/operate"
)

func TestHealthNamesTheAddressWithTheMostConnections(t *testing.T) {
	for _, c := range []struct {
		limit      string
		open       int
		isRefusing bool
		severity   operate.Severity
		next       string // "": there is no problem
	}{
		{measure.LimitOfFiles, 79, true, operate.Warning, ""},
		{measure.LimitOfFiles, 80, false, operate.Note, "LimitNOFILE"},
		{measure.LimitOfMemory, 300, false, operate.Note, "more memory"},
		{measure.LimitOfListener, 100, true, operate.Warning, "raise max.connections"},
		{measure.LimitOfAddress, 100, false, operate.Note, "raise max.connections.per.ip"},
	} {
		h := &Health{}
		use := measure.ConnectionUse{Limit: c.limit, Open: c.open, Max: 100, Address: "192.0.2.1", User: "User:shop", IsRefusing: c.isRefusing}
		h.assessConnections(1, measure.Connections{Uses: []measure.ConnectionUse{use}})
		found := append(h.Problems, h.Notes...)
		if (len(found) == 0) != (c.next == "") {
			t.Errorf("%+v: got the problems %+v", c, found)
		}
		for _, p := range found {
			if p.Severity != c.severity || (p.Kind == operate.ConnectionsAtLimit) != c.isRefusing || !strings.Contains(p.Next, c.next) || !strings.Contains(p.Why, "192.0.2.1 (User:shop)") {
				t.Errorf("%+v: got %+v", c, p)
			}
		}
	}
}

func TestCrowdsAreNotesThatNameTheirClient(t *testing.T) {
	crowd := &measure.Crowd{Count: 90, Address: "192.0.2.1", User: "User:shop\n", CountOfAddress: 70}
	for kind, c := range map[operate.ProblemKind]measure.Connections{operate.ClientsWait: {Waiting: crowd}, operate.FetchSessionsFillUp: {Sessions: crowd}} {
		h := &Health{}
		h.assessConnections(1, c)
		if len(h.Problems) != 0 || len(h.Notes) != 1 {
			t.Fatalf("%s: got %+v, want one note", kind, h)
		}
		if n := h.Notes[0]; n.Kind != kind || !strings.Contains(n.Why, "192.0.2.1 (User:shop") || strings.Contains(n.Why, "\n") {
			t.Errorf("%s: got %+v, want the client in one line", kind, n)
		}
	}
}
