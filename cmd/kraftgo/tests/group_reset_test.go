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
		c.want += "reset the offsets of group " + c.group + " in 1 partition\n"
		if _, stderr, code := sh.Run("", "group", "reset", c.group, "--topic", c.topic, "--to", "end", "--execute"); code != 0 || stderr != c.want {
			t.Errorf("%s in %s: exit %d, %q; want 0 and %q", c.group, c.topic, code, stderr, c.want)
		}
	}
	if _, stderr, _ := sh.Run("", "group", "reset", "new", "--from-group", "billing"); !strings.Contains(stderr, "group new does not exist, and --yes creates it\nnothing was changed; --yes sets") {
		t.Errorf("got %q, want the note in a preview too, and hints at --yes", stderr)
	}
}

func TestCommandsTakePartitionsInBothSpellings(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "pay", "ship", "--partitions", "3")
	sh.Ends(t, 0, "a\nb\n", "produce pay -p 2")
	for _, c := range [][2]string{
		{"group reset g --topic pay -p 2 --to end --yes", "pay,2,2\n"},
		{"group reset g --topic pay:2 --shift -1 --yes", "pay,2,1\n"},
		{"group reset g --topic ship:1 --topic pay:0 --topic ship:1,2 --to start --yes", "pay,0,0\npay,2,1\nship,1,0\nship,2,0\n"},
		{"group delete g --topic ship -p 1,2", "pay,0,0\npay,2,1\n"},
	} {
		sh.Ends(t, 0, "", c[0])
		if got := sh.Must(t, "", "group", "export", "g"); got != c[1] {
			t.Fatalf("after %s the offsets are %q, want %q", c[0], got, c[1])
		}
	}
	sh.Ends(t, 0, "", "group reset g --topic pay:2 --topic pay --to end", "NEW pay 0 0 0 pay 1 - 0 pay 2 1 2 nothing")
	sh.Ends(t, 0, "", "topic trim pay:2 --until end", "NEW START pay 2 0 2 warning: 1 group has not yet read all of these records: g nothing")
	sh.Ends(t, 1, "", "group reset g --topic pay:2 -p 1 --to end", "in only one of them")
	sh.Ends(t, 1, "", "group reset g --topic pay: --to end", "want a topic")
	sh.Ends(t, 2, "", "group reset g --topic pay:3 --to end", "no partition 3")
	sh.Ends(t, 1, "", "group delete g -p 0", "of which topic?")
	sh.Ends(t, 1, "", "group dead-letters g -p -1", "--partition -1: want a number")
	sh.Ends(t, 1, "", "group resend g -p -1", "--partition -1: want a number")
}

func TestAResetNamesThePartitionsThatItLeavesOut(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "u", "--partitions", "3")
	sh.Ends(t, 0, "", "group reset g --topic t:1 --topic u:0 --to start --yes")
	for line, want := range map[string]string{
		"g --topic t --shift 1":                          "t:0, t:2",
		"g --all-topics --shift 1 --yes --format json":   "t:0, t:2, u:1, u:2",
		"h --from-group g --topic t:0,1 --topic u --yes": "t:0, u:1, u:2",
		"g --topic t:1 --shift 1":                        "",
		"g --from-file -":                                "",
	} {
		_, stderr, code := sh.Run("t,1,0\n", strings.Fields("group reset "+line)...)
		_, named, _ := strings.Cut(stderr, "no committed offset to start from: ")
		if named, _, _ = strings.Cut(named, "\n"); code != 0 || named != want {
			t.Errorf("%s: exit %d, %q; want 0, and a note that names %q", line, code, stderr, want)
		}
	}
}
