package mirror

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/control"
)

var (
	definitionNote = annotation.JSON[definition](annotation.MirrorDefinition)
	abortedNote    = annotation.JSON[[]mirrors.Transaction](annotation.Aborted)
	copiedNote     = annotation.New(annotation.Copied, func(at annotation.Place, _ string) (bool, error) { return true, checkEntry(at.Resource) })
	removedNote    = annotation.New(annotation.Removed, func(at annotation.Place, text string) (time.Time, error) {
		removedAt, err := time.Parse(time.RFC3339, text)
		return removedAt, cmp.Or(err, checkEntry(at.Resource))
	})

	// A mirror does nothing while one of its notesOfCopies cannot be read.
	notesOfCopies = annotation.Set{
		definitionNote, annotation.UnawaitedTopics, annotation.MirroredID, annotation.SourceID, annotation.Switch, annotation.Ends,
		annotation.Audit, annotation.SourceEpochs, annotation.UnawaitedPartitions, abortedNote,
	}
	notesOfAccess = annotation.Set{copiedNote, removedNote}
)

// Notes has the notes that this package decodes.
var Notes = annotation.Set{notesOfCopies, notesOfAccess, annotation.SourceDefaults}

// IsWhole is for [annotation.JSON].
func (d *definition) IsWhole() bool { return len(d.Servers) > 0 }

// checkEntry returns an error if the entry in a name from [accessNote] cannot be read.
func checkEntry(resource string) error {
	_, rest, _ := strings.Cut(resource, "/")
	kind, text, _ := strings.Cut(rest, "/")
	switch kind {
	case "acl":
		return json.Unmarshal([]byte(text), new(metadata.ACL))
	case "quota":
		return json.Unmarshal([]byte(text), new(quotaName))
	case "group":
		return json.Unmarshal([]byte(text), new(groupSetting))
	}
	return nil // only a later release uses it
}

// firstOfMirror returns the first of some unreadable notes that belongs to a mirror, or nil.
func firstOfMirror(m *metadata.Image, mirror string, unreadable []*annotation.Error) error {
	for _, e := range unreadable {
		owner, _, _ := strings.Cut(e.At.Resource, "/")
		if e.Kind.Type == metadata.ResourceMirroredTopic {
			owner = m.Config(noteResource(e.At.Resource))[control.MirrorKey]
		}
		if owner == mirror {
			return fmt.Errorf("%w; see 'kraftgo cluster health'", e)
		}
	}
	return nil
}

// checkedImage is an image with those of its notesOfCopies that cannot be read.
type checkedImage struct {
	image      *metadata.Image
	unreadable []*annotation.Error
}

// checkNotes returns an error if a note of a mirror or of its topics cannot be read. It is called
// before every step, so the notes of an image are decoded only once.
func (s *Service) checkNotes(m *metadata.Image, mirror string) error {
	checked := s.checked.Load()
	if checked == nil || checked.image != m {
		checked = &checkedImage{m, notesOfCopies.Unreadable(m)}
		s.checked.Store(checked)
	}
	return firstOfMirror(m, mirror, checked.unreadable)
}

// workingDefinition is readDefinition for the work of a mirror, which needs all its notes.
func (s *Service) workingDefinition(m *metadata.Image, name string) *definition {
	d := readDefinition(m, name)
	if d == nil {
		return nil
	}
	if err := s.checkNotes(m, name); err != nil {
		d.IsPaused, d.unreadable = true, err
	}
	return d
}
