package backup

import (
	"slices"
	"time"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// takeoverState is what a point has for a cluster that takes its backup over. It is empty in a point of kraftgo 0.4.
type takeoverState struct {
	Window time.Duration `json:"window,omitempty"`
	// Deleted has the topics that can be undeleted. Those without a point have their rows in this one.
	Deleted []*deletion `json:"deleted,omitempty"`
}

func (a *attempt) heritage() (takeoverState, error) {
	deleted, err := readDeletions(a.image)
	for i, d := range deleted {
		if d.Point.Number != 0 {
			continue
		}
		if k := slices.IndexFunc(a.saved, func(saved *deletion) bool { return saved.ID == d.ID }); k >= 0 {
			deleted[i] = a.saved[k]
		} else {
			d.IsStale, d.IsNameReused = true, true // the restore then trusts nothing that needs the opposite
		}
	}
	return takeoverState{Window: a.keptWindow, Deleted: deleted}, err
}

// takeOverRecords returns the notes with which a cluster that was restored from a point goes on with its backup.
func (h takeoverState) takeOverRecords(m *metadata.Image, restore restoreNote, p *bucket.Point) []metadata.Record {
	window := h.Window
	if window == 0 && len(p.Marks) == 0 {
		// The point does not name its window. The age of the oldest kept point is the best hint.
		window = p.Name.At().Sub(p.Horizon.At()).Truncate(24 * time.Hour)
	}
	records := setNote(m, takeOverKey, committed{Address: restore.Address, Point: p, Window: window, SkipsDamage: restore.Scope.SkipsDamage})
	for _, original := range h.Deleted {
		d := *original
		if d.Point.Number == 0 {
			d.Point, d.Leaders, d.Epochs = p.Name, nil, nil
		}
		records = append(records, writeNote(m, d.resource(), noteKey, d)...)
	}
	return records
}
