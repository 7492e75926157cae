package tests

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest/texttest"
)

// A group's offsets are saved, moved, copied to another group and restored.
func TestGroupResetTakesOffsetsFromFilesAndGroups(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, topic := range []string{"t", "u"} {
		sh.Must(t, "", "topic", "create", topic, "--partitions", "2")
		for p := range 2 {
			sh.Must(t, strings.Repeat("x\n", 10), "produce", topic, "--partition", fmt.Sprint(p))
		}
	}
	sh.Must(t, "", "group", "reset", "g", "--topic", "t", "--to", "offset:4", "--execute")
	sh.Must(t, "", "group", "reset", "g", "--topic", "u", "--partition", "1", "--to", "end", "--execute")
	offsets := func(group string) string {
		return strings.ReplaceAll(sh.Must(t, "", "group", "export", group), "\n", " ")
	}
	const before = "t,0,4 t,1,4 u,1,10 "
	if got := offsets("g"); got != before {
		t.Fatalf("the offsets are %s, want %s", got, before)
	}
	saved := sh.Must(t, "", "group", "export", "g")
	for _, step := range []struct {
		args string
		want string
	}{
		{"g --all-topics --shift -3", "t,0,1 t,1,1 u,1,7 "},
		{"g --topic t --shift 100", "t,0,10 t,1,10 u,1,7 "},
		{"g --all-topics --to start", "t,0,0 t,1,0 u,0,0 u,1,0 "},
		{"g --from-file -", "t,0,4 t,1,4 u,0,0 u,1,10 "}, // the saved file has no offset of u:0, which stays 0
		{"h --from-group g --topic t", "t,0,4 t,1,4 "},
		{"i --from-group g --topic t --partition 1", "t,1,4 "},
	} {
		args := append([]string{"group", "reset"}, strings.Fields(step.args)...)
		sh.Must(t, saved, append(args, "--execute")...)
		if got := offsets(args[2]); got != step.want {
			t.Errorf("after %s, the offsets are %s, want %s", step.args, got, step.want)
		}
	}
	for args, want := range map[string]string{
		"g":                               "where to?",
		"g --shift 1":                     "which topic?",
		"g --shift 1 --to end --topic t":  "--to and --shift: give only one of them",
		"g --shift 0 --topic t":           "moves nothing",
		"g --from-group none":             "group none has no committed offsets",
		"none --shift 1 --all-topics":     "group none has no committed offsets to move",
		"none --to start --all-topics":    "group none has no committed offsets: name the topics",
		"h --shift 1 --topic u":           "there are no offsets for topic u",
		"g --from-file /nonexistent.csv":  "/nonexistent.csv",
		"g --all-topics --topic t --to 0": "give only one of them",
	} {
		_, errs, code := sh.Run("", append([]string{"group", "reset"}, strings.Fields(args)...)...)
		if code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d, %q; want an error with %q", args, code, errs, want)
		}
	}
	if got := sh.Must(t, "", "group", "describe", "--all", "--lag"); !strings.Contains(got, "GROUPS") || strings.Count(got, "coordinator") != 3 {
		t.Errorf("got\n%s\nwant three groups, and the lag of all of them together", got)
	}
}

func TestExportedGroupsAreNoFormulas(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	node := sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "t", "--partitions", "1")
	sh.Must(t, "a\nb\nc\n", "produce", "t")
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Client()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	groups := []string{"=1+1", texttest.HostileName, " a", "a"}
	for i, group := range groups {
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, kadm.Offsets{"t": {0: {Topic: "t", At: int64(i), LeaderEpoch: -1}}}); err != nil {
			t.Fatal(err)
		}
	}
	file := sh.Must(t, "", append([]string{"group", "export"}, groups...)...)
	if regexp.MustCompile(`(?m)^"?=`).MatchString(file) {
		t.Errorf("got\n%swant no line that begins a formula", file)
	}
	for i, group := range groups {
		sh.Must(t, "", "group", "delete", group)
		sh.Must(t, file, "group", "reset", group, "--from-file", "-", "--yes")
		if offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), group); err != nil || len(offsets) == 0 || offsets["t"][0].At != int64(i) {
			t.Errorf("group %q: read %v, %v; want offset %d", group, offsets, err, i)
		}
	}
}
