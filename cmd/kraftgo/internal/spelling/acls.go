package spelling

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// grantRules has the flags of kafka-acls and rpk that adviseGrants understands.
var grantRules = map[string]rule{
	"allow-principal": {takesValue: true}, "deny-principal": {takesValue: true}, "allow-host": {takesValue: true}, "deny-host": {takesValue: true},
	"operation": {takesValue: true}, "resource-pattern-type": {takesValue: true},
	"topic": {takesValue: true}, "transactional-id": {takesValue: true}, "cluster": {},
}

var errGrantWords = errors.New("a rule is given in words, as in 'kraftgo acl grant alice produce,consume topic orders --group billing'; --help has all forms")

// adviseGrants returns an error with the commands for a line in the flags of kafka-acls or rpk. It
// does not run them: the tools differ in their defaults, and a user must see what is granted.
func (l line) adviseGrants() error {
	base := line{name: l.name, own: l.own}
	for _, f := range l.flags {
		r, isKnown := grantRules[f.name]
		switch {
		case slices.Contains([]string{"b", "bootstrap-server", "command-config", "profile"}, f.name):
			base = base.with(f)
		case !isKnown && f.name != "group", isKnown && r.takesValue != f.hasValue:
			return errGrantWords
		case f.name != "operation" && strings.Contains(f.value, ","): // a list for rpk, and one name for Kafka
			return errGrantWords
		}
	}
	operations := strings.ToLower(strings.Join(l.values("operation"), ","))
	var commands []string
	for _, grant := range l.grantees(base) {
		for _, resource := range l.resources() {
			command := grant.with(resource.flags...)
			command.arguments = slices.Concat(grant.arguments, []string{operations}, resource.arguments)
			commands = append(commands, command.String())
		}
	}
	if operations == "" || len(commands) == 0 || len(l.arguments) > 0 {
		return errGrantWords
	}
	return fmt.Errorf("nothing was changed; a rule is given in words: %s", strings.Join(commands, "; "))
}

// grantees returns a copy of base for each principal and host. Those that deny come first, so
// that no user has too much between two commands.
func (l line) grantees(base line) (out []line) {
	for _, permission := range []string{"deny", "allow"} {
		hosts := l.values(permission + "-host")
		if len(hosts) > 0 && !l.has(permission+"-principal") {
			return nil // the advice would drop these hosts
		}
		for _, principal := range l.values(permission + "-principal") {
			grant := base
			grant.arguments = []string{principal}
			if permission == "deny" {
				grant = grant.with(flag{name: "deny"})
			}
			if len(hosts) == 0 {
				out = append(out, grant)
			}
			for _, host := range hosts {
				out = append(out, grant.with(valueFlag("host", host)))
			}
		}
	}
	return out
}

// resources returns the arguments and flags for each resource, or nil if one has no such words.
func (l line) resources() (out []line) {
	pattern := strings.ToLower(strings.Join(l.values("resource-pattern-type"), ","))
	for _, kind := range []string{"topic", "group", "transactional-id"} {
		for _, name := range l.values(kind) {
			var flags []flag
			switch {
			case name == "": // as a prefix, it would become the wildcard
				return nil
			case pattern == "prefixed":
				name += "*"
			case pattern != "" && pattern != "literal":
				return nil
			case name != "*" && strings.HasSuffix(name, "*"):
				flags = []flag{{name: "literal"}}
			}
			out = append(out, line{arguments: []string{kind, name}, flags: flags})
		}
	}
	if l.has("cluster") {
		out = append(out, line{arguments: []string{"cluster"}})
	}
	return out
}
