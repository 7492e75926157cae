package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
	"github.com/kraftgo/kraftgo/storage/bucket"
	"github.com/kraftgo/kraftgo/wire"
)

const (
	// restorePrefix and the id of the new topic name the resource with a topicRestore.
	restorePrefix = "topic/"
	// At most maxRunningRestores topics are restored at a time. The last keptRestores that have ended keep their notes.
	maxRunningRestores, keptRestores = 100, 200
)

// topicRestore is the note about a topic that comes from the bucket.
type topicRestore struct {
	control.RestoredTopic
	From   string           `json:"from"`
	FromID wire.TopicID     `json:"fromId"`
	Point  bucket.PointName `json:"point"`
	// CopyEpoch is written into all batches. It is in a range for mirrors, so the log forgets their producers.
	// Otherwise a producer's first batches for the new topic could count as duplicates of those for the old one.
	CopyEpoch wire.LeaderEpoch `json:"copyEpoch"`
	HasGroups bool             `json:"hasGroups,omitempty"` // their positions are restored
	// Borrows says that the topic is tiered and exists, and that no point names yet the pieces which its replicas have not loaded.
	Borrows bool `json:"borrows,omitempty"`
	// SkipsDamage says that the topic is made without the records that the bucket has lost.
	SkipsDamage bool `json:"skipsDamage,omitempty"`

	// These are those of a deletion. Before is zero if that point is not kept.
	IsDeleted    bool             `json:"deleted,omitempty"`
	IsStale      bool             `json:"stale,omitempty"` // see deletion; also for a loose point
	IsNameReused bool             `json:"nameReused,omitempty"`
	Before       bucket.PointName `json:"before,omitzero"`
	IsIncomplete bool             `json:"incomplete,omitempty"`

	// These are those of [backupstatus.TopicRestore].
	PausedTarget string   `json:"pausedTarget,omitempty"`
	Schedules    []string `json:"schedules,omitempty"`

	BeganAt time.Time                 `json:"beganAt"`
	Changed map[string]string         `json:"changed,omitempty"`
	State   backupstatus.RestoreState `json:"state"`
	Failure string                    `json:"failure,omitempty"`
	Outcome backupstatus.Outcome      `json:"outcome"`
}

// readRestore returns the restore of the topic with an id, or nil.
func readRestore(m *metadata.Image, id string) (*topicRestore, error) {
	r, err := topicRestoreNotes.Read(m, restorePrefix+id)
	if err != nil || r.State == "" {
		return nil, err
	}
	return &r, nil
}

// readRestores returns all restores of topics, the newest first.
func readRestores(m *metadata.Image) ([]*topicRestore, error) {
	out, err := topicRestoreNotes.All(m)
	slices.SortStableFunc(out, func(a, b *topicRestore) int { return b.BeganAt.Compare(a.BeganAt) })
	return out, err
}

func (r *topicRestore) resource() metadata.Resource {
	return noteResource(restorePrefix + r.ID.String())
}

// oldestPoint returns the number of the oldest point that a restore reads.
func (r *topicRestore) oldestPoint() int64 { return cmp.Or(r.Before.Number, r.Point.Number) }

// loadsTails reports whether tiered records stay in the bucket. A tier can have no gaps, so they do not if damage is skipped.
func (r *topicRestore) loadsTails() bool { return r.IsTiered() && !r.SkipsDamage }

func (r *topicRestore) needsPoint() bool { return r.State == backupstatus.Running || r.Borrows }

// isHeld reports whether a restore needs a point below a horizon.
func isHeld(restores []*topicRestore, horizon bucket.PointName) bool {
	return slices.ContainsFunc(restores, func(r *topicRestore) bool { return r.needsPoint() && r.oldestPoint() < horizon.Number })
}

// settleBorrowing returns the change of the restores whose pieces a new point names, or nobody needs any more.
func (a *attempt) settleBorrowing(m *metadata.Image, restores []*topicRestore, p *bucket.Point) (records []metadata.Record) {
	for _, r := range restores {
		if r.Borrows && (p.Name.IsExact && a.image.TopicByID(r.ID) != nil || m.TopicByID(r.ID) == nil && !IsSaving(m, r.ID)) {
			r.Borrows = false
			records = append(records, writeNote(m, r.resource(), noteKey, r)...)
		}
	}
	return records
}

// end returns the records that end a restore, apart from those about its name.
func (r topicRestore) end(m *metadata.Image, failure string) []metadata.Record {
	r.Borrows = failure == "" && r.loadsTails()
	r.State, r.Failure, r.Assignment, r.Settings = backupstatus.Done, failure, nil, nil
	if failure != "" {
		r.State = backupstatus.Failed
	}
	records := writeNote(m, r.resource(), noteKey, r)
	restores, err := readRestores(m)
	if err != nil {
		return records // which notes are the oldest is not known
	}
	ended := slices.DeleteFunc(restores, (*topicRestore).needsPoint)
	for _, old := range ended[min(len(ended), keptRestores-1):] {
		records = append(records, removeResource(m, old.resource())...)
	}
	return records
}

// fail returns the records that end a restore without a topic.
func (r *topicRestore) fail(m *metadata.Image, why string) []metadata.Record {
	return append(r.end(m, why), control.Reserve(r.Name, wire.TopicID{}))
}

func (s *Service) cancelRestore(ctx context.Context, name string, by Caller) error {
	err := s.changeMetadata(ctx, func(m *metadata.Image) ([]metadata.Record, error) {
		id, err := control.ReservedID(m, name)
		if err != nil {
			return nil, err
		}
		r, err := readRestore(m, id.String())
		if err != nil {
			return nil, err
		}
		if r == nil && control.IsReserved(m, name) { // an operator has removed its unreadable note
			return []metadata.Record{control.Reserve(name, wire.TopicID{})}, nil
		}
		if r == nil {
			return nil, fmt.Errorf("no topic %.250q is being restored", name)
		}
		return r.fail(m, "it was cancelled"), nil
	})
	if err == nil {
		by.Audit("restore of a topic cancelled", "topic", name)
	}
	return err
}

// beginRestore serves a request to undelete or restore a topic.
func (s *Service) beginRestore(ctx context.Context, q *backupstatus.Request, by Caller) (*topicRestore, error) {
	id, err := wire.ParseUUID(q.ID)
	if err != nil || id.IsZero() {
		return nil, errors.New("the request lacks a valid id for the new topic")
	}
	m := s.Controller.Image()
	if r, err := readRestore(m, id.String()); r != nil || err != nil {
		return r, err
	}
	r, err := s.planRestore(ctx, m, q, id)
	if err != nil {
		return nil, err
	}
	if err := s.changeMetadata(ctx, func(m *metadata.Image) ([]metadata.Record, error) { return r.begin(s.Settings, m) }); err != nil {
		return nil, err
	}
	by.Audit("restore of a topic begun", "topic", r.Name, "from", r.From, "point", r.Point.Number)
	return r, nil
}

// checkRestore returns the error with which beginRestore would refuse a request, and begins nothing.
func (s *Service) checkRestore(ctx context.Context, q *backupstatus.Request) error {
	unusedID := wire.TopicID{15: 2} // the ids of topics are random
	r, err := s.planRestore(ctx, s.Controller.Image(), q, unusedID)
	if err != nil {
		return err
	}
	if r.Point.Number == 0 { // the deleted topic is still being saved
		return r.place(s.Settings, s.Controller.Image())
	}
	_, err = r.begin(s.Settings, s.Controller.Image())
	return err
}

// planRestore returns the note for a new topic with an id.
func (s *Service) planRestore(ctx context.Context, m *metadata.Image, q *backupstatus.Request, id wire.TopicID) (*topicRestore, error) {
	r := &topicRestore{RestoredTopic: control.RestoredTopic{Name: cmp.Or(q.As, q.Name), ID: id}, From: q.Name, BeganAt: s.Now().UTC(), State: backupstatus.Running}
	if err := checkNewName(m, r); err != nil {
		return nil, err
	}
	r.SkipsDamage = q.SkipsDamage
	b, err := s.openBucket()
	if err != nil {
		return nil, fmt.Errorf("the controller cannot read the backup: %w", err)
	}
	b = b.Retrying(bucket.Briefly)
	var p *bucket.Point
	if q.Action == backupstatus.ActionUndelete || q.Action == backupstatus.ActionCheckUndelete {
		p, err = s.findDeleted(ctx, b, q, r)
	} else {
		p, err = findInPoint(ctx, b, q, r)
	}
	if err == nil && p != nil {
		err = r.measure(ctx, b, p)
	}
	if err != nil {
		return nil, err
	}
	if _, ok := q.Settings[metadata.TieredByDefaultKey]; ok {
		return nil, fmt.Errorf("there is no topic setting %s", metadata.TieredByDefaultKey)
	}
	if _, ok := q.Settings[config.RemoteStorageEnable]; ok {
		delete(r.Settings, metadata.TieredByDefaultKey)
	}
	if err := r.planSchedule(m, q.Settings); err != nil {
		return nil, err
	}
	maps.Copy(r.Settings, q.Settings)
	maps.DeleteFunc(r.Changed, func(name, _ string) bool { _, ok := q.Settings[name]; return ok })
	return r, nil
}

func checkNewName(m *metadata.Image, r *topicRestore) error {
	switch {
	case control.InternalTopic(r.From) || control.InternalTopic(r.Name):
		return errors.New("the topics that brokers keep for themselves are restored only with the whole cluster")
	case control.IsReserved(m, r.Name):
		return fmt.Errorf("topic %s is being restored already: 'kraftgo bucket status' shows how far that is", r.Name)
	case m.Topic(r.Name) != nil && r.Name != r.From:
		return fmt.Errorf("topic %s exists: give another name with --as", r.Name)
	case m.Topic(r.Name) != nil:
		return fmt.Errorf("topic %s exists: give another name with --as, or delete it first. If its clients create it again and again, stop them", r.Name)
	}
	return nil
}

// begin places the replicas, and returns the records that begin a restore.
func (r *topicRestore) begin(s control.Settings, m *metadata.Image) ([]metadata.Record, error) {
	if begun, err := readRestore(m, r.ID.String()); begun != nil || err != nil {
		return nil, err // a copy of the request was faster
	}
	noted, err := pointNote.Read(m, "")
	if err != nil {
		return nil, err
	}
	last := noted.Point
	switch err := checkNewName(m, r); {
	case err != nil:
		return nil, err
	case m.TopicByID(r.ID) != nil || r.ID == r.FromID:
		return nil, errors.New("the id for the new topic is in use")
	case len(control.ReservedIDs(m)) >= maxRunningRestores:
		return nil, fmt.Errorf("at most %d topics are restored at a time: wait until one is done", maxRunningRestores)
	case last == nil || r.Point.Number < last.Horizon.Number || r.Point.Number > last.Name.Number:
		return nil, fmt.Errorf("this cluster does not keep point %d of the backup", r.Point.Number)
	case r.Before.Number < last.Horizon.Number || r.Before.Number >= r.Point.Number:
		r.Before = bucket.PointName{}
	}
	if err := r.place(s, m); err != nil {
		return nil, err
	}
	return append(writeNote(m, r.resource(), noteKey, r), control.Reserve(r.Name, r.ID)), nil
}

// place checks the name and the settings of the new topic, and assigns its replicas.
func (r *topicRestore) place(s control.Settings, m *metadata.Image) error {
	if refusal := control.PlaceRestoredTopic(m, s, &r.RestoredTopic, r.Outcome.Partitions, bucket.NewID()); refusal != nil {
		return errors.New(refusal.Message)
	}
	return nil
}

// findDeleted fills in what the note of a deletion has, and returns the point with the topic's last rows.
// A mere check does not order that point, and gets nil if there is none yet.
func (s *Service) findDeleted(ctx context.Context, b *bucket.Bucket, q *backupstatus.Request, r *topicRestore) (*bucket.Point, error) {
	d, err := chooseDeleted(s.Controller.Image(), q)
	isCheck := q.Action == backupstatus.ActionCheckUndelete
	if err == nil && d.Point.Number == 0 && !isCheck {
		if _, err = s.orderPoint(ctx, &order{}); err != nil {
			return nil, fmt.Errorf("the bucket does not have the last records of topic %s yet: %w", q.Name, err)
		}
		d, err = chooseDeleted(s.Controller.Image(), q)
	}
	if err != nil {
		return nil, err
	}
	if d.Point.Number == 0 && !isCheck {
		return nil, fmt.Errorf("the bucket does not have the last records of topic %s or of the coordinators yet, since a leader could not upload them: 'kraftgo bucket status' has the reason. "+
			"Try again: the backup waits for them until %s. A restart of that leader loses them",
			q.Name, d.At.Add(savingLimit).Format(time.RFC3339))
	}
	r.FromID, r.Settings, r.Replicas, r.Outcome.Partitions = d.ID, portableSettings(d.Settings), d.Replicas, d.Partitions
	r.IsStale = d.IsStale
	r.HasGroups, r.IsDeleted, r.IsNameReused, r.Before, r.IsIncomplete = true, true, d.IsNameReused, d.Before, !d.IsComplete
	if d.Point.Number == 0 {
		return nil, nil
	}
	return s.readCommittedPoint(ctx, b, d.Point)
}

// readCommittedPoint reads a point that the metadata names. Its object is written after the commit,
// and at the latest before the next point.
func (s *Service) readCommittedPoint(ctx context.Context, b *bucket.Bucket, name bucket.PointName) (*bucket.Point, error) {
	p, err := b.Point(ctx, name)
	if !errors.Is(err, bucket.ErrMissing) {
		return p, err
	}
	if _, err := s.orderPoint(ctx, &order{}); err != nil {
		return nil, fmt.Errorf("the bucket does not have point %d: %w", name.Number, err)
	}
	return b.Point(ctx, name)
}

func chooseDeleted(m *metadata.Image, q *backupstatus.Request) (*deletion, error) {
	all, err := readDeletions(m)
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(all, func(d *deletion) bool {
		return d.Topic != q.Name || q.DeletedID != "" && d.ID.String() != q.DeletedID
	})
	switch len(found) {
	case 0:
		return nil, errors.New("the backup has no such deleted topic: 'kraftgo topic undelete' without a name lists those that it has")
	case 1:
		return found[0], nil
	}
	// The newest is often an empty one that a client has created after the accident.
	return nil, fmt.Errorf("%d topics with the name %s were deleted: choose one with --id. 'kraftgo topic undelete' without a name lists them", len(found), q.Name)
}

// findInPoint fills in what a point's metadata has of a topic, and returns that point.
func findInPoint(ctx context.Context, b *bucket.Bucket, q *backupstatus.Request, r *topicRestore) (*bucket.Point, error) {
	p, err := b.Choose(ctx, q.Point, q.At)
	if err != nil {
		return nil, err
	}
	content, err := ReadContent(ctx, b, p)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{}
	for _, record := range content.Records { // a topic comes before its partitions
		switch record := record.(type) {
		case *metadata.TopicRecord:
			if record.Name == q.Name {
				r.FromID, r.Replicas = record.ID, record.TargetReplicas
			}
		case *metadata.PartitionRecord:
			if record.Topic == r.FromID {
				r.Outcome.Partitions, r.Replicas = r.Outcome.Partitions+1, max(r.Replicas, int16(len(record.Replicas)))
			}
		case *metadata.ConfigRecord:
			if record.Resource == (metadata.Resource{Type: metadata.ResourceTopic, Name: q.Name}) {
				settings[record.Name] = *record.Value
			}
		}
	}
	switch when := fmt.Sprintf("point %d of %s", p.Name.Number, p.Name.At().Format(time.RFC3339)); {
	case r.FromID.IsZero():
		return nil, fmt.Errorf("%s has no topic %.250q: choose a time at which it existed with --at", when, q.Name)
	case strings.EqualFold(strings.TrimSpace(settings[config.BackupEnable]), "false"):
		return nil, fmt.Errorf("%s has no records of topic %s, which had %s=false", when, q.Name, config.BackupEnable)
	}
	r.IsStale = !p.Name.IsExact
	if r.Settings, r.HasGroups = settings, r.Name == r.From; r.Name != r.From && settings["retention.ms"] != "-1" {
		// Otherwise the copy would lose its oldest records at once.
		settings["retention.ms"], r.Changed = "-1", map[string]string{"retention.ms": "-1"}
	}
	return p, nil
}

// measure fills in what the rows of the topic show.
func (r *topicRestore) measure(ctx context.Context, b *bucket.Bucket, p *bucket.Point) error {
	r.Point = p.Name
	rows, err := r.readRows(ctx, b, p)
	if err != nil {
		return err
	}
	var highest wire.LeaderEpoch
	for _, row := range rows {
		highest, r.Outcome.Offsets = max(highest, row.Epoch, row.End.LastEpoch), r.Outcome.Offsets+row.Offsets()
	}
	r.CopyEpoch = highest.NextRange(true)
	if r.LeaderEpoch = r.CopyEpoch.NextRange(false); r.CopyEpoch < 0 || r.LeaderEpoch < 0 {
		return fmt.Errorf("topic %s was restored or mirrored so often that its leader epochs are used up: restore the cluster beside this one, and use 'kraftgo topic copy'", r.From)
	}
	return nil
}

// readRows returns the rows of the topic in a point, by partition.
func (r *topicRestore) readRows(ctx context.Context, b *bucket.Bucket, p *bucket.Point) ([]bucket.Row, error) {
	rows, err := b.Table(ctx, p)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(row bucket.Row) bool { return row.Partition.Topic != r.FromID })
	if len(rows) != r.Outcome.Partitions {
		return nil, fmt.Errorf("point %d has %d partitions of topic %s, and should have %d: %w", p.Name.Number, len(rows), r.From, r.Outcome.Partitions, bucket.ErrDamaged)
	}
	slices.SortFunc(rows, func(a, b bucket.Row) int { return cmp.Compare(a.Partition.Partition, b.Partition.Partition) })
	return slices.Clone(rows), nil // without the memory of the other topics
}
