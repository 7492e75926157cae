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
		by, want          LetterAuthor
		wantTopic         string
	}{
		{"a topic is named", config.DeadLetterTopic, " dlq.a ", a, a, "dlq.a"},
		{"the same topic again", config.DeadLetterTopic, "dlq.a", b, a, ""},
		{"copies are turned on", config.DeadLettersCopy, "true", b, b, ""},
		{"another setting", "share.isolation.level", "read_committed", a, b, ""},
		{"another topic", config.DeadLetterTopic, "dlq.b", a, a, "dlq.b"},
		{"without ACLs", config.DeadLetterTopic, "dlq.c", nobody, nobody, "dlq.c"},
		{"the topic is removed", config.DeadLetterTopic, "", a, a, ""},
		{"both have their defaults", config.DeadLettersCopy, "false", a, nobody, ""},
	} {
		records := []metadata.Record{&metadata.ConfigRecord{Resource: group, Name: step.name, Value: &step.value}}
		if got := NewDeadLetterTopic(m, group, records); got != step.wantTopic {
			t.Errorf("%s: the new topic is %q, want %q", step.what, got, step.wantTopic)
		}
		records = append(records, NoteLetterAuthor(m, group, records, step.by)...)
		if m = m.With(records...); LetterAuthorOf(m, "g") != step.want {
			t.Errorf("%s: the author is %v, want %v", step.what, LetterAuthorOf(m, "g"), step.want)
		}
	}
	if left := m.ConfigResources(metadata.ResourceGroupNotes); len(left) > 0 {
		t.Errorf("the groups %q have notes, want none", left)
	}
}
