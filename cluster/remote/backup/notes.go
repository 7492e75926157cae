package backup

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/report/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// notes is the resource in the metadata with the notes of this package. Each is JSON.
var notes = metadata.Resource{Type: metadata.ResourceBackup}

var (
	pointKey    = annotation.Point.Key          // a committed
	writtenKey  = annotation.Written.Key        // a written
	problemKey  = annotation.BackupProblem.Key  // why the last try took no point
	damageKey   = annotation.Damage.Key         // a backupstatus.Damage
	restoreKey  = annotation.Restore.Key        // a restoreNote
	restoredKey = annotation.RestoredAt.Key     // when the restore of this cluster ended, in Unix milliseconds
	takeOverKey = annotation.TakeOver.Key       // a committed with the restored point, until this cluster has its own
	tieringKey  = annotation.TieringProblem.Key // why the tiering needs an operator
	noteKey     = annotation.Deleted.Key        // in the other resources
)

var (
	pointNote          = annotation.JSON[committed](annotation.Point)
	takeOverNote       = annotation.JSON[committed](annotation.TakeOver)
	writtenNote        = annotation.JSON[written](annotation.Written)
	damageNote         = annotation.JSON[*backupstatus.Damage](annotation.Damage)
	clusterRestoreNote = annotation.JSON[restoreNote](annotation.Restore)
	savingNotes        = annotation.JSON[deletion](annotation.Saving)
	deletedNotes       = annotation.JSON[deletion](annotation.Deleted)
	topicRestoreNotes  = annotation.JSON[topicRestore](annotation.TopicRestore)

	// notesOfPoints has all that a new point reads, replaces or removes.
	notesOfPoints = annotation.Set{
		pointNote, takeOverNote, writtenNote, damageNote, annotation.BackupProblem, annotation.TieringProblem, savingNotes, deletedNotes, topicRestoreNotes,
	}
)

// Notes has the notes that this package decodes.
var Notes = annotation.Set{notesOfPoints, clusterRestoreNote, annotation.RestoredAt}

// These methods are for [annotation.JSON].

func (c *committed) IsWhole() bool    { return c.Point != nil }
func (n *restoreNote) IsWhole() bool  { return n.Address != "" }
func (r *topicRestore) IsWhole() bool { return r.State != "" && !r.ID.IsZero() }

func (d *deletion) IsWhole() bool {
	hasLeaders := len(d.Leaders) == d.Partitions && len(d.Epochs) == d.Partitions
	return !d.ID.IsZero() && (d.Point.Number != 0 || hasLeaders)
}

// committed is the newest point of the cluster, and where it belongs.
type committed struct {
	Address  string        `json:"address"`
	Bucket   uint64        `json:"bucket,string"` // the id in the descriptor
	Point    *bucket.Point `json:"point"`
	Interval time.Duration `json:"interval"`
	Window   time.Duration `json:"window"`

	Recoveries int64 `json:"recoveries,omitempty"` // of the metadata, before the point
	// Forgotten is the newest point before the last recovery, if the cluster had to adopt it, while it is kept.
	Forgotten bucket.PointName       `json:"forgotten,omitzero"`
	GivenUp   []backupstatus.GivenUp `json:"givenUp,omitempty"`

	// SkipsDamage is set in the note of a take-over whose logs may differ from the chains of Point.
	SkipsDamage bool `json:"skipsDamage,omitempty"`
}

// written is the newest point whose object is known to be in the bucket. A committed point cannot be
// restored before that, so the status does not show it.
type written struct {
	Bucket    uint64           `json:"bucket,string"`
	Name      bucket.PointName `json:"name"`
	LastExact bucket.PointName `json:"lastExact"`
	WhyLoose  []string         `json:"whyLoose,omitempty"`

	Upkeep backupstatus.Maintenance `json:"upkeep,omitzero"`
}

// maxNotePart is below the limit of a record. A longer note goes on under the keys KEY.1, KEY.2 and so on.
const maxNotePart = 100 << 10

func partKey(key string, i int) string { return annotation.PartKey(key, i) }

// noteResource returns a resource that has a single note, under noteKey.
func noteResource(name string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceBackup, Name: name}
}

// noteResources returns the resources whose names have a prefix, sorted.
func noteResources(m *metadata.Image, prefix string) (out []metadata.Resource) {
	for _, name := range m.ConfigResources(metadata.ResourceBackup) {
		if strings.HasPrefix(name, prefix) {
			out = append(out, noteResource(name))
		}
	}
	return out
}

// state has the notes about the backup as a whole. An absent one has its zero value.
type state struct {
	last, takeOver   committed
	written          written
	damage           *backupstatus.Damage
	problem, tiering string
}

func readState(m *metadata.Image) (s state, _ error) {
	var errs [6]error
	s.last, errs[0] = pointNote.Read(m, "")
	s.takeOver, errs[1] = takeOverNote.Read(m, "")
	s.written, errs[2] = writtenNote.Read(m, "")
	s.damage, errs[3] = damageNote.Read(m, "")
	s.problem, errs[4] = annotation.BackupProblem.Read(m, "")
	s.tiering, errs[5] = annotation.TieringProblem.Read(m, "")
	return s, cmp.Or(errs[:]...)
}

// writeNote returns the records that replace a note, or remove it if the new one is nil. m is nil for a new cluster.
func writeNote(m *metadata.Image, r metadata.Resource, key string, note any) (out []metadata.Record) {
	if note != nil {
		text, _ := json.Marshal(note) // never fails for the types of notes
		for part := range slices.Chunk(text, maxNotePart) {
			out = append(out, &metadata.ConfigRecord{Resource: r, Name: partKey(key, len(out)), Value: new(string(part))})
		}
	}
	for m != nil && m.Config(r)[partKey(key, len(out))] != "" {
		out = append(out, &metadata.ConfigRecord{Resource: r, Name: partKey(key, len(out))})
	}
	return out
}

func setNote(m *metadata.Image, key string, note any) []metadata.Record {
	return writeNote(m, notes, key, note)
}

func removeNotes(m *metadata.Image, keys ...string) (out []metadata.Record) {
	for _, key := range keys {
		out = append(out, setNote(m, key, nil)...)
	}
	return out
}

func removeResource(m *metadata.Image, r metadata.Resource) []metadata.Record {
	return writeNote(m, r, noteKey, nil)
}

// RestoredAt returns when the restore of a cluster ended, or the zero time if it was not restored.
func RestoredAt(m *metadata.Image) time.Time {
	at, err := annotation.RestoredAt.Read(m, "")
	if err != nil {
		// The latest possible time makes sure that no transaction commits which the restore has cut.
		return time.Now()
	}
	if at != 0 {
		return time.UnixMilli(at)
	}
	return time.Time{}
}

// Status returns the state of the backup, as this broker's metadata has it.
func (s *Service) Status() backupstatus.Status {
	m := s.Controller.Image()
	noted, err := readState(m)
	out := backupstatus.Status{Now: s.Now().UTC(), Problem: noted.problem, IsPaused: s.Settings.IsPausedByRestore(m)}
	if err != nil {
		out.IsOn, out.Problem = true, err.Error()
		return out
	}
	c := noted.last
	out.Lacking = s.ownLack(m, c)
	if c.Point == nil {
		switch _, err := s.openBucket(); {
		case err == errNoBucket:
			out.IsOn = out.Problem != ""
			out.IsOffSinceRestore = !out.IsOn && s.address() == "" && !RestoredAt(m).IsZero()
		default:
			out.IsOn = true
			if problem := s.startProblem.Load(); problem != nil {
				out.Problem = *problem
			}
		}
		return out
	}
	describe := func(n bucket.PointName) *backupstatus.Point {
		if n.Number == 0 {
			return nil
		}
		return new(describePoint(n))
	}
	out.IsOn, out.Address, out.IntervalMs, out.WindowMs = true, c.Address, c.Interval.Milliseconds(), c.Window.Milliseconds()
	if w := noted.written; w.Bucket == c.Bucket {
		out.Newest, out.NewestExact, out.Oldest, out.WhyLoose = describe(w.Name), describe(w.LastExact), describe(c.Point.Horizon), w.WhyLoose
		for _, mark := range c.Point.Marks {
			if mark.Point.Number <= w.Name.Number {
				out.Marks = append(out.Marks, backupstatus.Mark{Name: mark.Mark, Point: describePoint(mark.Point)})
			}
		}
	}
	out.GivenUp = c.GivenUp
	out.TieredPartitions, out.TieringProblem = c.Point.Tiered, noted.tiering
	out.Damage = noted.damage
	out.Maintenance = noted.written.upkeepOf(c.Bucket)
	return out
}
