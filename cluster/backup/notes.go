package backup

import (
	"encoding/json"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// notes is the resource in the metadata with the notes of this package. Each is JSON.
var notes = metadata.Resource{Type: metadata.ResourceBackup}

const (
	pointKey    = "point"    // a committed
	problemKey  = "problem"  // why the last try took no point
	restoreKey  = "restore"  // a restoreNote
	restoredKey = "restored" // when the restore of this cluster ended, in Unix milliseconds
)

// committed is the newest point of the cluster, and where it belongs.
type committed struct {
	Address  string        `json:"address"`
	Bucket   uint64        `json:"bucket,string"` // the id in the descriptor
	Point    *bucket.Point `json:"point"`
	Interval time.Duration `json:"interval"`
	Window   time.Duration `json:"window"`
}

// readNote returns a note, or the zero value if there is none.
func readNote[T any](m *metadata.Image, key string) (note T) {
	_ = json.Unmarshal([]byte(m.Config(notes)[key]), &note) // setNote has written it
	return note
}

func setNote(key string, note any) metadata.Record {
	text, _ := json.Marshal(note) // never fails for the types of notes
	return &metadata.ConfigRecord{Resource: notes, Name: key, Value: new(string(text))}
}

func removeNotes(m *metadata.Image, keys ...string) (out []metadata.Record) {
	for _, key := range keys {
		if _, ok := m.Config(notes)[key]; ok {
			out = append(out, &metadata.ConfigRecord{Resource: notes, Name: key})
		}
	}
	return out
}

// RestoredAt returns when the restore of a cluster ended, or the zero time if it was not restored.
func RestoredAt(m *metadata.Image) time.Time {
	if at := readNote[int64](m, restoredKey); at != 0 {
		return time.UnixMilli(at)
	}
	return time.Time{}
}

// Status returns the state of the backup, as this broker's metadata has it.
func (s *Service) Status() backupstatus.Status {
	m := s.Controller.Image()
	out := backupstatus.Status{Now: time.Now().UTC(), Problem: readNote[string](m, problemKey), IsPaused: s.Settings.IsPausedByRestore(m)}
	c := readNote[committed](m, pointKey)
	if c.Point == nil {
		switch _, err := s.openBucket(); {
		case err == errNoBucket:
			out.IsOn = out.Problem != ""
		case m.Level() < metadata.LevelOfBackups:
			out.IsOn, out.Problem = true, "the backup begins after 'kraftgo cluster upgrade finalize'"
		default:
			out.IsOn = true
		}
		return out
	}
	describe := func(n bucket.PointName) *backupstatus.Point {
		if n.Number == 0 {
			return nil
		}
		return &backupstatus.Point{Number: n.Number, Time: n.At(), IsExact: n.IsExact}
	}
	out.IsOn, out.Address, out.IntervalMs, out.WindowMs, out.WhyLoose = true, c.Address, c.Interval.Milliseconds(), c.Window.Milliseconds(), c.Point.WhyLoose
	out.Newest, out.NewestExact, out.Oldest = describe(c.Point.Name), describe(c.Point.LastExact), describe(c.Point.Horizon)
	return out
}
