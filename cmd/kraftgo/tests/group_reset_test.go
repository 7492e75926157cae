package tests

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

func TestResetOfAMisspeltGroupHasANote(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "u")
	for _, c := range []struct{ group, topic, want string }{
		{"billing", "t", "note: group billing does not exist, and is created\n"},
		{"billing", "u", ""},
		{"biling", "t", "note: group biling does not exist, and is created; did you mean billing?\n"},
	} {
		if _, stderr, code := sh.Run("", "group", "reset", c.group, "--topic", c.topic, "--to", "end", "--execute"); code != 0 || stderr != c.want {
			t.Errorf("%s in %s: exit %d, %q; want 0 and %q", c.group, c.topic, code, stderr, c.want)
		}
	}
	if _, stderr, _ := sh.Run("", "group", "reset", "new", "--from-group", "billing"); !strings.Contains(stderr, "group new does not exist, and --yes creates it\nnothing was changed; --yes sets") {
		t.Errorf("got %q, want the note in a preview too, and hints at --yes", stderr)
	}
}
