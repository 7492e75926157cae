package syntax

import (
	"fmt"
	"testing"
)

// A name that the command would take for a pattern, a flag or another principal must not widen the grant.
func TestAdviceHasOnlyNamesThatMeanThemselves(t *testing.T) {
	for _, c := range []struct {
		user   string
		groups []string
		want   string
	}{
		{"alice", []string{"a", "b"}, "[[alice read group a] [alice read group b]] true"},
		{"", []string{"a"}, "[[USER read group a]] false"},
		{"*", []string{"a"}, "[[USER read group a]] false"},
		{"Group:x", []string{"a"}, "[[User:Group:x read group a]] true"},
		{"alice", nil, "[[alice read group GROUP]] false"},
		{"alice", []string{"a*"}, "[[alice read group GROUP]] false"},
		{"alice", []string{"--deny"}, "[[alice read group GROUP]] false"},
	} {
		if got := fmt.Sprint(GrantNames{c.user, map[string][]string{"GROUP": c.groups}}.Arguments("read group GROUP")); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
