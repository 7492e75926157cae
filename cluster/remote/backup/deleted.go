package backup

import (
	"fmt"
	"math"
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
	// The name of a deleted topic's resource begins with savingPrefix until a point has its last records. Then it has
	// deletedPrefix and the number of that point, so that the oldest comes first.
	savingPrefix, deletedPrefix = "saving/", "deleted/"
	// maxDeleted bounds the notes of each kind. Older topics can still be restored from a point.
	maxDeleted = 10_000
	// tailLimit is how long the last records of a deleted topic wait for a point.
	tailLimit = 5 * time.Minute
	// savingInterval is the longest time between two points meanwhile. After savingLimit, a point takes what it gets.
	savingInterval, savingLimit = 30 * time.Second, tailLimit - time.Minute
)

// deletion is the note about a deleted topic.
type deletion struct {
	Topic      string            `json:"topic"`
	ID         wire.TopicID      `json:"id"`
	At         time.Time         `json:"at"`
	Settings   map[string]string `json:"settings,omitempty"`
	Partitions int               `json:"partitions"`
	Replicas   int16             `json:"replicas"`
	// Before is the newest point before the deletion. It has the offsets that groups have replaced since, in another topic with the name.
	Before bucket.PointName `json:"before"`

	// These are set until there is a Point: the last leader of each partition, and its epoch.
	Leaders []wire.BrokerID    `json:"leaders,omitempty"`
	Epochs  []wire.LeaderEpoch `json:"epochs,omitempty"`

	Point      bucket.PointName `json:"point,omitzero"` // has the topic's last rows
	IsComplete bool             `json:"complete,omitempty"`
	Offsets    int64            `json:"offsets,omitempty"`
	// IsStale says that Point may lack records that the internal topics had at the deletion.
	IsStale bool `json:"stale,omitempty"`
	// IsNameReused says that another topic has had the name before Point. Records that lack a topic's id may be about that one.
	IsNameReused bool `json:"nameReused,omitempty"`
}

func (d *deletion) resource() metadata.Resource {
	if d.Point.Number == 0 {
		return noteResource(savingPrefix + d.ID.String())
	}
	return noteResource(deletedName(d.Point.Number) + d.ID.String())
}

func deletedName(point int64) string { return fmt.Sprintf("%s%012d/", deletedPrefix, point) }

func (d *deletion) partition(i int) wire.TopicIDPartition {
	return wire.TopicIDPartition{Topic: d.ID, Partition: wire.Partition(i)}
}

func (d *deletion) describe(window time.Duration) backupstatus.DeletedTopic {
	out := backupstatus.DeletedTopic{Topic: d.Topic, ID: d.ID.String(), DeletedAt: d.At, KeptUntil: d.At.Add(window), Partitions: d.Partitions, Offsets: d.Offsets, State: backupstatus.Incomplete}
	if d.Point.Number == 0 {
		out.State = backupstatus.Saving
	} else if d.IsComplete {
		out.State = backupstatus.Complete
	}
	return out
}

// IsSaving reports whether a topic is deleted, and no point has its last records yet. Groups keep their positions in it
// meanwhile, so that this point has these too.
func IsSaving(m *metadata.Image, id wire.TopicID) bool {
	return m.Config(noteResource(savingPrefix+id.String())) != nil
}

// EndsSaving reports whether a record ends the time in which [IsSaving] is true for a topic.
func EndsSaving(r metadata.Record) bool {
	c, ok := r.(*metadata.ConfigRecord)
	return ok && c.Resource.Type == metadata.ResourceBackup && c.Value == nil && strings.HasPrefix(c.Resource.Name, savingPrefix)
}

// readDeletions returns all deleted topics. Those that are being saved come last.
func readDeletions(m *metadata.Image) ([]*deletion, error) {
	deleted, err := deletedNotes.All(m)
	if err != nil {
		return nil, err
	}
	saving, err := savingNotes.All(m)
	return append(deleted, saving...), err
}

// portableSettings returns those settings of a topic that do not name brokers or partitions.
func portableSettings(settings map[string]string) map[string]string {
	out := map[string]string{}
	for name, value := range settings {
		if config.IsExported(config.Topic, name) {
			out[name] = value
		}
	}
	return out
}

// NoteDeletions returns the records by which topics can be undeleted. They are committed with the deletion.
func (s *Service) NoteDeletions(m *metadata.Image, ids []wire.TopicID) (out []metadata.Record) {
	noted, err := pointNote.Read(m, "")
	last := noted.Point
	if err != nil {
		last = &bucket.Point{} // there is a backup, so the topic is saved, but without a point before it
	}
	if last == nil || len(ids) == 0 {
		return nil
	}
	room := maxDeleted - len(noteResources(m, savingPrefix))
	for _, id := range ids {
		t := m.TopicByID(id)
		if t == nil || room <= 0 || control.InternalTopic(t.Name) || s.Settings.TopicText(m, t.Name, config.BackupEnable) == "false" {
			continue
		}
		d := &deletion{
			Topic: t.Name, ID: id, At: s.Now().UTC(), Partitions: len(t.Partitions), Replicas: max(t.TargetReplicas, 1), Before: last.Name,
			Settings: portableSettings(m.Config(metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name})),
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			d.Leaders, d.Epochs, d.Replicas = append(d.Leaders, p.Leader), append(d.Epochs, p.LeaderEpoch), max(d.Replicas, int16(len(p.Replicas)-len(p.Removing)))
		}
		out, room = append(out, writeNote(m, d.resource(), noteKey, d)...), room-1
	}
	return out
}

// askForTails adds the partitions of deleted topics to the rows that their last leaders get, and returns the ids of these topics.
func (a *attempt) askForTails(m *metadata.Image, add func(leader wire.BrokerID, row bucket.Row)) (ids []wire.TopicID) {
	for _, d := range a.saving {
		ids = append(ids, d.ID)
		for i, leader := range d.Leaders {
			if b := m.Broker(leader); b != nil && !b.Fenced {
				row := a.rowOf(d.partition(i))
				row.Epoch = d.Epochs[i]
				add(leader, row)
			}
		}
	}
	return ids
}

// deletedRows returns the rows of the deleted topics that no point has completely. It chooses those for which this point
// is the last: all their records are in, or cannot come any more.
func (a *attempt) deletedRows(uploaded map[wire.TopicIDPartition]bucket.Row) (rows []bucket.Row, _ error) {
	isBehind, isGone := map[wire.TopicIDPartition]bool{}, map[wire.TopicIDPartition]bool{}
	for _, p := range a.brokers {
		for _, id := range p.answer.Behind {
			isBehind[id] = true
		}
		for _, id := range p.unsteady {
			isGone[id] = true
		}
	}
	wasAsked := map[wire.TopicID]bool{}
	for _, d := range a.saving {
		wasAsked[d.ID] = true
	}
	saving, err := savingNotes.All(a.image)
	if err != nil {
		return nil, err
	}
	withName, err := countRecentNames(a.image, saving)
	if err != nil {
		return nil, err
	}
	for _, d := range saving {
		d.IsComplete, d.IsNameReused = true, withName[d.Topic] > 1 || a.image.Topic(d.Topic) != nil
		mayWait := a.at.Sub(d.At).Abs() < savingLimit
		d.IsStale = a.isInternalStale
		mayImprove := !wasAsked[d.ID] || d.IsStale && mayWait
		for i := range d.Partitions {
			id := d.partition(i)
			row, ok := uploaded[id]
			if !ok {
				row = a.rowOf(id)
			}
			if !ok || isBehind[id] {
				d.IsComplete, mayImprove = false, mayImprove || !isGone[id] && d.Leaders[i] != wire.NoBroker && mayWait
			}
			rows, d.Offsets = append(rows, row), d.Offsets+row.Offsets()
		}
		if !mayImprove {
			a.saved = append(a.saved, d)
		}
	}
	return rows, nil
}

// countRecentNames counts the names of the topics that are being saved, and of those that were saved since the first of them was deleted.
func countRecentNames(m *metadata.Image, saving []*deletion) (map[string]int, error) {
	counts, first := map[string]int{}, int64(math.MaxInt64)
	for _, d := range saving {
		counts[d.Topic], first = counts[d.Topic]+1, min(first, d.Before.Number)
	}
	for _, r := range noteResources(m, deletedPrefix) {
		if saving != nil && r.Name >= deletedName(first+1) {
			d, err := deletedNotes.Read(m, r.Name)
			if err != nil {
				return nil, err
			}
			counts[d.Topic]++
		}
	}
	return counts, nil
}

// settleDeletions returns the changes of the notes that are committed with a point.
func settleDeletions(m *metadata.Image, p *bucket.Point, saved []*deletion) (out []metadata.Record) {
	kept := noteResources(m, deletedPrefix)
	for i, r := range kept {
		// The first point is that of another bucket.
		if r.Name < deletedName(p.Horizon.Number) || p.Name.Number == 1 || len(kept)-i+len(saved) > maxDeleted {
			if _, err := deletedNotes.Read(m, r.Name); err == nil {
				out = append(out, removeResource(m, r)...)
			}
		}
	}
	for _, d := range saved {
		done := *d
		done.Point, done.Leaders, done.Epochs = p.Name, nil, nil
		out = append(append(out, removeResource(m, d.resource())...), writeNote(m, done.resource(), noteKey, done)...)
	}
	return out
}
