package api

import (
	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// maxReportedNotes keeps the report below the 32 KiB of a string. Further notes show when these are repaired.
const maxReportedNotes = 10

// ReportNotes returns the notes in the metadata that this broker cannot read.
func (b *Broker) ReportNotes() []annotation.Report {
	unreadable := b.Notes.Unreadable(b.Controller.Image())
	reports := []annotation.Report{}
	for _, e := range unreadable[:min(len(unreadable), maxReportedNotes)] {
		reports = append(reports, e.Report())
	}
	return reports
}

// repairNote plans a client's repair of an unreadable note. That needs the right to alter the
// cluster too, like the other changes of mirrors and of the backup.
func (b *Broker) repairNote(r *listen.Request, m *metadata.Image, op control.Alteration) ([]metadata.Record, *control.Refusal) {
	if !b.mayCluster(r, auth.Alter) {
		return nil, &control.Refusal{Code: wire.ErrClusterAuthorizationFailed, Message: "The repair of a note needs the permission to alter the cluster."}
	}
	records, refusal := control.RepairNote(m, b.Notes, op.Name, *op.Value)
	if refusal == nil {
		b.Log.Warn("repair of an unreadable note requested", append(authorDetails(r.Caller()), "note", b.Notes.Find(m, op.Name), "value", *op.Value)...)
	}
	return records, refusal
}
