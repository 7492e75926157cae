package control

import (
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func TestAuthorOfDeadLettersIsNoted(t *testing.T) {
	group, m := metadata.Resource{Type: metadata.ResourceGroup, Name: "g"}, metadata.NewState().Image()
	nobody, a, b := LetterAuthor{}, LetterAuthor{"User:a", "10.0.0.1", `["staff"]`}, LetterAuthor{"User:b", "10.0.0.2", ""}
	for _, step := range []struct {
		what, name, value string
		level             int16
		by, want          LetterAuthor
		wantTopic         string
	}{
		{"below the level", config.DeadLetterTopic, " dlq.a ", 3, a, nobody, "dlq.a"},
		{"the same topic again", config.DeadLetterTopic, "dlq.a", 4, b, nobody, ""},
		{"copies are turned on", config.DeadLettersCopy, "true", 4, a, a, ""},
		{"another setting", "share.isolation.level", "read_committed", 4, b, a, ""},
		{"another topic", config.DeadLetterTopic, "dlq.b", 4, b, b, "dlq.b"},
		{"without ACLs", config.DeadLetterTopic, "dlq.c", 4, nobody, nobody, "dlq.c"},
		{"the topic is removed", config.DeadLetterTopic, "", 4, a, a, ""},
		{"both have their defaults", config.DeadLettersCopy, "false", 4, a, nobody, ""},
	} {
		m = m.With(&metadata.Feature{Name: metadata.VersionFeature, Level: step.level})
		records := []metadata.Record{&metadata.ConfigRecord{Resource: group, Name: step.name, Value: &step.value}}
		if got := NewDeadLetterTopic(m, group, records); got != step.wantTopic {
			t.Errorf("%s: the new topic is %q, want %q", step.what, got, step.wantTopic)
		}
		records = append(records, NoteLetterAuthor(m, group, records, step.by)...)
		if err := metadata.CheckLevel(m, records); err != nil {
			t.Errorf("%s: %v", step.what, err)
		}
		if m = m.With(records...); LetterAuthorOf(m, "g") != step.want {
			t.Errorf("%s: the author is %v, want %v", step.what, LetterAuthorOf(m, "g"), step.want)
		}
	}
	if left := m.ConfigResources(metadata.ResourceGroupNotes); len(left) > 0 {
		t.Errorf("the groups %q have notes, want none", left)
	}
}
