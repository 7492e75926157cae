package root

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/internal/kafkaimage"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/spelling"
	"github.com/kraftgo/kraftgo/metadata/config"
)

func helpCommand() *cli.Command {
	return &cli.Command{
		Name: "help", Usage: "show what a command does, as its --help", UsageText: "kraftgo help [COMMAND...]", Description: cmdline.Example("  kraftgo help topic create"),
		Action: func(c *cli.Context) error { return help(c, nil) },
	}
}

// help prints the help of the command that the arguments name. The parameter path has the names
// that come before the arguments. For 'kraftgo topic help create' the path is topic, and the
// argument is create. For 'kraftgo help topic create' the path is nil, and there are two arguments.
func help(c *cli.Context, path []string) error {
	app := newApp(environ.Of(c))
	list := app.Commands
	words := spelling.Command(slices.Concat(path, c.Args().Slice()))
	path = nil
	for _, word := range words {
		found := cmdline.FindCommand(list, word)
		if found == nil {
			return unknownCommand(app, list, path, word)
		}
		path, list = append(path, found.Name), found.Subcommands
	}
	return runApp(c.Context, app, append(append([]string{"kraftgo"}, path...), "--help"))
}

// unknownCommand returns the error for a word that is no command in list. It names the commands
// that were probably meant. The parameter path names the command whose subcommands are in list.
func unknownCommand(app *cli.App, list []*cli.Command, path []string, word string) error {
	if advice := spelling.Advice(append(slices.Clone(path), word)); advice != "" {
		return fmt.Errorf("no command %q; %s", word, advice)
	}
	if ownWords := kafkaimage.Tools[strings.TrimSuffix(word, ".sh")]; len(path) == 0 && ownWords != "" {
		return fmt.Errorf("no command %q; use 'kraftgo %s'", word, ownWords)
	}
	parentCommand := strings.Join(append([]string{"kraftgo"}, path...), " ")
	var meant []string
	if name := nearestCommand(list, word); name != "" {
		meant = append(meant, parentCommand+" "+name)
	}
	if len(path) == 0 && len(meant) == 0 { // as in 'kraftgo drain 3'
		for _, c := range app.Commands {
			if sub := cmdline.FindCommand(c.Subcommands, word); sub != nil {
				meant = append(meant, parentCommand+" "+c.Name+" "+sub.Name)
			}
		}
	}
	if len(meant) > 0 {
		return fmt.Errorf("no command %q; did you mean '%s'?", word, strings.Join(meant, "' or '"))
	}
	if len(path) > 0 {
		return fmt.Errorf("no command %q under %q; see '%s --help'", word, path[len(path)-1], parentCommand)
	}
	return fmt.Errorf("no command %q; 'kraftgo --help' lists them", word)
}

// nearestCommand returns the name of the command that word probably misspells, or "".
func nearestCommand(list []*cli.Command, word string) string {
	var names []string
	for _, c := range list {
		if !c.Hidden {
			names = append(names, c.Names()...)
		}
	}
	return nearestName(names, word)
}

// nearestName returns the name that word probably misspells, or "". A negation is no misspelling:
// 'group undelete' must not lead to 'group delete', nor --noprune to --prune.
func nearestName(names []string, word string) string {
	nearest := config.NearestOf(names, word, min(2, len(word)/3))
	if strings.EqualFold(word, "un"+nearest) || strings.EqualFold(word, "no"+nearest) {
		return ""
	}
	return nearest
}

// takesAsArgument reports whether a command's arguments can name a topic, a group or a broker, as
// kind says. Any other command would take such a name for one more of its own objects.
func takesAsArgument(command *cli.Command, kind string) bool {
	usage, _, _ := strings.Cut(command.UsageText, "--")
	isOfFamily := strings.HasPrefix(usage, "kraftgo "+kind+" ") && usage != strings.ToLower(usage)
	return isOfFamily || strings.Contains(usage, strings.ToUpper(kind)) || strings.Contains(usage, "RESOURCE")
}

// flagsOfKafka has flags of Apache Kafka's tools, each with the flag of kraftgo that means the
// same.
var flagsOfKafka = map[string]string{
	"replication-factor": "--replicas", "from-beginning": "--from start", "max-messages": "--count", "all-topics": "--all",
	"property": "--format, or --key-separator", "zookeeper": "--bootstrap-server", "broker-list": "--bootstrap-server",
	"consumer.config": "--command-config", "producer.config": "--command-config",
}

var (
	unknownFlag = regexp.MustCompile(`^flag provided but not defined: -+(.*)$`)
	wrongValue  = regexp.MustCompile(`(?s)^invalid (?:boolean )?value "(.*)" for (?:flag )?-(\S+): (?:parse error|strconv\..*)$`)
)

// parseFlagError decodes the errors of package flag about a wrong value and about an unknown flag,
// which have no types. name is "" for other errors.
func parseFlagError(err error) (name, value string, isWrongValue bool) {
	if wrong := wrongValue.FindStringSubmatch(err.Error()); wrong != nil {
		return wrong[2], wrong[1], true
	}
	if unknown := unknownFlag.FindStringSubmatch(err.Error()); unknown != nil {
		return unknown[1], "", false
	}
	return "", "", false
}

// usageError returns an error that replaces the flag library's error err about a wrong flag. It
// names the flag that was probably meant. The parameter command is nil for flags before the first
// command.
func usageError(app *cli.App, command *cli.Command, err error) error {
	flags := app.Flags
	if command != nil {
		flags = command.Flags
	}
	name, value, isWrongValue := parseFlagError(err)
	if isWrongValue {
		return fmt.Errorf("--%s %s: want %s", name, value, valueKind(cmdline.FindFlag(flags, name)))
	}
	if name == "" {
		return err
	}
	dashed := "--" + name
	if len(name) == 1 {
		dashed = "-" + name
	}
	if command == nil {
		if anyHasFlag(app.Commands, name) {
			return fmt.Errorf("%s goes after the command: kraftgo COMMAND %s", dashed, dashed)
		}
		return fmt.Errorf("no flag %s; 'kraftgo --help' lists the commands", dashed)
	}
	var names []string
	for _, f := range flags {
		names = append(names, slices.DeleteFunc(slices.Clone(f.Names()), func(n string) bool { return len(n) == 1 })...)
	}
	hint := fmt.Sprintf("'%s --help' lists those that there are", command.HelpName)
	equivalent := flagsOfKafka[name]
	// hasEquivalent is true if the command has the flag that is the first word of equivalent. If
	// equivalent is "", this word is "-", which is the name of no flag.
	hasEquivalent := cmdline.FindFlag(flags, strings.TrimPrefix(strings.Fields(equivalent + " -")[0], "--")) != nil
	if name == "all-topics" && !takesAsArgument(command, "topic") {
		hasEquivalent = false // --all means all members or all groups there
	}
	if meant := nearestName(names, name); meant != "" {
		hint = fmt.Sprintf("did you mean --%s?", meant)
	} else if equivalent != "" && hasEquivalent {
		hint = "use " + equivalent + " instead"
	} else if slices.Contains([]string{"topic", "group", "broker"}, name) && takesAsArgument(command, name) {
		hint = fmt.Sprintf("give the %s without a flag: %s", name, command.UsageText)
	}
	return fmt.Errorf("no flag %s; %s", dashed, hint)
}

// anyHasFlag reports whether a command in list, or below it, has a flag.
func anyHasFlag(list []*cli.Command, name string) bool {
	return slices.ContainsFunc(list, func(c *cli.Command) bool {
		return cmdline.FindFlag(c.Flags, name) != nil || anyHasFlag(c.Subcommands, name)
	})
}

// valueKind returns what kind of value a flag takes.
func valueKind(f cli.Flag) string {
	if cmdline.HasOptionalValue(f) {
		return "a time with its unit, as in 30s, or the flag alone"
	}
	switch f.(type) {
	case *cli.IntFlag, boundIntFlag, *cli.Int64Flag, *cli.IntSliceFlag, *cli.Int64SliceFlag:
		return "a whole number"
	case *cli.Float64Flag:
		return "a number"
	case *cli.DurationFlag:
		return "a time with its unit, as in 30s"
	case *cli.BoolFlag, sharedFlag:
		return "true, false, or the flag alone"
	}
	return "another value"
}
