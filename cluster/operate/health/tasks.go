package health

import (
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/storage/base/background"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Duties, eachBroker((*Health).assessDuties)) }

// closerReports has, by duty, the kinds that tell its failure in more detail.
var closerReports = map[string][]operate.ProblemKind{
	background.Compaction.Name:  {operate.PartitionsUncleanable},
	background.Opening.Name:     {operate.LogDirFailed, operate.PartitionsFaulty},
	background.Points.Name:      {operate.BackupFailing},
	background.Samples.Name:     {operate.BackupFailing},
	background.Sweeps.Name:      {operate.BackupFailing, operate.BackupNotSwept},
	background.Tiering.Name:     {operate.BackupFailing, operate.TieringBehind},
	background.Mirrors.Name:     {operate.MirrorFailing, operate.MirrorHalted},
	background.DeadLetters.Name: {operate.ShareGroupBlocked},
	background.TLSKeys.Name:     {operate.CertificateRefused},
}

// assessDuties adds the duties that keep failing or are overdue. h must have all other problems.
// The texts have no times, since 'cluster health --watch' prints each report that differs.
func (h *Health) assessDuties(id int32, statuses []background.Status) {
	for _, s := range statuses {
		if s.Failing.Count > 0 && !h.useCloserReport(id, closerReports[s.Name]) {
			h.add(operate.Problem{Kind: operate.DutyFailing, Severity: operate.Warning, Broker: id, Why: describeTrouble(s.Failing), Next: escape.Line(s.Next),
				Text: fmt.Sprintf("%s keeps failing on broker %d", escape.Line(s.Work), id)})
		}
		if s.Overdue.Count > 0 {
			why := "it has work, and has made no progress for minutes"
			if place := describeTrouble(s.Overdue); place != "" {
				why += ": " + place
			}
			h.add(operate.Problem{Kind: operate.DutyOverdue, Severity: operate.Warning, Broker: id, Why: why,
				Text: fmt.Sprintf("%s is overdue on broker %d", escape.Line(s.Work), id),
				Next: "check the disks and servers that it needs. If these work, restart the broker"})
		}
	}
}

// useCloserReport reports whether h has one of some kinds, about a broker or the whole cluster. A
// note of such a kind becomes a problem, since its cause has lasted.
func (h *Health) useCloserReport(broker int32, kinds []operate.ProblemKind) bool {
	isCloser := func(p operate.Problem) bool {
		return slices.Contains(kinds, p.Kind) && (p.Broker == broker || p.Broker == operate.NoBroker)
	}
	for _, p := range h.Notes {
		if isCloser(p) {
			p.Severity = operate.Warning
			h.add(p)
		}
	}
	h.Notes = slices.DeleteFunc(h.Notes, isCloser)
	return slices.ContainsFunc(h.Problems, isCloser)
}

func describeTrouble(t background.Trouble) string {
	if t.Count > 1 && t.Example != "" {
		return fmt.Sprintf("%s (and %d more)", escape.Line(t.Example), t.Count-1)
	}
	return escape.Line(t.Example)
}
