package control

import (
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/annotation"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// Brokers write dead letters without a client, so the settings of a group could move records to where their
// author may not write, from where it may not read. Therefore the controller notes the client that last changed
// them, and the letters have content only from topics that this client may read.

// LetterAuthor is the client that last changed a group's dead letter topic, or whether its letters copy records.
// The zero value means that no ACLs were enforced then, or that the cluster did not note authors yet.
type LetterAuthor struct {
	Principal string // as in an ACL
	Host      string
	Groups    string // the groups of users that the client was in, as a list in JSON; "": none
}

var (
	authorPrincipalNote = annotation.AuthorPrincipal.Key
	authorHostNote      = annotation.AuthorHost.Key
	authorGroupsNote    = annotation.AuthorGroups.Key
)

func notesOfGroup(group string) metadata.Resource {
	return metadata.Resource{Type: metadata.ResourceGroupNotes, Name: group}
}

// LetterAuthorOf returns the author of a group's settings for dead letters.
func LetterAuthorOf(m *metadata.Image, group string) LetterAuthor {
	notes := m.Config(notesOfGroup(group))
	return LetterAuthor{notes[authorPrincipalNote], notes[authorHostNote], notes[authorGroupsNote]}
}

// letterSettings are the values in force of the two settings.
type letterSettings struct {
	topic  string
	copies bool
}

// letterSettingsAfter returns the settings of a resource after some records. They are zero unless it is a group.
func letterSettingsAfter(m *metadata.Image, r metadata.Resource, records []metadata.Record) letterSettings {
	if r.Type != metadata.ResourceGroup {
		return letterSettings{}
	}
	value := func(name string) string {
		v := m.Config(r)[name]
		for _, record := range records {
			if c, ok := record.(*metadata.ConfigRecord); ok && c.Resource == r && c.Name == name {
				if v = ""; c.Value != nil {
					v = *c.Value
				}
			}
		}
		return strings.TrimSpace(v)
	}
	return letterSettings{value(config.DeadLetterTopic), strings.EqualFold(value(config.DeadLettersCopy), "true")}
}

// NewDeadLetterTopic returns the dead letter topic that planned records give to a resource, or "" if they do not
// change or only remove it. Their author must have the right to write to it.
func NewDeadLetterTopic(m *metadata.Image, r metadata.Resource, records []metadata.Record) string {
	if after := letterSettingsAfter(m, r, records); after.topic != letterSettingsAfter(m, r, nil).topic {
		return after.topic
	}
	return ""
}

// NoteLetterAuthor returns the records that must be in one change with the planned settings of a resource. There
// are none unless a group's settings for dead letters change.
func NoteLetterAuthor(m *metadata.Image, r metadata.Resource, records []metadata.Record, by LetterAuthor) (notes []metadata.Record) {
	after := letterSettingsAfter(m, r, records)
	if after == letterSettingsAfter(m, r, nil) {
		return nil
	}
	if after == (letterSettings{}) {
		by = LetterAuthor{}
	}
	old := LetterAuthorOf(m, r.Name)
	for _, n := range []struct{ name, old, value string }{
		{authorPrincipalNote, old.Principal, by.Principal}, {authorHostNote, old.Host, by.Host}, {authorGroupsNote, old.Groups, by.Groups},
	} {
		if record := (&metadata.ConfigRecord{Resource: notesOfGroup(r.Name), Name: n.name}); n.value != n.old {
			if n.value != "" {
				record.Value = &n.value
			}
			notes = append(notes, record)
		}
	}
	return notes
}
