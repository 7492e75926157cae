package sasl

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/security/tlskeys"
)

// localNames are the rules that turn Kerberos principals into names of users, as in the setting
// sasl.kerberos.principal.to.local.rules. The first rule that applies to a principal decides:
//
//	DEFAULT                              the first component, if the realm is the broker's realm
//	RULE:[N:FORMAT](MATCH)s/FROM/TO/g/L  for principals of N components
//
// FORMAT makes a text, with $0 for the realm and $1 and $2 for the components. The rule applies if
// the regular expression MATCH matches the whole text, or if there is no MATCH. Then the first
// match of the regular expression FROM is replaced by TO. With g, every match is replaced. L
// changes the result to lower case, and U to upper case.
type localNames struct {
	realm string
	rules []localRule
}

// localRule is one rule. For DEFAULT, only text and isDefault are set.
type localRule struct {
	text           string
	isDefault      bool
	componentCount int // of the principals that the rule is for
	format         []formatPart
	match          *regexp.Regexp      // MATCH; nil: the rule applies to any text
	pattern        *regexp.Regexp      // FROM; nil: nothing is replaced
	replacement    string              // TO, in the syntax of package regexp
	replacesAll    bool                // g: every match of FROM is replaced, not only the first
	changeCase     func(string) string // to lower or upper case; nil: the case stays
}

// formatPart is a part of FORMAT: a text, and the parameter after it.
type formatPart struct {
	text      string
	parameter int // 0: the realm; 1 and more: a component; -1: there is no parameter
}

var localRuleForm = regexp.MustCompile(`^RULE:\[(\d+):([^\]]*)\](\(([^)]*)\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$`)

// parseLocalNames parses rules with commas between them. The parameter realm is the broker's realm.
func parseLocalNames(realm, rules string) (*localNames, error) {
	out := &localNames{realm: realm}
	for text := range strings.SplitSeq(rules, ",") {
		rule, err := parseLocalRule(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("rule %q: %w", text, err)
		}
		out.rules = append(out.rules, rule)
	}
	return out, nil
}

func parseLocalRule(text string) (rule localRule, err error) {
	rule.text = text
	if text == "DEFAULT" {
		rule.isDefault = true
		return rule, nil
	}
	parts := localRuleForm.FindStringSubmatch(text)
	if parts == nil {
		return rule, fmt.Errorf("want DEFAULT or RULE:[N:FORMAT](MATCH)s/FROM/TO/")
	}
	if rule.componentCount, err = strconv.Atoi(parts[1]); err != nil {
		return rule, fmt.Errorf("%s is no number of components", parts[1])
	}
	if rule.format, err = parseFormat(parts[2], rule.componentCount); err != nil {
		return rule, err
	}
	if parts[3] != "" {
		if rule.match, err = compileJavaPattern(`\A(?:` + parts[4] + `)\z`); err != nil {
			return rule, err
		}
	}
	if parts[5] != "" {
		if rule.pattern, err = compileJavaPattern(parts[6]); err != nil {
			return rule, err
		}
		if rule.replacement, err = javaReplacement(parts[7], rule.pattern.NumSubexp()); err != nil {
			return rule, err
		}
		// If FROM matches the empty text, g has different results in Java and in Go, since Java
		// also replaces the empty text after each match. For example, s/.*/x/g makes xx of alice in
		// Java, and x in Go. So users would have other names here than in Kafka, and the rule is
		// refused.
		if rule.replacesAll = parts[8] != ""; rule.replacesAll && rule.pattern.MatchString("") {
			return rule, fmt.Errorf("%q matches the empty text, and cannot be used with g", parts[6])
		}
	}
	rule.changeCase = map[string]func(string) string{"L": tlskeys.LowerCase, "U": tlskeys.UpperCase}[parts[9]]
	return rule, nil
}

func compileJavaPattern(pattern string) (*regexp.Regexp, error) {
	translated, err := tlskeys.TranslatePattern(pattern)
	if err != nil {
		return nil, err
	}
	return regexp.Compile(translated)
}

// parseFormat parses the FORMAT of a rule for principals with the given number of components.
func parseFormat(format string, components int) (out []formatPart, err error) {
	for format != "" {
		text, rest, found := strings.Cut(format, "$")
		if !found {
			return append(out, formatPart{text, -1}), nil
		}
		digits := len(rest) - len(strings.TrimLeft(rest, "0123456789"))
		n, err := strconv.Atoi(rest[:digits])
		if err != nil || n > components {
			return nil, fmt.Errorf("the format has $%s; want $0 to $%d", rest[:digits], components)
		}
		out, format = append(out, formatPart{text, n}), rest[digits:]
	}
	return out, nil
}

// javaReplacement turns a replacement in Java's syntax into one in the syntax of package regexp. In
// Java, $12 stands for group 12. If there are fewer than 12 groups, it stands for group 1 and the
// text 2. A backslash takes away the special meaning of the next character. The parameter groups is
// the number of groups in the regular expression.
func javaReplacement(text string, groups int) (string, error) {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\' && i+1 == len(text):
			return "", fmt.Errorf("the replacement ends with a backslash")
		case c == '\\':
			i++
			out.WriteString(strings.ReplaceAll(text[i:i+1], "$", "$$"))
		case c != '$':
			out.WriteByte(c)
		default:
			group, digits := 0, 0
			for _, d := range []byte(text[i+1:]) {
				if d < '0' || d > '9' || digits > 0 && group*10+int(d-'0') > groups {
					break
				}
				group, digits = group*10+int(d-'0'), digits+1
			}
			if digits == 0 || group > groups {
				return "", fmt.Errorf("the replacement %q refers to a group that does not exist; the pattern has %d groups", text, groups)
			}
			fmt.Fprintf(&out, "${%d}", group)
			i += digits
		}
	}
	return out.String(), nil
}

// userOf returns the name of the user that a principal stands for.
func (l *localNames) userOf(p kerberosName) (string, error) {
	for _, r := range l.rules {
		if err := tlskeys.CheckCaseFolding(r.text, p.String()); err != nil {
			return "", err
		}
		name, ok := r.apply(l.realm, p)
		switch {
		case !ok:
		case name == "" || strings.ContainsAny(name, "/@"):
			return "", fmt.Errorf("the rule %s turns %s into the name %q; want a name that is not empty and has neither / nor @", r.text, p, name)
		default:
			return name, nil
		}
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies to %s", p)
}

// apply returns the name that the rule makes of a principal. The result ok is false if the rule
// does not apply to it. The parameter realm is the broker's realm.
func (r *localRule) apply(realm string, p kerberosName) (name string, ok bool) {
	if r.isDefault {
		return p.components[0], p.realm == realm
	}
	if len(p.components) != r.componentCount {
		return "", false
	}
	for _, part := range r.format {
		name += part.text
		switch {
		case part.parameter == 0:
			name += p.realm
		case part.parameter > 0:
			name += p.components[part.parameter-1]
		}
	}
	if r.match != nil && !r.match.MatchString(name) {
		return "", false
	}
	switch {
	case r.pattern == nil:
	case r.replacesAll:
		name = r.pattern.ReplaceAllString(name, r.replacement)
	default:
		if at := r.pattern.FindStringSubmatchIndex(name); at != nil {
			name = name[:at[0]] + string(r.pattern.ExpandString(nil, r.replacement, name, at)) + name[at[1]:]
		}
	}
	if r.changeCase != nil {
		name = r.changeCase(name)
	}
	return name, true
}

// kerberosName is a principal of Kerberos: one or two components, such as a service and its host.
type kerberosName struct {
	components []string
	realm      string
}

// String returns the principal as Kerberos writes it, such as kafka/broker.example.com@EXAMPLE.COM.
func (p kerberosName) String() string { return strings.Join(p.components, "/") + "@" + p.realm }

// isValid reports whether the principal has one or two components, and no part of it is empty or
// has a separator in it. So String returns a different text for each valid principal.
func (p kerberosName) isValid() bool {
	for _, part := range append([]string{p.realm}, p.components...) {
		if part == "" || strings.ContainsAny(part, "/@\\\x00") {
			return false
		}
	}
	return len(p.components) == 1 || len(p.components) == 2
}

func parseKerberosName(text string) (kerberosName, bool) {
	name, realm, _ := strings.Cut(text, "@")
	p := kerberosName{strings.Split(name, "/"), realm}
	return p, p.isValid()
}
