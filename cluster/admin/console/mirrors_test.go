package console

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
)

func TestAMirrorSuggestsOnlyUsersThatCanBeAdded(t *testing.T) {
	for user, want := range map[string]string{"ann": "add the user", "*": "cannot have the name *", "User:ann": "has no User: before it"} {
		c, err := mirrorOmissions(t.Context(), mirrors.Mirror{MissingUsers: []string{user}})
		if err != nil {
			t.Fatal(err)
		}
		if reason := c.Table.Rows[0][2].Text; !strings.Contains(reason, want) {
			t.Errorf("the reason for %s is %q, want one with %q", user, reason, want)
		}
	}
}
