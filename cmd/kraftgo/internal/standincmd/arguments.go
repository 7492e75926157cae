package standincmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file reads a command line as Kafka's tools do: a flag has one dash or two, and may stand behind other words.

// arguments are those of one call of a tool.
type arguments struct {
	flags map[string][]string // the values, by the first name of the flag
	order []string            // the first names of the flags, in the order of the command line
	words []string
}

type flag struct {
	names               []string
	hasValue, mayRepeat bool
}

// parseFlags reads a list such as "list topic|t= config=...". A flag with = has a value, and one with
// dots may be repeated.
func parseFlags(list string) (flags []flag) {
	for _, text := range strings.Fields(list) {
		names, rest, hasValue := strings.Cut(text, "=")
		flags = append(flags, flag{strings.Split(names, "|"), hasValue, rest == "..."})
	}
	return flags
}

func findFlag(flags []flag, name string) (flag, bool) {
	for _, f := range flags {
		if slices.Contains(f.names, name) {
			return f, true
		}
	}
	return flag{}, false
}

// parseArguments reads the words of a command line. Its errors have no values, which may be passwords.
func parseArguments(flagList string, words []string) (arguments, error) {
	a, flags := arguments{flags: map[string][]string{}}, parseFlags(flagList)
	for ; len(words) > 0; words = words[1:] {
		// A backslash in a folded line of YAML leaves a blank before a flag, which must not pass for a stray word.
		if !strings.HasPrefix(strings.TrimSpace(words[0]), "-") {
			a.words = append(a.words, words[0])
			continue
		}
		written, value, hasValue := strings.Cut(words[0], "=")
		f, ok := findFlag(flags, strings.TrimLeft(written, "-"))
		switch {
		case !ok:
			return a, fmt.Errorf("%w the flag %q", errUnsupported, written)
		case hasValue && !f.hasValue:
			return a, fmt.Errorf("%s takes no value", written)
		case f.hasValue && !f.mayRepeat && a.has(f.names[0]):
			return a, fmt.Errorf("%s is given twice; call the tool once for each", written)
		case f.hasValue && !hasValue && len(words) == 1:
			return a, fmt.Errorf("%s needs a value", written)
		case f.hasValue && !hasValue:
			words = words[1:]
			value = words[0]
		}
		a.flags[f.names[0]] = append(a.flags[f.names[0]], value)
		a.order = append(a.order, f.names[0])
	}
	return a, nil
}

func (a arguments) has(name string) bool { return a.flags[name] != nil }

// value returns the value of a flag that cannot be repeated, or "".
func (a arguments) value(name string) string { return strings.Join(a.flags[name], "") }

// given returns those of some flags that the command line has.
func (a arguments) given(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !a.has(name) })
}

func (a arguments) require(names ...string) error {
	for _, name := range names {
		if a.value(name) == "" {
			return fmt.Errorf("--%s is missing or empty; give it a value", name)
		}
	}
	return nil
}

// count returns the value of a flag as a positive number of some bits, or -1 without the flag.
func (a arguments) count(name string, bits int) (int, error) {
	if !a.has(name) {
		return -1, nil
	}
	n, err := strconv.ParseInt(a.value(name), 10, bits)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("--%s %q: want a number from 1", name, a.value(name))
	}
	return int(n), nil
}

// number returns the value of a flag as a number of 32 bits, or -1 without the flag.
func (a arguments) number(name string) (int, error) {
	if !a.has(name) {
		return -1, nil
	}
	n, err := strconv.ParseInt(a.value(name), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("--%s %q: want a number", name, a.value(name))
	}
	return int(n), nil
}

// oneOf returns that one of some flags that the command line has.
func (a arguments) oneOf(names ...string) (string, error) {
	if given := a.given(names...); len(given) == 1 {
		return given[0], nil
	}
	last := len(names) - 1
	return "", fmt.Errorf("give exactly one of --%s and --%s", strings.Join(names[:last], ", --"), names[last])
}

// allowOnly refuses all flags but an action, those that it takes, and those for the connection.
func (a arguments) allowOnly(action, takes string) error {
	allowed := append(strings.Fields(takes), action, "bootstrap-server", "command-config")
	for _, name := range a.order {
		if !slices.Contains(allowed, name) {
			return fmt.Errorf("%w --%s with --%s", errUnsupported, action, name)
		}
	}
	return nil
}

// isTrue reads the value of a property as Kafka's tools do.
func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }
