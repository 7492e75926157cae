package root

import (
	"regexp"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/spelling"
)

func TestSpellingsOfOtherToolsWork(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node, _ := sh.StartNodeWithACLs(t)
	for _, step := range [][2]string{
		{"topic create t -p 2 -r 1 -c retention.ms=7d --brokers " + node.Client(), "created topic t"},
		{"topic ls -r t.*", "t 2 1"},
		{"topic produce t -p 1 -k -p", "3 acknowledged"},
		{`topic consume t -n 1 -f %p:%k:%v\n`, "1:-p:a 1 record"},
		{"consume t -p 0,1 --offset=2 -n 1", "c warning: the offset is beyond the end, so reading begins at the end of t-0 (0 instead of 2) 1 record"},
		{"consume t -o 1:2", "b warning: the offset is beyond the end, so reading begins at the end of t-0 (0 instead of 1) 1 record"},
		{"topic consume -r t.* -o :end", "a b c 3 records"},
		{"group reset g --topic t --to-latest --execute", "t 1 - 3"},
		{"group seek g --to-offset 2 --topics t --dry-run", "t 1 3 2"},
		{"group seek g --to-earliest --execute", "t 1 3 0"},
		{"group export g", "t,1,0"},
		{"topic trim t -p 1 --offset 1", "t 1 0 1 warning: 1 group has not yet read all of these records: g nothing was deleted; --yes deletes"},
		{"security user create u --password-file " + commandtest.WritePrivate(t, t.TempDir(), "u", "a long password"), ""},
		{"acl add u read topic t", "User:u may read topic t"},
		{"schema compatibility FULL", "FULL"},
		{"-v topic delete t", "only prints the version"},
		{"broker list", node.Client()},
		{"backup status --help", "kraftgo bucket status"},
		{"help topic consume", "kraftgo consume TOPIC"},
		{"__complete -- group seek --exe", "--execute"},
	} {
		sh.Ends(t, 0, "a\nb\nc\n", step[0], step[1])
	}
}

func TestDoubtfulSpellingsNameWhatToType(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	const allow = "acl add --allow-principal User:a --operation Read "
	for _, c := range [][2]string{
		{"group seek g;h --to start --profile p", "kraftgo group reset \"g;h\" --to start --profile p --all-topics --yes"},
		{"topic trim-prefix t", "--until offset:N --yes"},
		{"group reset g --all-topics --to-earliest --to end", "--to-earliest and --to: give only one"},
		{"group reset g --to-earliest=false", "takes no value"},
		{"group reset g --to-datetime 2026-12-20T10:00:00.000", "time zone"},
		{"consume t --offset -3", "--last 3"},
		{"consume t --offset +3", "want start, end"},
		{"consume t -o @-1h", "--from -1h"},
		{"consume t -n", "needs a value"},
		{"topic consume t -f %v{hex}", "another meaning"},
		{"topic delete -r t", "no flag -r"},
		{"topic add-partitions t -n 2", "not the number to add"},
		{"reassign plan --brokers 1,2", "want the addresses"},
		{"dev --brokers 127.0.0.1:1", "want a whole number"},
		{"user create u -p secret", "--password-file"},
		{"schema compatibility set FULL", "'kraftgo schema level SUBJECT BACKWARD'"},
		{"schema compatibility order.avsc", "kraftgo schema check"},
		{"backup restore --at -1h", "kraftgo topic restore"},
		{"kafka-topics.sh --list", "use 'kraftgo topic'"},
		{allow + "--topic t* --group g --profile p", "kraftgo acl grant User:a read topic \"t*\" --profile p --literal; kraftgo acl grant User:a read group g --profile p"},
		{allow + "--topic t --resource-pattern-type prefixed --deny-principal b --deny-host ::1", "kraftgo acl grant b read topic \"t*\" --deny --host ::1; "},
		{allow + "--topic t,u", "--help has all forms"},
		{allow + "--topic t --producer", "--help has all forms"},
	} {
		sh.Fails(t, 1, c[1], strings.Fields(c[0])...)
	}
}

func TestTheTableOfOtherToolsHasCommandsThatExist(t *testing.T) {
	t.Parallel()
	section, err := manualSectionText("kafka-migration", "commands-for-kafkas-scripts-and-rpk")
	cells := regexp.MustCompile("(?m)\\| (`[^|]+)\\|$").FindAllStringSubmatch(section, -1)
	if err != nil || len(cells) < 30 {
		t.Fatalf("found %d rows (error %v), want at least 30", len(cells), err)
	}
	code := regexp.MustCompile("`([^`]+)`")
	for _, cell := range cells {
		for _, line := range code.FindAllStringSubmatch(cell[1], -1) {
			words, err := spelling.Translate(readOnlyApp().Commands, strings.Fields(line[1])[1:])
			if wrong := describeUnknownWord(words); err != nil || wrong != "" {
				t.Errorf("%s: got %q and the error %v, want a command with its flags", line[1], wrong, err)
			}
		}
	}
}
