package declare

import (
	"os"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

func TestAnExportIsWrittenAsItWasRead(t *testing.T) {
	sample, err := os.ReadFile("testdata/cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got := yamlOf(t, mustLoad(t, string(sample))); got != string(sample) {
		t.Errorf("got\n%s\nwant\n%s", got, sample)
	}
}

// Any name that a client has chosen comes back as it was, and the file is safe for a terminal.
func FuzzNamesSurvive(f *testing.F) {
	for _, name := range []string{"null", "~", "<<", "no", "1e3", "*", "a*", "a ", " a", "a: b #c", "a\nb", "\x1b[2J", "\u202eab", "\U000e0041", "\u201cx", "\xff", "User:x", "Group:x"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if name == "" {
			return
		}
		literal := access.ACL{Principal: "User:" + name, Operation: auth.Read, Type: auth.Group, Name: name, Host: access.AnyHost}
		prefixed := literal
		prefixed.Prefix = true
		text := yamlOf(t, &State{
			has: map[Section]bool{Groups: true, ACLs: true}, acls: []acl{{ACL: literal}, {ACL: prefixed}},
			groups: []group{{name: name, settings: []setting{{name: "other", value: name}}}},
		})
		if !escape.IsVisible(strings.ReplaceAll(text, "\n", "")) {
			t.Errorf("%q has characters that a terminal does not show", text)
		}
		s := mustLoad(t, text)
		if s.groups[0].name != name || s.groups[0].settings[0].value != name || s.acls[0].ACL != literal || s.acls[1].ACL != prefixed {
			t.Errorf("%q is written as\n%s\nand read as %+v", name, text, s)
		}
	})
}
