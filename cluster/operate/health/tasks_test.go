package health

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/storage/base/background"
)

func TestAFailingDutyIsToldOnce(t *testing.T) {
	for _, c := range []struct {
		duty   background.Kind
		before operate.Problem
		want   []operate.ProblemKind
	}{
		{background.Points, operate.Problem{Kind: operate.BackupFailing, Broker: operate.NoBroker}, []operate.ProblemKind{operate.BackupFailing}},
		{background.TLSKeys, operate.Problem{Kind: operate.CertificateRefused, Broker: 2}, []operate.ProblemKind{operate.CertificateRefused, operate.DutyFailing}},
		{background.Compaction, operate.Problem{Kind: operate.PartitionsUncleanable, Severity: operate.Note, Broker: 1}, []operate.ProblemKind{operate.PartitionsUncleanable}},
		{background.Kind{Name: "of a later release"}, operate.Problem{Kind: operate.BackupFailing, Broker: operate.NoBroker}, []operate.ProblemKind{operate.BackupFailing, operate.DutyFailing}},
	} {
		var h Health
		h.add(c.before)
		h.assessDuties(1, []background.Status{{Kind: c.duty, Failing: background.Trouble{Count: 1}}, {Kind: background.Retention}})
		if len(h.Notes) > 0 || !slices.EqualFunc(h.Problems, c.want, func(p operate.Problem, kind operate.ProblemKind) bool { return p.Kind == kind }) {
			t.Errorf("%s: the health is %+v, want only the problems %v", c.duty.Name, h, c.want)
		}
	}
}

func TestAMissingOrUnreadableReportIsANote(t *testing.T) {
	g := newGaps()
	got := decodeReports[[]background.Status](brokerReports{1: {"x": "[]"}, 2: {}, 3: {}, 4: {"x": "["}}, "x", "duties", g)
	notes := g.notes()
	if len(got) != 1 || len(notes) != 2 || notes[0].Broker != 4 || notes[1].Why != errOlderBroker.Error() {
		t.Errorf("reports %v and notes %+v; want one report, a note for broker 4, and one for the older brokers", got, notes)
	}
}
