package spelling

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
)

// rule says what a flag of another tool stands for.
type rule struct {
	takesValue bool
	translate  func(value string) ([]flag, error) // nil: the flag stays
	refusal    string                             // if set, the flag is an error with this text
}

const passwordAdvice = "a password is never an argument, since other users of the machine can read those; the command asks for it, or takes --password-file FILE"

// flagRules has the rules by command, since a letter has several meanings: rpk's -r is the
// replicas of a new topic, and elsewhere a regular expression. "" has those of all commands.
var flagRules = map[string]map[string]rule{
	"": {
		"brokers": {takesValue: true, translate: translateBrokers},
		"X":       refused("give the addresses with --brokers, and TLS and the login with --command-config FILE"),
	},
	"topic create":   {"p": renamed("partitions"), "r": renamed("replicas"), "c": renamed("config")},
	"topic alter":    {"p": renamed("partitions"), "r": renamed("replicas")},
	"topic list":     {"r": fixed(flag{name: "regex"}), "i": fixed(flag{name: "internal"})},
	"topic describe": {"p": fixed()}, // the partitions are always printed
	"topic trim":     {"partitions": split("partition"), "o": position("until"), "offset": position("until")},
	"produce":        {"k": renamed("key"), "z": renamed("compression")},
	"consume": {
		"partitions": split("partition"), "n": renamed("count"), "num": renamed("count"),
		"o": {takesValue: true, translate: translateOffset}, "offset": {takesValue: true, translate: translateOffset},
		"g": renamed("group"), "f": renamed("format"), "r": fixed(flag{name: "regex"}),
	},
	"group reset": {
		"to-earliest": fixed(valueFlag("to", "start")), "to-latest": fixed(valueFlag("to", "end")), "to-offset": position("to"),
		"shift-by": renamed("shift"), "to-group": renamed("from-group"), "topics": split("topic"),
		"to-datetime": refused("use --to with a time zone, as in --to 2026-12-20T10:00:00Z; without one, it takes the local time"),
		"to-file":     refused("use --from-file, with lines of the form TOPIC,PARTITION,OFFSET"),
	},
	"user add":    {"p": refused(passwordAdvice), "password": refused(passwordAdvice)},
	"user passwd": {"p": refused(passwordAdvice), "password": refused(passwordAdvice)},
	"acl grant":   grantRules,
}

// ruleFor returns the zero rule for the command's own flags, and for unknown ones.
func (l line) ruleFor(name string) rule {
	if cmdline.FindFlag(l.own, name) != nil {
		return rule{}
	}
	if r, ok := flagRules[l.name][name]; ok {
		return r
	}
	if name == "p" { // short for --partition in every command that has that flag
		switch cmdline.FindFlag(l.own, "partition").(type) {
		case *cli.IntSliceFlag:
			return split("partition")
		case *cli.IntFlag:
			return renamed("partition")
		}
	}
	return flagRules[""][name]
}

func (l *line) translateFlags() error {
	var out []flag
	givenAs := map[string]flag{} // by the first name of kraftgo's flag
	for _, given := range l.flags {
		flags, err := l.ruleFor(given.name).apply(given)
		if err != nil {
			return fmt.Errorf("%s: %w", given.dashed(), err)
		}
		for _, f := range flags {
			// Of two spellings for one flag, the last would win in silence.
			name := f.name
			if own := cmdline.FindFlag(l.own, name); own != nil {
				name = own.Names()[0]
			}
			if earlier, ok := givenAs[name]; ok && earlier.name != given.name {
				return fmt.Errorf("%s and %s: give only one of them", earlier.dashed(), given.dashed())
			}
			givenAs[name] = given
		}
		out = append(out, flags...)
	}
	l.flags = out
	return nil
}

func (r rule) apply(given flag) ([]flag, error) {
	switch {
	case r.refusal != "":
		return nil, errors.New(r.refusal)
	case r.translate == nil:
		return []flag{given}, nil
	case r.takesValue && !given.hasValue:
		return nil, errors.New("the flag needs a value")
	case !r.takesValue && given.hasValue:
		return nil, errors.New("the flag takes no value")
	}
	return r.translate(given.value)
}

func renamed(name string) rule {
	return rule{takesValue: true, translate: func(value string) ([]flag, error) { return []flag{valueFlag(name, value)}, nil }}
}

// fixed is for a flag without a value.
func fixed(flags ...flag) rule {
	return rule{translate: func(string) ([]flag, error) { return flags, nil }}
}

// split is for a list with commas, where kraftgo repeats a flag.
func split(name string) rule {
	return rule{takesValue: true, translate: func(list string) (flags []flag, _ error) {
		for value := range strings.SplitSeq(list, ",") {
			flags = append(flags, valueFlag(name, value))
		}
		return flags, nil
	}}
}

// refused does not repeat the value, which may be a secret.
func refused(advice string) rule {
	return rule{refusal: advice}
}

var brokerIDs = regexp.MustCompile(`^\d+(,\d+)*$`)

// translateBrokers refuses ids and counts, which would be looked up as hosts.
func translateBrokers(list string) ([]flag, error) {
	if brokerIDs.MatchString(list) {
		return nil, fmt.Errorf("want the addresses to connect to, as in 127.0.0.1:9092, and not %s", list)
	}
	return []flag{valueFlag("bootstrap-server", list)}, nil
}
