package health

import (
	"maps"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/report/problems"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func init() { assessWith(problems.Notes, (*Health).assessNotes) }

// assessNotes adds each unreadable note once. It needs the reports of all brokers, since they may
// run different programs.
func (h *Health) assessNotes(byBroker map[int32][]annotation.Report) {
	byText := map[string]annotation.Report{}
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		for _, r := range byBroker[id] {
			byText[r.Text] = r
		}
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		r := byText[text]
		h.Problems = append(h.Problems, operate.Problem{
			Kind: operate.NoteUnreadable, Severity: operate.Warning, Broker: operate.NoBroker, Text: escape.Line(r.Text), Why: escape.Line(r.Why), Next: escape.Line(r.Next),
		})
	}
}
