package operate

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/kraftgo/kraftgo/cluster/security/escape"
	"github.com/kraftgo/kraftgo/metadata/notebook"
)

// NoteUnreadable is a note in the metadata that a broker cannot read. The work that needs it pauses.
const NoteUnreadable ProblemKind = "note-unreadable"

// addNoteProblems adds each unreadable note to h once. It asks all brokers, since they may run
// different programs. Those that do not report to this client are left out.
func (c *Client) addNoteProblems(ctx context.Context, h *Health, brokers []*Broker) {
	var mu sync.Mutex // guards byText
	byText := map[string]notebook.Report{}
	reachable := func(b *Broker) bool { return b.isAlive() && !b.Unreachable }
	requestEachBroker(ctx, brokers, reachable, func(ctx context.Context, b *Broker) {
		var reports []notebook.Report
		values, err := c.describeBroker(ctx, b.ID, []string{notebook.ReportSetting})
		if err != nil || json.Unmarshal([]byte(values[notebook.ReportSetting]), &reports) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, r := range reports {
			byText[r.Text] = r
		}
	})
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		r := byText[text]
		h.Problems = append(h.Problems, Problem{
			Kind: NoteUnreadable, Severity: Warning, Broker: NoBroker, Text: escape.Line(r.Text), Why: escape.Line(r.Why), Next: escape.Line(r.Next),
		})
	}
	sortBySeverity(h.Problems)
}
