package spelling

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// line is the command line of a command that connects to a cluster.
type line struct {
	name      string // such as "topic create"
	own       []cli.Flag
	flags     []flag
	arguments []string
}

type flag struct {
	name, value string
	hasValue    bool
}

func valueFlag(name, value string) flag { return flag{name, value, true} }

func (f flag) dashed() string {
	if len(f.name) == 1 {
		return "-" + f.name
	}
	return "--" + f.name
}

// parseLine returns false for a line that is to stay as it is: one that names no command for a
// cluster, asks for help, or lacks the value of one of kraftgo's flags.
func parseLine(commands []*cli.Command, words []string) (l line, ok bool) {
	for len(words) > 0 {
		command := cmdline.FindCommand(commands, words[0])
		if command == nil {
			break
		}
		l.name = strings.TrimSpace(l.name + " " + command.Name)
		l.own = command.Flags
		commands, words = command.Subcommands, words[1:]
	}
	for i := 0; i < len(words); i++ {
		word := words[i]
		if word == "--" {
			l.arguments = append(l.arguments, words[i+1:]...)
			break
		}
		if word == "-" || !strings.HasPrefix(word, "-") {
			l.arguments = append(l.arguments, word)
			continue
		}
		var f flag
		f.name, f.value, f.hasValue = strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
		isLast := i == len(words)-1
		takesValue := cmdline.TakesValue(l.own, word)
		if word == "-h" || word == "--help" || strings.HasPrefix(f.name, "-") || takesValue && isLast {
			return l, false
		}
		if !f.hasValue && !isLast && (takesValue || l.ruleFor(f.name).takesValue) {
			i++
			f = valueFlag(f.name, words[i])
		}
		l.flags = append(l.flags, f)
	}
	return l, cmdline.FindFlag(l.own, "bootstrap-server") != nil
}

func (l line) has(names ...string) bool {
	return slices.ContainsFunc(l.flags, func(f flag) bool { return slices.Contains(names, f.name) })
}

func (l line) hasUnknownFlag() bool {
	return slices.ContainsFunc(l.flags, func(f flag) bool { return cmdline.FindFlag(l.own, f.name) == nil })
}

func (l line) values(name string) (values []string) {
	for _, f := range l.flags {
		if f.name == name {
			values = append(values, f.value)
		}
	}
	return values
}

// with returns a copy of the line that has more flags.
func (l line) with(flags ...flag) line {
	l.flags = slices.Concat(l.flags, flags)
	return l
}

func (l line) flagWords() (words []string) {
	for _, f := range l.flags {
		switch {
		case !f.hasValue:
			words = append(words, f.dashed())
		case cmdline.TakesValue(l.own, f.name):
			words = append(words, f.dashed(), f.value)
		default:
			words = append(words, f.dashed()+"="+f.value)
		}
	}
	return words
}

func (l line) words() []string {
	return slices.Concat(strings.Fields(l.name), l.flagWords(), []string{"--"}, l.arguments)
}

// String returns the line for a shell.
func (l line) String() string {
	flags := l.flagWords()
	for i := range flags {
		flags[i] = escape.Word(flags[i])
	}
	return strings.Join([]string{"kraftgo", l.name, escape.Arguments(l.arguments, flags...)}, " ")
}
