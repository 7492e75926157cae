package fields

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Path leads to a value in a JSON text. The empty path leads to the whole text.
type Path []Step

// Step leads to a field of an object, or to items of an array.
type Step struct {
	name  string
	index int // of an item, or byName or anyItem
}

const (
	byName  = -1
	anyItem = -2
)

// Name returns the step to a field.
func Name(name string) Step { return Step{name, byName} }

// Index returns the step to an item. The first one has the index 0.
func Index(i int) Step { return Step{index: i} }

// String returns the path as a filter has it.
func (p Path) String() string {
	if len(p) == 0 {
		return "."
	}
	var out strings.Builder
	for i, s := range p {
		switch {
		case s.index == anyItem:
			out.WriteString("[*]")
		case s.index != byName:
			out.WriteString("[" + strconv.Itoa(s.index) + "]")
		case i > 0:
			out.WriteByte('.')
			fallthrough
		default:
			out.WriteString(quoteUnlessWord(s.name, isNameRune))
		}
	}
	return out.String()
}

func isNameRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("_-@$:/", r)
}

func isValueRune(r rune) bool {
	return r != utf8.RuneError && unicode.IsGraphic(r) && !unicode.IsSpace(r) && !strings.ContainsRune(`"'=<>!()&|,`, r)
}

func quoteUnlessWord(s string, isWordRune func(rune) bool) string {
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool { return !isWordRune(r) }) {
		return s
	}
	return quote(s)
}

func quote(s string) string {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(s) // a string always has a JSON text
	return strings.TrimSuffix(out.String(), "\n")
}

// Find returns the JSON text of the first value at the path, or nil if there is none.
func (p Path) Find(text []byte) (value []byte) {
	p.hasValue(text, skipSpace(text, 0), func(found []byte) bool {
		value = found
		return true
	})
	return value
}

// hasValue reports whether the path leads from a position to a value that accept returns true for.
func (p Path) hasValue(text []byte, at int, accept func(value []byte) bool) bool {
	for i, s := range p {
		switch {
		case at >= len(text):
			return false
		case s.index == byName && text[at] == '{':
			at = findField(text, at, s.name)
		case s.index != byName && text[at] == '[':
			at = skipSpace(text, at+1)
			for n := 0; at < len(text) && n != s.index; at, n = nextItem(text, at), n+1 {
				if s.index == anyItem && p[i+1:].hasValue(text, at, accept) {
					return true
				}
			}
		default:
			return false
		}
	}
	end := skipValue(text, at)
	return at < end && end <= len(text) && accept(text[at:end])
}

// findField returns the position of a field's value in the object at a position, or len(text).
func findField(text []byte, at int, wanted string) int {
	for at = skipSpace(text, at+1); ; {
		name, valueAt, ok := readName(text, at)
		if !ok {
			return len(text)
		}
		if string(name) == wanted {
			return valueAt
		}
		at = nextItem(text, valueAt)
	}
}

// cutAtItems cuts the path after the last [*] that further steps follow. items is empty if there is none.
func (p Path) cutAtItems() (items, rest Path) {
	for end := len(p) - 1; end > 0; end-- {
		if p[end-1].index == anyItem {
			return p[:end], p[end:]
		}
	}
	return nil, p
}
