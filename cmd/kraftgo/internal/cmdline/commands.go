package cmdline

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// Example returns a description for the help text of a command. The description shows the text in
// the parameter lines as an example.
func Example(lines string) string { return "Example:\n\n" + lines }

// FindCommand returns the command in list that has this name or alias, or nil if there is none.
func FindCommand(list []*cli.Command, name string) *cli.Command {
	for _, c := range list {
		if c.HasName(name) {
			return c
		}
	}
	return nil
}

// FindFlag returns the flag that has this name or alias, or nil if there is none.
func FindFlag(flags []cli.Flag, name string) cli.Flag {
	i := slices.IndexFunc(flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) })
	if i < 0 {
		return nil
	}
	return flags[i]
}

// TakesValue reports whether word is a flag in the list that takes the next word as its value. With
// "=" in it, the flag has its value already.
func TakesValue(flags []cli.Flag, word string) bool {
	name := strings.TrimLeft(word, "-")
	if strings.Contains(name, "=") {
		return false
	}
	for _, f := range flags {
		for _, n := range f.Names() {
			if n == name {
				return f.(cli.DocGenerationFlag).TakesValue() && !HasOptionalValue(f)
			}
		}
	}
	return false
}

// FlagsInWords returns which flags a command line has. The flag library cannot say this, since it
// does not distinguish flags on the command line from flags whose value comes from the environment.
func FlagsInWords(words []string, flags []cli.Flag) map[string]bool {
	out := map[string]bool{}
	for i := 0; i < len(words) && words[i] != "--"; i++ {
		if !strings.HasPrefix(words[i], "-") {
			continue // the name of a command
		}
		name, _, _ := strings.Cut(strings.TrimLeft(words[i], "-"), "=")
		for _, f := range flags {
			if slices.Contains(f.Names(), name) {
				out[f.Names()[0]] = true
			}
		}
		if TakesValue(flags, words[i]) {
			i++
		}
	}
	return out
}
