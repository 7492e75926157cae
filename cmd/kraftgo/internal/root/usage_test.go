package root

import (
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/commandtest"
)

// 'kraftgo help' prints the same as --help, and 'kraftgo version' the same as --version.
func TestHelpAndVersionAreCommandsToo(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, c := range [][2]string{
		{"help", "--help"}, {"help topic", "topic --help"}, {"help topic create", "topic create --help"}, {"topic help create", "topic create --help"}, {"topic help", "topic --help"}, {"topic create x --help", "topic create --help"}, {"topic create x -h", "topic create --help"},
		{"version", "--version"},
	} {
		want := sh.Must(t, "", strings.Fields(c[1])...)
		if got := sh.Must(t, "", strings.Fields(c[0])...); got != want || got == "" {
			t.Errorf("kraftgo %s:\n%s\nwant what kraftgo %s prints:\n%s", c[0], got, c[1], want)
		}
	}
	sh.Fails(t, 1, `no command "creat"; did you mean 'kraftgo topic create'?`, "help", "topic", "creat")
}

// The error for a misspelt command or flag, or for a flag of Kafka's own tools, names the one that
// was probably meant. It does not have the text of the flag library.
func TestNearMissesNameWhatWasMeant(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for args, want := range map[string]string{
		"topics":                                   "did you mean 'kraftgo topic'?",
		"topic descirbe a":                         "did you mean 'kraftgo topic describe'?",
		"drain 3":                                  "did you mean 'kraftgo node drain'?",
		"delete a":                                 "'kraftgo topic delete' or 'kraftgo group delete'",
		"topic create a --partition 3":             "no flag --partition; did you mean --partitions?",
		"topic create a --replication-factor 3":    "use --replicas instead",
		"consume a --from-beginning":               "use --from start instead",
		"topic create --topic a":                   "give the topic without a flag: kraftgo topic create NAME...",
		"-b 127.0.0.1:1 topic list":                "-b goes after the command",
		"topic create a --partitions six":          "--partitions six: want a whole number",
		"consume a --partition six":                "--partition six: want a whole number",
		"produce a --timeout 5":                    "--timeout 5: want a time with its unit, as in 30s",
		"topic create a --if-not-exists=maybe":     "--if-not-exists maybe: want true, false",
		"topic list -b localhost:":                 "want HOST:PORT",
		"topic list --nothing-like-a-flag-of-ours": "'kraftgo topic list --help' lists those that there are",
	} {
		sh.Fails(t, 1, want, strings.Fields(args)...)
		if _, stderr, _ := sh.Run("", strings.Fields(args)...); strings.Contains(stderr, "strconv") || strings.Contains(stderr, "parse error") {
			t.Errorf("kraftgo %s: want an error in words of kraftgo, got the library's: %s", args, stderr)
		}
	}
}

// A topic may be called help. The commands of topics take its name, and do not print their help.
func TestATopicMayBeCalledHelp(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	for _, name := range []string{"help", "h"} {
		sh.Must(t, "", "topic", "create", name)
		if got := sh.Must(t, "", "topic", "describe", name); !strings.Contains(got, "PARTITION") {
			t.Errorf("'topic describe %s' printed\n%s\nwant the partitions of the topic", name, got)
		}
		sh.Must(t, "", "topic", "delete", name)
	}
	if got := sh.Must(t, "", "topic", "list"); strings.Contains(got, "h") {
		t.Errorf("after the topics were deleted, the list is\n%s", got)
	}
	if got := sh.Must(t, "", "topic", "help"); !strings.Contains(got, "describe") {
		t.Errorf("'topic help' printed\n%s\nwant the commands of topics", got)
	}
}

// A misspelt topic is answered with the one that was probably meant.
func TestNearestTopic(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	sh.StartBroker(t, nil)
	sh.Must(t, "", "topic", "create", "payments")
	sh.Fails(t, 2, "topic payment does not exist; did you mean payments?", "topic", "describe", "payment")
	sh.Fails(t, 2, "topic orders does not exist; 'kraftgo topic create orders' makes it", "topic", "describe", "orders")
}

func TestNoHintWidensADestructiveCommand(t *testing.T) {
	t.Parallel()
	sh := commandtest.NewShell(t)
	for _, line := range []string{
		"topic delete t --group g", "topic delete t --broker 1", "topic trim t --group g", "topic elect t --unclean --broker 1",
		"group delete g --broker 1", "group kick g --topic t", "group kick g --all-topics", "schema delete --topic t", "mirror delete --topic t",
		"mirror failover m --group g", "reassign cancel --broker 1", "user remove --group g",
		"group undelete g", "schema undelete s", "node undrain 1", "apply file --noprune", "topic trim t --noexecute",
	} {
		sh.Ends(t, 1, "", line, " --help'")
	}
	for _, line := range []string{"group delete --group g", "mirror failover m --topic t", "node drain --broker 1", "config get --topic t"} {
		sh.Ends(t, 1, "", line, "without a flag")
	}
	sh.Ends(t, 1, "", "topic elect --all-topics", "use --all instead")
}
