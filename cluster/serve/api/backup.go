package api

import (
	"context"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/listen"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/wire"
)

// BackupCaller is the client of a request about the backup.
type BackupCaller struct {
	MayAlter    bool // the cluster
	MayDescribe func(topic string) bool
	Audit       func(what string, details ...any) // writes the audit log
}

// Backup is the backup of the cluster, as this broker has it.
type Backup interface {
	// ServeClient serves a request on the controller. Request and response are JSON.
	ServeClient(ctx context.Context, request string, by BackupCaller) (response string, err error)
	// NoteDeletions returns the records by which topics can be undeleted. They are committed with the deletion.
	NoteDeletions(m *metadata.Image, ids []wire.TopicID) []metadata.Record
}

// serveBackup serves the tagged field with a request about the backup, and returns that of the response.
func (b *Broker) serveBackup(r *listen.Request, request string, mayAlter bool) (string, *control.Refusal) {
	if b.Backup == nil {
		return "", nil
	}
	r.BeginWait()
	ctx, cancel := b.waitContext(r, mirrorTimeout)
	defer cancel()
	response, err := b.Backup.ServeClient(ctx, request, BackupCaller{
		MayAlter:    mayAlter || b.mayClusterQuietly(r, auth.Alter),
		MayDescribe: func(topic string) bool { return b.mayQuietly(r, auth.Describe, auth.Topic, topic) },
		Audit:       func(what string, details ...any) { b.Audit.logBackup(r.Caller(), what, details) },
	})
	return response, refusalOf(err)
}

func (a *AuditLog) logBackup(by auth.Caller, what string, details []any) {
	if a != nil && len(a.events) > 0 {
		a.loggerFor(eventTopics).Info(what, append(authorDetails(by), details...)...)
	}
}
