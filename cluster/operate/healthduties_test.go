package operate

import (
	"slices"
	"testing"

	"github.com/kraftgo/kraftgo/storage/base/duty"
)

func TestAFailingDutyIsToldOnce(t *testing.T) {
	for _, c := range []struct {
		duty   duty.Kind
		before Problem
		want   []ProblemKind
	}{
		{duty.Points, Problem{Kind: BackupFailing, Broker: NoBroker}, []ProblemKind{BackupFailing}},
		{duty.TLSKeys, Problem{Kind: CertificateRefused, Broker: 2}, []ProblemKind{CertificateRefused, DutyFailing}},
		{duty.Compaction, Problem{Kind: PartitionsUncleanable, Severity: Note, Broker: 1}, []ProblemKind{PartitionsUncleanable}},
		{duty.Kind{Name: "of a later release"}, Problem{Kind: BackupFailing, Broker: NoBroker}, []ProblemKind{BackupFailing, DutyFailing}},
	} {
		var h Health
		h.add(c.before)
		h.assessDuties(1, []duty.Status{{Kind: c.duty, Failing: duty.Trouble{Count: 1}}, {Kind: duty.Retention}})
		if len(h.Notes) > 0 || !slices.EqualFunc(h.Problems, c.want, func(p Problem, kind ProblemKind) bool { return p.Kind == kind }) {
			t.Errorf("%s: the health is %+v, want only the problems %v", c.duty.Name, h, c.want)
		}
	}
}

func TestAMissingOrUnreadableReportIsANote(t *testing.T) {
	g := newGaps()
	got := decodeReports[[]duty.Status](brokerReports{1: {"x": "[]"}, 2: {}, 3: {}, 4: {"x": "["}}, "x", "duties", g)
	notes := g.notes()
	if len(got) != 1 || len(notes) != 2 || notes[0].Broker != 4 || notes[1].Why != errOlderBroker.Error() {
		t.Errorf("reports %v and notes %+v; want one report, a note for broker 4, and one for the older brokers", got, notes)
	}
}
