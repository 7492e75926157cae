package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/report/admincall"
	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/quorum"
)

const maxRequestBytes = 64 << 10

// Caller is the client of a request.
type Caller struct {
	MayAlter    bool // the cluster
	MayDescribe func(topic string) bool
	Audit       func(what string, details ...any)
}

// metadataError is the failure of a change of the metadata. The client gets it as an error code, and may send its
// request again.
type metadataError struct{ error }

func (e metadataError) Unwrap() error { return e.error }

// ServeClient serves a [backupstatus.Request] on the controller. Request and response are JSON. An error is one of the
// quorum; the response has all other refusals.
func (s *Service) ServeClient(ctx context.Context, request string, by Caller) (string, error) {
	var q backupstatus.Request
	var a backupstatus.Response
	var err error
	if len(request) <= maxRequestBytes {
		q, err = admincall.Backup.Request.Decode(request)
	}
	switch m := s.Controller.Image(); {
	case len(request) > maxRequestBytes || err != nil:
		err = fmt.Errorf("a request about the backup must be JSON of at most %d bytes", maxRequestBytes)
	case q.Action != backupstatus.ActionList && !by.MayAlter:
		err = errors.New("this request may only ask for a list")
	case !s.Controller.IsActive():
		err = metadataError{quorum.ErrNotLeader}
	case q.Action == backupstatus.ActionList:
		a, err = s.list(m, &q, by)
	case q.Action == backupstatus.ActionCancel:
		err = s.cancelRestore(ctx, q.Name, by)
	case q.Action == backupstatus.ActionAdopt:
		by.Audit("adoption of the bucket requested", "force", q.IsForced)
		o := &order{adopts: true, isForced: q.IsForced}
		if _, err = s.orderPoint(ctx, o); err == nil {
			a.Adopted = new(describePoint(o.parent))
		}
	case m.Config(notes)[pointKey] == "":
		err = errors.New("this cluster has no point of a backup: 'kraftgo bucket status' shows why")
	default:
		a, err = s.change(ctx, &q, by)
	}
	if failure := (metadataError{}); errors.As(err, &failure) {
		return "", failure.error
	}
	if err != nil {
		a = backupstatus.Response{Refusal: err.Error()}
	}
	return admincall.Backup.Response.Encode(a), nil
}

func (s *Service) change(ctx context.Context, q *backupstatus.Request, by Caller) (a backupstatus.Response, err error) {
	switch q.Action {
	case backupstatus.ActionPoint:
		by.Audit("point requested")
		point, err := s.orderPoint(ctx, &order{})
		return backupstatus.Response{Point: new(describePoint(point))}, err
	case backupstatus.ActionMark, backupstatus.ActionUnmark:
		if err := backupstatus.CheckMarkName(q.Name); err != nil {
			return a, err
		}
		if q.Action == backupstatus.ActionUnmark {
			by.Audit("removal of a mark requested", "mark", q.Name)
			_, err = s.orderPoint(ctx, &order{unmark: q.Name})
			return a, err
		}
		by.Audit("mark requested", "mark", q.Name)
		point, err := s.orderPoint(ctx, &order{mark: q.Name})
		return backupstatus.Response{Mark: &backupstatus.Mark{Name: q.Name, Point: describePoint(point)}}, err
	case backupstatus.ActionCheckUndelete, backupstatus.ActionCheckRestore:
		return a, s.checkRestore(ctx, q)
	case backupstatus.ActionUndelete, backupstatus.ActionRestore:
		r, err := s.beginRestore(ctx, q, by)
		if err != nil {
			return a, err
		}
		return backupstatus.Response{Restores: []backupstatus.TopicRestore{s.describeRestore(r)}}, nil
	}
	return a, fmt.Errorf("this broker does not know the action %.80q of a backup: upgrade it", q.Action)
}

func (s *Service) list(m *metadata.Image, q *backupstatus.Request, by Caller) (a backupstatus.Response, _ error) {
	mayKnow := func(topic string) bool { return by.MayAlter || by.MayDescribe(topic) }
	isWanted := func(topic string) bool { return (q.Name == "" || q.Name == topic) && mayKnow(topic) }
	addRestore := func(r *topicRestore) {
		if r == nil || !isWanted(r.Name) || !mayKnow(r.From) {
			return
		}
		shown := s.describeRestore(r)
		if !by.MayAlter { // these name groups, producers, other topics and the bucket
			shown.PausedTarget, shown.Schedules = "", nil
			if shown.SkippedGroups, shown.Aborted = nil, nil; shown.Problem != "" {
				shown.Problem = "the reason needs the permission alter on the cluster"
			}
		}
		a.Restores = append(a.Restores, shown)
	}
	if q.ID != "" {
		r, err := readRestore(m, q.ID)
		addRestore(r)
		return a, err
	}
	last, pointErr := pointNote.Read(m, "")
	deletions, deletionsErr := readDeletions(m)
	restores, restoresErr := readRestores(m)
	if err := cmp.Or(pointErr, deletionsErr, restoresErr); err != nil {
		return a, err
	}
	for _, d := range deletions {
		if isWanted(d.Topic) {
			a.Deleted = append(a.Deleted, d.describe(last.Window))
		}
	}
	for _, r := range restores {
		addRestore(r)
	}
	slices.SortStableFunc(a.Deleted, func(a, b backupstatus.DeletedTopic) int { return b.DeletedAt.Compare(a.DeletedAt) })
	return a, nil
}

// changeMetadata makes a change. If plan returns an error, nothing is changed.
func (s *Service) changeMetadata(ctx context.Context, plan func(*metadata.Image) ([]metadata.Record, error)) (refusal error) {
	if err := s.Controller.Change(ctx, func(m *metadata.Image) (records []metadata.Record) {
		if records, refusal = plan(m); refusal != nil {
			return nil
		}
		return records
	}); err != nil {
		return metadataError{err}
	}
	return refusal
}
