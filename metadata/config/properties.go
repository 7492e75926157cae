package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// MaxPropertiesBytes bounds a settings file.
const MaxPropertiesBytes = 16 << 20

// ReadProperties reads a settings file in the syntax that [ParseProperties] describes. The
// parameter name is used in error messages.
func ReadProperties(r io.Reader, name string) (map[string]string, error) {
	text, err := io.ReadAll(io.LimitReader(r, MaxPropertiesBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if len(text) > MaxPropertiesBytes {
		return nil, fmt.Errorf("read %s: the file has more than %d MiB, which no settings file has", name, MaxPropertiesBytes>>20)
	}
	out, err := ParseProperties(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return out, nil
}

// ParseProperties parses the text of a settings file. The syntax is that of Java's Properties
// class, which Kafka uses for its settings files.
//
//	key=value    key:value    key value      one pair a line; blanks around the separator do not count
//	# comment    ! comment                   a backslash at the end of a comment continues nothing
//	key=a,\                                  a backslash at the end of any other line continues it;
//	    b                                    blanks at the beginning of the next line do not count
//	\: \= \# \\ \t \n \r \f \u00e9           escapes, in keys and values; a backslash before any other character is dropped
//
// If a key occurs twice, the last value is used. Blanks at the end of a value are part of the
// value; [Key.Canonical] removes them except from passwords.
//
// The text is UTF-8, or UTF-16 with a byte-order mark. Bytes that are not valid UTF-8 are read as Latin-1. This differs from Java,
// which reads the whole file as Latin-1.
func ParseProperties(text []byte) (map[string]string, error) {
	decoded, err := decodeText(text)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for lines := (propertyReader{rest: decoded}); lines.next(); {
		rawKey, rawValue := splitProperty(lines.text)
		key, keyErr := unescapeProperty(rawKey)
		value, valueErr := unescapeProperty(rawValue)
		if err := errors.Join(keyErr, valueErr); err != nil {
			return nil, fmt.Errorf("line %d: %w", lines.firstLine, err)
		}
		out[key] = value
	}
	return out, nil
}

// decodeText returns the text of a settings file as valid UTF-8.
func decodeText(text []byte) (string, error) {
	if text = textfile.Decode(text); bytes.IndexByte(text, 0) >= 0 {
		return "", errors.New("the file is UTF-16 without a byte-order mark, or not a text file; save it as UTF-8")
	}
	if utf8.Valid(text) {
		return string(text), nil
	}
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			r = rune(text[0]) // Latin-1 characters have the same numbers in Unicode
		}
		out.WriteRune(r)
		text = text[size:]
	}
	return out.String(), nil
}

// propertyBlanks are the characters that Java's Properties class treats as blanks.
const propertyBlanks = " \t\f"

// propertyReader reads the key-value pairs of a text one by one. A pair is one line, together with
// the lines that continue it.
type propertyReader struct {
	rest      string // the text that was not read yet
	text      string // the present pair, joined to one line
	firstLine int    // the number of the first line of the present pair, from 1
	lastLine  int    // the number of the last line that was read
}

// next reads the next pair into l.text. It returns false if there is none.
func (l *propertyReader) next() bool {
	l.text = ""
	for l.rest != "" {
		line := strings.TrimLeft(l.cutLine(), propertyBlanks)
		if l.text == "" {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			l.firstLine = l.lastLine
		}
		// Of two backslashes, the first escapes the second. So the next line continues this one
		// only if there is an odd number of backslashes at the end.
		backslashes := len(line) - len(strings.TrimRight(line, `\`))
		if backslashes%2 == 0 {
			l.text += line
			return true
		}
		l.text += line[:len(line)-1]
	}
	return l.text != ""
}

// cutLine removes the next line from l.rest, and returns it without its end. A line ends with \n,
// \r or \r\n.
func (l *propertyReader) cutLine() string {
	l.lastLine++
	end := strings.IndexAny(l.rest, "\r\n")
	if end < 0 {
		line := l.rest
		l.rest = ""
		return line
	}
	line, nextLine := l.rest[:end], end+1
	if strings.HasPrefix(l.rest[end:], "\r\n") {
		nextLine++
	}
	l.rest = l.rest[nextLine:]
	return line
}

// splitProperty splits a pair at the first separator that is not escaped by a backslash. A
// separator is one or more blanks, or one = or : with blanks around it.
func splitProperty(pair string) (key, value string) {
	end := 0
	for end < len(pair) && !strings.ContainsRune(propertyBlanks+"=:", rune(pair[end])) {
		if pair[end] == '\\' {
			end++
		}
		end++
	}
	if end >= len(pair) {
		return pair, ""
	}
	value = strings.TrimLeft(pair[end:], propertyBlanks)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], propertyBlanks)
	}
	return pair[:end], value
}

// unescapeProperty replaces the escapes in a key or a value.
func unescapeProperty(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	var out strings.Builder
	for len(s) > 0 {
		plain, escaped, found := strings.Cut(s, `\`)
		out.WriteString(plain)
		if !found || escaped == "" {
			break
		}
		if escaped[0] == 'u' {
			r, rest, err := unicodeEscape(escaped)
			if err != nil {
				return "", err
			}
			out.WriteRune(r)
			s = rest
			continue
		}
		r, size := utf8.DecodeRuneInString(escaped)
		if at := strings.IndexRune("tnrf", r); at >= 0 {
			r = rune("\t\n\r\f"[at])
		}
		out.WriteRune(r)
		s = escaped[size:]
	}
	return out.String(), nil
}

// unicodeEscape reads an escape of the form uXXXX at the beginning of s, and returns its character
// and the text after it. A character above U+FFFF is written as two such escapes.
func unicodeEscape(s string) (r rune, rest string, err error) {
	unit := func(s string) (rune, bool) {
		if len(s) < 5 || s[0] != 'u' {
			return 0, false
		}
		n, err := strconv.ParseUint(s[1:5], 16, 16)
		return rune(n), err == nil
	}
	r, ok := unit(s)
	if !ok {
		return 0, "", fmt.Errorf(`\%.5s is not a character of the form \uXXXX; a backslash itself is written \\`, s)
	}
	rest = s[5:]
	if utf16.IsSurrogate(r) {
		second, ok := unit(strings.TrimPrefix(rest, `\`))
		if pair := utf16.DecodeRune(r, second); ok && strings.HasPrefix(rest, `\`) && pair != utf8.RuneError {
			return pair, rest[6:], nil
		}
		return utf8.RuneError, rest, nil
	}
	return r, rest, nil
}

// FormatProperty returns a line of a settings file that [ParseProperties] and Java read as the
// given value.
func FormatProperty(name, value string) string {
	var b strings.Builder
	b.WriteString(name + "=")
	for i, r := range value {
		switch {
		case r == '\\':
			b.WriteString(`\\`)
		case r == '\n':
			b.WriteString(`\n`)
		case r == ' ' && i == 0:
			b.WriteString(`\ `) // without the backslash, the blank would not be part of the value
		case r < ' ' || r > '~':
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('\n')
	return b.String()
}
