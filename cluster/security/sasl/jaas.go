package sasl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Login is one login module of a JAAS configuration: MODULE required name="value" ...;
type Login struct {
	Module  string            // a Java class
	Options map[string]string // by name; some values are passwords
}

// String returns the module and the number of options, so that no password gets into logs.
func (l Login) String() string { return fmt.Sprintf("%s with %d options", l.Module, len(l.Options)) }

// GoString does the same for %#v.
func (l Login) GoString() string { return l.String() }

// maxJAASBytes is the largest configuration that is read: room for some ten thousand users.
const maxJAASBytes = 1 << 20

// ParseJAAS parses a value of sasl.jaas.config, which must have one login module. Errors do not
// have values of options in them, since some are passwords.
func ParseJAAS(text string) (Login, error) {
	if len(text) > maxJAASBytes {
		return Login{}, fmt.Errorf("it has %d bytes, and may have at most %d", len(text), maxJAASBytes)
	}
	module, rest, err := jaasWord(text, ";")
	if err != nil {
		return Login{}, err
	}
	control, rest, err := jaasWord(rest, ";")
	if err != nil || module == "" || !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(control)) {
		return Login{}, errors.New(`want CLASS required username="..." password="...";`)
	}
	out := Login{Module: module, Options: map[string]string{}}
	for {
		if rest = skipSpaceAndComments(rest); strings.HasPrefix(rest, ";") {
			if skipSpaceAndComments(rest[1:]) != "" {
				return Login{}, errors.New("there is text after the semicolon; want one login module")
			}
			return out, nil
		}
		name, afterName, err := jaasWord(rest, "=;")
		if err != nil {
			return Login{}, fmt.Errorf("the name of an option: %w", err)
		}
		if afterName = skipSpaceAndComments(afterName); name == "" || !strings.HasPrefix(afterName, "=") {
			return Login{}, errors.New("it does not end with a semicolon, or an option is not name=value")
		}
		value, afterValue, err := jaasWord(afterName[1:], ";")
		switch {
		case err != nil:
			return Login{}, fmt.Errorf("option %s: %w", name, err)
		case afterValue == "":
			return Login{}, errors.New("it does not end with a semicolon")
		}
		out.Options[name], rest = value, afterValue
	}
}

// skipSpaceAndComments returns text without the white space and comments at its beginning.
func skipSpaceAndComments(text string) string {
	for {
		text = strings.TrimLeft(text, " \t\r\n\f\v")
		switch {
		case strings.HasPrefix(text, "//"):
			_, text, _ = strings.Cut(text, "\n")
		case strings.HasPrefix(text, "/*"):
			_, text, _ = strings.Cut(text[2:], "*/")
		default:
			return text
		}
	}
}

// jaasWord returns the first word of text, and the rest after it. The word is in quotes, or ends
// before white space or one of the characters in stop.
func jaasWord(text, stop string) (word, rest string, err error) {
	text = skipSpaceAndComments(text)
	if text == "" || text[0] != '"' && text[0] != '\'' {
		end := strings.IndexAny(text, " \t\r\n\f\v"+stop)
		if end < 0 {
			end = len(text)
		}
		return text[:end], text[end:], nil
	}
	var out []byte
	for i := 1; i < len(text); {
		switch {
		case text[i] == text[0]:
			return string(out), text[i+1:], nil
		case text[i] == '\\' && i+1 < len(text):
			c, length := unescape(text[i+1:])
			out = utf8.AppendRune(out, c)
			i += 1 + length
		default:
			out = append(out, text[i])
			i++
		}
	}
	return "", "", errors.New("the closing quote is missing")
}

// unescape returns the character that an escape sequence stands for, and the length of the
// sequence. The parameter text begins after the backslash. The rules are those of Java's
// StreamTokenizer, with which Kafka reads the configuration.
func unescape(text string) (c rune, length int) {
	if i := strings.IndexByte("abfnrtv", text[0]); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i]), 1
	}
	if text[0] < '0' || text[0] > '7' {
		return utf8.DecodeRuneInString(text)
	}
	digits := 2
	if text[0] <= '3' {
		digits = 3
	}
	for length < min(digits, len(text)) && text[length] >= '0' && text[length] <= '7' {
		c = c<<3 | rune(text[length]-'0')
		length++
	}
	return c, length
}
