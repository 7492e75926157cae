package accesscmd

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// For each password, the table has a part of the error. If this is "", the password is accepted.
func TestWeakPasswordsAreRefused(t *testing.T) {
	t.Parallel()
	for password, want := range map[string]string{
		"": "is empty", "short": "5 characters", "aaaabbbbcccc": "3 different", "Alice-Smith": "name of the user", "alice-smith2026": "name of the user",
		"Password123!": "first that are guessed", "123456789": "first that are guessed", "two\nlines of text": "line break",
		"correct horse": "", "\u00e4\u00f6\u00fc\u00df-1234": "",
	} {
		err := syntax.CheckPassword("alice-smith", password)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got the error %v, want %q", password, err, want)
		}
	}
}

// The words of 'acl grant' become ACLs, or an error that says what is wrong.
func TestACLWords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		in   syntax.ACLWords
		want string // the ACLs, or the error
	}{
		{syntax.ACLWords{Words: strings.Fields("alice read,Describe topic orders-*")}, "User:alice may read topic orders-*; User:alice may describe topic orders-*"},
		{syntax.ACLWords{Words: strings.Fields("* all group *"), Deny: true}, "User:* may not do anything with group *"},
		{syntax.ACLWords{Words: strings.Fields("User:a write transactional-id x*"), Literal: true}, "User:a may write transactional-id x* --literal"},
		{syntax.ACLWords{Words: strings.Fields("a create-tokens user bob")}, "User:a may create-tokens user User:bob"},
		{syntax.ACLWords{Words: strings.Fields("a describe-tokens user *")}, "User:a may describe-tokens user *"},
		{syntax.ACLWords{Words: strings.Fields("a alter-configs cluster"), Host: "::1"}, "User:a may alter-configs cluster from ::1"},
		{syntax.ACLWords{Words: strings.Fields("a produce topic t"), Create: true}, "User:a may write topic t; User:a may describe topic t; User:a may create topic t"},
		{syntax.ACLWords{Words: strings.Fields("a consume topic t"), Group: "g*"}, "User:a may read topic t; User:a may describe topic t; User:a may read group g*"},
		{syntax.ACLWords{Words: strings.Fields("CN=a:b,O=c read topic t")}, "User:CN=a:b,O=c may read topic t"},
		{syntax.ACLWords{Words: strings.Fields("a consume topic t")}, "--group"},
		{syntax.ACLWords{Words: strings.Fields("a produce group g")}, "goes with a topic"},
		{syntax.ACLWords{Words: strings.Fields("a read topic t"), Create: true}, "--create goes with produce"},
		{syntax.ACLWords{Words: strings.Fields("a read topic t"), Host: "db1"}, "no names of hosts"},
		{syntax.ACLWords{Words: strings.Fields("a consume topic t"), IsForm: true}, "Give its name, or * for every one"},
		{syntax.ACLWords{Words: strings.Fields("a read topic t"), Group: "g", IsForm: true}, "a group goes with consume"},
		{syntax.ACLWords{Words: strings.Fields("a read topic t"), Host: "h", IsForm: true}, "the client's IP h: want"},
		{syntax.ACLWords{Words: strings.Fields("a raed topic t")}, "did you mean read?"},
		{syntax.ACLWords{Words: strings.Fields("a prodce topic t")}, "did you mean produce?"},
		{syntax.ACLWords{Words: strings.Fields("a consum topic t")}, "did you mean consume?"},
		{syntax.ACLWords{Words: strings.Fields("a subscribe topic t")}, "want all, produce, consume, read"},
		{syntax.ACLWords{Words: strings.Fields("a produce,delete topic t")}, "User:a may write topic t; User:a may describe topic t; User:a may delete topic t"},
		{syntax.ACLWords{Words: strings.Fields("a produce,consume topic t"), Group: "g"}, "User:a may write topic t; User:a may describe topic t; User:a may read topic t; User:a may read group g"},
		{syntax.ACLWords{Words: strings.Fields("a produce,consume topic t")}, "--group"},
		{syntax.ACLWords{Words: strings.Fields("a write group t")}, `no "write" on a group; want all, read`},
		{syntax.ACLWords{Words: strings.Fields("a read topics t")}, "did you mean topic?"},
		{syntax.ACLWords{Words: strings.Fields("a read topic")}, "which topic?"},
		{syntax.ACLWords{Words: strings.Fields("a describe cluster c")}, "left over"},
	} {
		list, err := c.in.ACLs()
		var texts []string
		for _, a := range list {
			texts = append(texts, a.String())
		}
		if got := strings.Join(texts, "; "); err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v:\ngot  %s, %v\nwant %s", c.in, got, err, c.want)
		}
	}
}
