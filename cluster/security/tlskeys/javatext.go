package tlskeys

import (
	"errors"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
)

// Rules for the names of users are written for Java. Where Go treats text in another way, two
// clients that are different users in Kafka could be one user here. This file has Java's ways.

// LowerCase maps a name as Java's String.toLowerCase does. [strings.ToLower] would turn U+0130 into
// a plain i.
func LowerCase(name string) string { return cases.Lower(language.Und).String(name) }

// UpperCase maps a name as Java's String.toUpperCase does.
func UpperCase(name string) string { return cases.Upper(language.Und).String(name) }

// posixClasses are the names that Java has for classes of ASCII characters, as in \p{Alnum}. Go
// does not know some of them, and takes others for classes of Unicode.
var posixClasses = strings.Fields("Lower Upper ASCII Alpha Digit Alnum Punct Graph Print Blank Cntrl XDigit Space")

// TranslatePattern returns a regular expression of Java in the syntax of package regexp, with the
// same groups. It returns an error for what only Java has, such as look-around.
func TranslatePattern(pattern string) (string, error) {
	pattern, err := translateClasses(pattern)
	if err != nil {
		return "", err
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return "", err
	}
	narrowDots(tree)
	return tree.String(), nil
}

// translateClasses replaces Java's names of POSIX classes by Go's.
func translateClasses(pattern string) (string, error) {
	var out strings.Builder
	inClass := false
	for rest := pattern; rest != ""; {
		length := 1
		switch {
		case strings.HasPrefix(rest, `\Q`):
			quoted, _, _ := strings.Cut(rest, `\E`)
			length = len(quoted)
		case strings.HasPrefix(rest, `\p{`), strings.HasPrefix(rest, `\P{`):
			name, after, isClosed := strings.Cut(rest[3:], "}")
			if !isClosed || !slices.Contains(posixClasses, name) {
				length = 3
				break
			}
			if rest[1] == 'P' {
				name = "^" + name
			}
			class := "[:" + strings.ToLower(name) + ":]"
			if !inClass {
				class = "[" + class + "]"
			}
			out.WriteString(class)
			rest = after
			continue
		case rest[0] == '\\':
			length = min(2, len(rest))
		case inClass && strings.HasPrefix(rest, "&&"):
			return "", errors.New("classes cannot be intersected with &&; list the characters instead")
		case rest[0] == '[' || rest[0] == ']':
			inClass = rest[0] == '['
		}
		out.WriteString(rest[:length])
		rest = rest[length:]
	}
	return out.String(), nil
}

// narrowDots keeps each dot from matching the characters that end a line in Java. In Go, only \n
// ends a line.
func narrowDots(tree *syntax.Regexp) {
	if tree.Op == syntax.OpAnyCharNotNL {
		tree.Op = syntax.OpCharClass
		tree.Rune = []rune{0, '\n' - 1, '\n' + 1, '\r' - 1, '\r' + 1, 0x84, 0x86, 0x2027, 0x202a, unicode.MaxRune}
	}
	for _, sub := range tree.Sub {
		narrowDots(sub)
	}
}

// CheckCaseFolding returns an error if a rule could take a name for another one. In a pattern with
// (?i), Go lets the long s (U+017F) match s, and the Kelvin sign (U+212A) match k. Java does not.
func CheckCaseFolding(rule, name string) error {
	if !strings.ContainsAny(name, "\u017f\u212a") {
		return nil
	}
	for _, group := range strings.Split(rule, "(?")[1:] {
		flags := group[:len(group)-len(strings.TrimLeft(group, "imsU"))]
		if strings.Contains(flags, "i") {
			return errors.New("the client's name has U+017F or U+212A, which a rule with (?i) would take for s or k; give the client another name")
		}
	}
	return nil
}
