package spelling

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// commandAliases has kraftgo's words for the first words of other tools' commands.
var commandAliases = map[string]string{
	"topic consume": "consume", "topic produce": "produce",
	"backup": "bucket", "broker": "node",
	"security user": "user", "user create": "user add", "user delete": "user remove",
	"security acl": "acl", "acl add": "acl grant", "acl create": "acl grant",
	"group seek":           "group reset",
	"schema compatibility": "schema level",
}

const revokeAdvice = "'kraftgo acl revoke' removes a rule, with the words that have granted it; it takes no filters"

// commandAdvice is for the commands whose counterparts have other arguments or effects.
var commandAdvice = map[string]string{
	"topic add-partitions": "'kraftgo topic alter --partitions N' takes the number that a topic is to have, and not the number to add",
	"topic alter-config":   "use 'kraftgo topic alter --config KEY=VALUE'",
	"topic trim-prefix":    "use 'kraftgo topic trim --until offset:N --yes'",
	"acl delete":           revokeAdvice,
	"acl remove":           revokeAdvice,
	"bucket create":        "a cluster with a bucket backs itself up; 'kraftgo bucket mark' keeps a restore point under a name",
	"bucket list":          "'kraftgo bucket points' lists the restore points",
	"bucket restore":       "'kraftgo topic restore' restores a topic, and 'kraftgo init --restore' a cluster",
	"registry":             "use 'kraftgo schema'",
}

// Command replaces an alias at the beginning of words by the name of the command.
func Command(words []string) []string {
	for n := 1; n <= min(len(words), 2); n++ {
		if own, ok := commandAliases[strings.Join(words[:n], " ")]; ok {
			return Command(append(strings.Fields(own), words[n:]...))
		}
	}
	return words
}

// Advice returns what to use for the words of a command that does not exist, or "".
func Advice(words []string) string { return commandAdvice[strings.Join(words, " ")] }

// Translate returns a command line, which is without the program's name, in kraftgo's spelling.
func Translate(commands []*cli.Command, words []string) ([]string, error) {
	own := Command(words)
	l, ok := parseLine(commands, own)
	if !ok {
		return own, nil
	}
	err := l.translateFlags()
	if err != nil {
		return nil, err
	}
	switch strings.Join(words[:min(len(words), 2)], " ") {
	case "topic consume":
		err = l.adaptConsume()
	case "group seek":
		err = l.adaptSeek()
	case "schema compatibility":
		err = l.checkCompatibility()
	}
	if l.name == "acl grant" && l.has("allow-principal", "deny-principal") {
		err = l.adviseGrants()
	}
	return l.words(), err
}

// otherVerb matches the parts of a format that rpk and kraftgo both accept, and print differently.
var otherVerb = regexp.MustCompile(`%T|%[a-z]\{`)

// adaptConsume begins at the start, as rpk does. Groups have their own defaults.
func (l *line) adaptConsume() error {
	for _, format := range l.values("format") {
		if verb := otherVerb.FindString(strings.ReplaceAll(format, "%%", "")); verb != "" {
			return fmt.Errorf("--format: %s has another meaning than in rpk; use 'kraftgo consume', whose --help has the formats", verb)
		}
	}
	if !l.has("from", "group", "share") {
		l.flags = append(l.flags, valueFlag("from", "start"))
	}
	return nil
}

// adaptSeek makes the user choose. rpk seeks at once, while a reset only shows the offsets, and a
// script would take its exit code 0 for a change.
func (l *line) adaptSeek() error {
	if l.has("to") && !l.has("topic", "all-topics") {
		l.flags = append(l.flags, flag{name: "all-topics"})
	}
	// The command itself says what is missing or wrong.
	if l.has("execute", "yes", "dry-run") || !l.has("to", "shift", "from-group", "from-file") || l.hasUnknownFlag() {
		return nil
	}
	return fmt.Errorf("nothing was changed; add --dry-run to see the new offsets, or set them with: %s", l.with(flag{name: "yes"}))
}

// checkCompatibility refuses a line that may mean the check of a schema, or has a subcommand of
// another tool. 'schema level' would take that word for a subject, and succeed.
func (l *line) checkCompatibility() error {
	isDoubtful := func(word string) bool {
		info, err := os.Stat(word)
		isFile := err == nil && !info.IsDir() || slices.Contains([]string{".avsc", ".proto", ".json"}, filepath.Ext(word))
		return isFile || slices.Contains([]string{"-", "get", "set", "check", "test", "validate"}, word)
	}
	if l.has("schema", "file", "level") || slices.ContainsFunc(l.arguments, isDoubtful) {
		return errors.New("'kraftgo schema level SUBJECT BACKWARD' sets a compatibility level, and 'kraftgo schema level SUBJECT' shows it; " +
			"'kraftgo schema check --subject SUBJECT FILE' checks a schema")
	}
	return nil
}
