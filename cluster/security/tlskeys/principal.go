package tlskeys

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file turns a client's certificate into the name of its principal.

// nameKeywords are the keywords that Java writes for the attributes of a name, by object
// identifier. For other attributes, Java writes the object identifier itself.
var nameKeywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC",
}

// nameAttributeSET is one part of a distinguished name. The ending of the type's name makes package
// asn1 encode it as a SET.
type nameAttributeSET []nameAttribute

type nameAttribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// DistinguishedName returns a name as Java's X500Principal.getName does (RFC 2253):
// CN=alice,OU=x,O=Acme. The argument is [x509.Certificate.RawSubject]. If it is damaged, the result
// is "".
func DistinguishedName(der []byte) string {
	var parts []nameAttributeSET
	if err := unmarshal(der, &parts); err != nil {
		return ""
	}
	slices.Reverse(parts) // the last part of the name comes first
	var names []string
	for _, part := range parts {
		var attributes []string
		for _, a := range part {
			attributes = append(attributes, a.String())
		}
		names = append(names, strings.Join(attributes, "+"))
	}
	return strings.Join(names, ",")
}

// String returns the attribute as KEYWORD=VALUE. A value that is no text, or whose attribute has no
// keyword, is written in hexadecimal digits.
func (a nameAttribute) String() string {
	keyword, known := nameKeywords[a.Type.String()]
	text, isText := nameText(a.Value)
	if !known || !isText {
		if !known {
			keyword = a.Type.String()
		}
		return keyword + "=#" + hex.EncodeToString(a.Value.FullBytes)
	}
	return keyword + "=" + escapeName(text)
}

// nameText returns the text of a value. The result ok is false if the value has none of ASN.1's
// types for text. Like Java, it reads all of these types as UTF-8, even those that have another
// encoding by their standard.
func nameText(v asn1.RawValue) (text string, ok bool) {
	if v.Class != asn1.ClassUniversal {
		return "", false
	}
	switch v.Tag {
	case asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagIA5String, asn1.TagGeneralString, asn1.TagT61String, asn1.TagBMPString:
		return string([]rune(string(v.Bytes))), true // a byte that is no UTF-8 becomes U+FFFD
	}
	return "", false
}

// escapeName puts a backslash before characters that have a meaning in a name, and before spaces at
// either end.
func escapeName(text string) string {
	first := len(text) - len(strings.TrimLeft(text, " \r"))
	last := len(strings.TrimRight(text, " \r"))
	var out strings.Builder
	for i, r := range text {
		switch {
		case r == 0:
			out.WriteString(`\00`)
			continue
		case strings.ContainsRune(`,=+<>#;"\`, r) || i < first || i >= last:
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}

// maxNameBytes is the longest distinguished name to which rules are applied.
const maxNameBytes = 4 << 10

// PrincipalRules are the rules of ssl.principal.mapping.rules. The first rule that matches a name
// decides.
type PrincipalRules []principalRule

// principalRule is one rule. If its pattern is nil, it is DEFAULT, which does not change a name.
type principalRule struct {
	pattern         *regexp.Regexp // matches whole names
	source          string         // the pattern as it is written
	patternText     string         // the pattern in Go's syntax
	searchFromStart *regexp.Regexp // finds the first match in a name; see matchFrom
	replacement     []replacementPart
	convert         func(string) string // to upper or lower case; nil: the case stays
}

// replacementPart is a text or, if group is not -1, what that group of the pattern has matched.
type replacementPart struct {
	text  string
	group int
}

// ParsePrincipalRules parses rules such as RULE:^CN=(.*?),.*$/$1/L, DEFAULT. Patterns are regular
// expressions of Java, without look-around and back-references: see [TranslatePattern].
func ParsePrincipalRules(text string) (PrincipalRules, error) {
	var out PrincipalRules
	for rest := strings.TrimSpace(text); rest != ""; {
		rule, left, err := cutPrincipalRule(rest)
		if err != nil {
			return nil, fmt.Errorf("ssl.principal.mapping.rules: %w, in %q", err, rest)
		}
		out = append(out, rule...)
		left = strings.TrimSpace(left)
		next, comma := strings.CutPrefix(left, ",")
		if left != "" && !comma {
			return nil, fmt.Errorf("ssl.principal.mapping.rules: want a comma before %q", left)
		}
		rest = strings.TrimSpace(next)
	}
	return out, nil
}

// cutPrincipalRule parses the first rule in text, and returns the rest of text. The parameter text
// is not empty. If it begins with a comma, the result has no rule.
func cutPrincipalRule(text string) (rule []principalRule, rest string, err error) {
	if text[0] == ',' {
		return nil, text, nil
	}
	if rest, ok := strings.CutPrefix(text, "DEFAULT"); ok {
		return []principalRule{{}}, rest, nil
	}
	rest, ok := strings.CutPrefix(text, "RULE:")
	if !ok {
		return nil, "", errors.New("want DEFAULT or RULE:PATTERN/REPLACEMENT/, followed by L or U for lower or upper case")
	}
	pattern, rest, ok1 := cutAtSlash(rest)
	replacement, rest, ok2 := cutAtSlash(rest)
	if !ok1 || !ok2 {
		return nil, "", errors.New("a slash is missing: want RULE:PATTERN/REPLACEMENT/")
	}
	r := principalRule{source: pattern}
	switch {
	case strings.HasPrefix(rest, "L"):
		r.convert, rest = LowerCase, rest[1:]
	case strings.HasPrefix(rest, "U"):
		r.convert, rest = UpperCase, rest[1:]
	}
	if pattern, err = TranslatePattern(pattern); err != nil {
		return nil, "", fmt.Errorf("the pattern cannot be used: %w", err)
	}
	r.patternText = pattern
	if r.pattern, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err == nil {
		r.searchFromStart, err = regexp.Compile(searchPattern(pattern, 0))
	}
	if err == nil {
		_, err = regexp.Compile(searchPattern(pattern, maxNameBytes)) // so that matchFrom never fails
	}
	if err != nil {
		return nil, "", fmt.Errorf("the pattern cannot be used: %w", err)
	}
	r.replacement, err = parseReplacement(replacement, r.pattern.NumSubexp())
	return []principalRule{r}, rest, err
}

// cutAtSlash cuts text at the first slash that has no backslash before it.
func cutAtSlash(text string) (before, after string, ok bool) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '/':
			return text[:i], text[i+1:], true
		}
	}
	return "", "", false
}

// parseReplacement parses a replacement with references to groups ($1) and escaped characters. The
// parameter groups is the number of groups in the pattern.
//
// As in Kafka, a reference has only as many digits as give the number of an existing group. For
// example, if the pattern has two groups, $12 is a reference to group 1, with the text 2 after it.
// A reference to a group that does not exist, such as $3, is plain text. If the pattern has no
// groups at all, Kafka fails at each connection. This function returns an error instead.
func parseReplacement(text string, groups int) (out []replacementPart, err error) {
	add := func(s string) { out = append(out, replacementPart{s, -1}) }
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++ // cutAtSlash leaves no backslash at the end
			add(text[i : i+1])
		case '$':
			end := i + 1
			for end < len(text) && text[end] >= '0' && text[end] <= '9' {
				n, err := strconv.Atoi(text[i+1 : end+1])
				if err != nil || n > groups {
					break
				}
				end++
			}
			digit := i+1 < len(text) && text[i+1] >= '0' && text[i+1] <= '9'
			switch {
			case end > i+1:
				group, err := strconv.Atoi(text[i+1 : end])
				if err != nil {
					return nil, err
				}
				out = append(out, replacementPart{group: group})
				i = end - 1
			case !digit:
				return nil, errors.New(`a $ without the number of a group; write \$ for the character`)
			case groups == 0:
				return nil, fmt.Errorf("$%c refers to a group, and the pattern has none", text[i+1])
			default:
				add("$")
			}
		default:
			add(text[i : i+1])
		}
	}
	return out, nil
}

// Name returns the principal's name for a distinguished name. It returns an error if no rule
// matches.
func (r PrincipalRules) Name(distinguishedName string) (string, error) {
	if len(distinguishedName) > maxNameBytes {
		return "", fmt.Errorf("the name in the client's certificate is longer than %d bytes", maxNameBytes)
	}
	for _, rule := range r {
		if rule.pattern == nil {
			return distinguishedName, nil
		}
		if err := CheckCaseFolding(rule.source, distinguishedName); err != nil {
			return "", fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
		if !rule.pattern.MatchString(distinguishedName) {
			continue
		}
		name := rule.replace(distinguishedName)
		if rule.convert != nil {
			name = rule.convert(name)
		}
		return name, nil
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules fits the client's certificate %s; add DEFAULT to take its whole name", distinguishedName)
}

// replace replaces each match of the pattern in the name, as Java's String.replaceAll does. The
// pattern .* has two matches: the whole name, and the empty text after it.
func (r *principalRule) replace(name string) string {
	var out strings.Builder
	copied := 0
	for from := 0; from <= len(name); {
		match := r.matchFrom(name, from)
		if match == nil {
			break
		}
		out.WriteString(name[copied:match[0]])
		for _, part := range r.replacement {
			switch {
			case part.group < 0:
				out.WriteString(part.text)
			case match[2*part.group] >= 0:
				out.WriteString(name[match[2*part.group]:match[2*part.group+1]])
			}
		}
		copied, from = match[1], match[1]
		if match[0] == match[1] {
			from++
			for from < len(name) && name[from]&0xc0 == 0x80 { // to the next character
				from++
			}
		}
	}
	out.WriteString(name[copied:])
	return out.String()
}

// matchFrom returns the first match, with its groups, that begins at or after a position in name.
// The parameter from is that position, in bytes.
func (r *principalRule) matchFrom(name string, from int) []int {
	search := r.searchFromStart
	if from > 0 {
		search = regexp.MustCompile(searchPattern(r.patternText, len([]rune(name[:from]))))
	}
	if match := search.FindStringSubmatchIndex(name); match != nil {
		return match[2:]
	}
	return nil
}

// searchPattern returns an expression that skips characters at the beginning of a text, and finds
// the first match of a pattern after them. The parameter skip is the number of these characters.
//
// The caller cannot simply cut off the beginning of the text: ^ and \b in the pattern depend on the
// characters before the match. And package regexp has no function that begins its search inside a
// text. So the expression itself skips the characters.
func searchPattern(pattern string, skip int) string {
	const maxRepetitions = 1000 // the limit of package regexp
	var out strings.Builder
	for ; skip > 0; skip -= min(skip, maxRepetitions) {
		fmt.Fprintf(&out, ".{%d}", min(skip, maxRepetitions))
	}
	return `\A(?s:` + out.String() + `.*?)(` + pattern + `)`
}

// Principal returns the name of the principal that a client's certificate stands for.
func (r PrincipalRules) Principal(c *x509.Certificate) (string, error) {
	return r.Name(DistinguishedName(c.RawSubject))
}
