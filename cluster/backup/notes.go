package backup

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/backupstatus"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/storage/bucket"
)

// notes is the resource in the metadata with the notes of this package. Each is JSON.
var notes = metadata.Resource{Type: metadata.ResourceBackup}

const (
	pointKey    = "point"     // a committed
	writtenKey  = "written"   // a written
	problemKey  = "problem"   // why the last try took no point
	damageKey   = "damage"    // a backupstatus.Damage
	restoreKey  = "restore"   // a restoreNote
	restoredKey = "restored"  // when the restore of this cluster ended, in Unix milliseconds
	takeOverKey = "take-over" // a committed with the restored point, until this cluster has its own
	tieringKey  = "tiering"   // why the tiering needs an operator
	noteKey     = "note"      // in the other resources
)

// committed is the newest point of the cluster, and where it belongs.
type committed struct {
	Address  string        `json:"address"`
	Bucket   uint64        `json:"bucket,string"` // the id in the descriptor
	Point    *bucket.Point `json:"point"`
	Interval time.Duration `json:"interval"`
	Window   time.Duration `json:"window"`
}

// written is the newest point whose object is known to be in the bucket. A committed point cannot be
// restored before that, so the status does not show it.
type written struct {
	Bucket    uint64           `json:"bucket,string"`
	Name      bucket.PointName `json:"name"`
	LastExact bucket.PointName `json:"lastExact"`
	WhyLoose  []string         `json:"whyLoose,omitempty"`
}

// maxNotePart is below the limit of a record. A longer note goes on under the keys KEY.1, KEY.2 and so on.
const maxNotePart = 100 << 10

func partKey(key string, i int) string {
	if i == 0 {
		return key
	}
	return key + "." + strconv.Itoa(i)
}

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

// readNoteOf returns a note, or the zero value if there is none.
func readNoteOf[T any](m *metadata.Image, r metadata.Resource, key string) (note T) {
	var text []byte
	for i, values := 0, m.Config(r); values[partKey(key, i)] != ""; i++ {
		text = append(text, values[partKey(key, i)]...)
	}
	_ = json.Unmarshal(text, &note) // writeNote has written it
	return note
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

func readNote[T any](m *metadata.Image, key string) T { return readNoteOf[T](m, notes, key) }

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
	if at := readNote[int64](m, restoredKey); at != 0 {
		return time.UnixMilli(at)
	}
	return time.Time{}
}

// Status returns the state of the backup, as this broker's metadata has it.
func (s *Service) Status() backupstatus.Status {
	m := s.Controller.Image()
	out := backupstatus.Status{Now: s.Now().UTC(), Problem: readNote[string](m, problemKey), IsPaused: s.Settings.IsPausedByRestore(m)}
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
		return new(describePoint(n))
	}
	out.IsOn, out.Address, out.IntervalMs, out.WindowMs = true, c.Address, c.Interval.Milliseconds(), c.Window.Milliseconds()
	if w := readNote[written](m, writtenKey); w.Bucket == c.Bucket {
		out.Newest, out.NewestExact, out.Oldest, out.WhyLoose = describe(w.Name), describe(w.LastExact), describe(c.Point.Horizon), w.WhyLoose
		for _, mark := range c.Point.Marks {
			if mark.Point.Number <= w.Name.Number {
				out.Marks = append(out.Marks, backupstatus.Mark{Name: mark.Mark, Point: describePoint(mark.Point)})
			}
		}
	}
	out.TieredPartitions, out.TieringProblem = c.Point.Tiered, readNote[string](m, tieringKey)
	out.Damage = readNote[*backupstatus.Damage](m, damageKey)
	return out
}
