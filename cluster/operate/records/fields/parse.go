package fields

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The limits of a filter or a list of paths. A filter reads a text once for each condition and [*].
const (
	MaxBytes      = 4096
	MaxConditions = 16
	MaxSteps      = 32 // of a path
)

// Parse reads a filter. A text of blanks is the empty filter.
func Parse(text string) (f Filter, _ error) {
	p, err := newParser(text)
	for err == nil && !p.isAtEnd() {
		if len(f) > 0 && !p.takeKeyword("and") {
			return nil, p.want(`"and" or the end; there is no "or", and a value with blanks or signs needs double quotes`)
		}
		if len(f) == MaxConditions {
			return nil, fmt.Errorf("a filter may have %d conditions; leave some out", MaxConditions)
		}
		var c Condition
		c, err = p.condition()
		f = append(f, c)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ParsePaths reads paths with commas between them.
func ParsePaths(text string) (paths []Path, _ error) {
	p, err := newParser(text)
	for err == nil && !p.isAtEnd() {
		if len(paths) > 0 && !p.take(",") {
			return nil, p.want("a comma or the end; a name with blanks or signs needs double quotes")
		}
		var path Path
		path, err = p.path()
		paths = append(paths, path)
	}
	if err != nil {
		return nil, err
	}
	return paths, nil
}

type parser struct{ text, rest string }

func newParser(text string) (*parser, error) {
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("it has %d bytes, and may have %d; shorten it", len(text), MaxBytes)
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not UTF-8; check the encoding of your terminal or link")
	}
	return &parser{text, text}, nil
}

// want returns the error for the present place.
func (p *parser) want(what string) error {
	if p.rest == "" {
		return fmt.Errorf("at the end: want %s", what)
	}
	return fmt.Errorf("at character %d (%.20q): want %s", utf8.RuneCountInString(p.text[:len(p.text)-len(p.rest)])+1, p.rest, what)
}

func (p *parser) skipBlanks() { p.rest = strings.TrimLeft(p.rest, " \t\r\n") }

func (p *parser) isAtEnd() bool {
	p.skipBlanks()
	return p.rest == ""
}

func (p *parser) take(prefix string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, prefix)
	return ok
}

func (p *parser) takeWord(isWordRune func(rune) bool) string {
	before := p.rest
	p.rest = strings.TrimLeftFunc(before, isWordRune)
	return before[:len(before)-len(p.rest)]
}

// takeKeyword takes a word in upper or lower case.
func (p *parser) takeKeyword(keyword string) bool {
	before := p.rest
	if strings.EqualFold(p.takeWord(isNameRune), keyword) {
		return true
	}
	p.rest = before
	return false
}

// wordOrString reads a name or a value. The error for neither says that what is wanted.
func (p *parser) wordOrString(isWordRune func(rune) bool, what string) (text string, isQuoted bool, _ error) {
	if !strings.HasPrefix(p.rest, `"`) {
		if text = p.takeWord(isWordRune); text == "" {
			return "", false, p.want(what)
		}
		return text, false, nil
	}
	end, _ := skipString([]byte(p.rest), 0)
	if end > len(p.rest) || json.Unmarshal([]byte(p.rest[:end]), &text) != nil {
		return "", false, p.want(`a string as in JSON, with a closing quote, and with \" and \\ for a quote and a backslash`)
	}
	p.rest = p.rest[end:]
	return text, true, nil
}

func (p *parser) path() (path Path, _ error) {
	const what = "the path of a field, such as data.items[0].price"
	// A dot at the beginning is optional, for users of jq.
	if p.skipBlanks(); p.take(".") {
		if r, _ := utf8.DecodeRuneInString(p.rest); r != '"' && r != '[' && !isNameRune(r) {
			return nil, nil
		}
	}
	for {
		switch {
		case len(path) > MaxSteps:
			return nil, fmt.Errorf("a path may have %d names and indexes; shorten it", MaxSteps)
		case p.take("[*]"):
			path = append(path, Step{index: anyItem})
		case p.take("["):
			i, err := strconv.ParseUint(p.takeWord(func(r rune) bool { return '0' <= r && r <= '9' }), 10, 31)
			if err != nil || !p.take("]") {
				return nil, p.want("an index such as [0], or [*] for any item")
			}
			path = append(path, Index(int(i)))
		case len(path) == 0 || p.take("."):
			name, _, err := p.wordOrString(isNameRune, what)
			if err != nil {
				return nil, err
			}
			path = append(path, Name(name))
		default:
			return path, nil
		}
	}
}

func (p *parser) condition() (Condition, error) {
	path, err := p.path()
	if err != nil {
		return Condition{}, err
	}
	p.skipBlanks()
	for i, name := range operatorNames {
		op := operator(i)
		if !(op < contains && p.take(name) || op >= contains && p.takeKeyword(name)) {
			continue
		}
		if op >= present {
			return Condition{path: path, operator: op}, nil
		}
		if op == equal {
			p.take("=")
		}
		p.skipBlanks()
		operand, isQuoted, err := p.wordOrString(isValueRune, `a value, such as FAILED, 100 or "two words" in double quotes`)
		c := newCondition(path, op, operand, isQuoted)
		if err == nil && op != equal && op != notEqual && op != contains && !isQuoted && !c.isNumber && almostNumber.MatchString(operand) {
			err = fmt.Errorf("%.20q is no number: write it like 0.5 or 1000, or in double quotes to compare texts", operand)
		}
		return c, err
	}
	return Condition{}, p.want("=, !=, <, <=, >, >=, contains, present or absent")
}

// almostNumber matches numbers as people may write them. As texts, they would match no number.
var almostNumber = regexp.MustCompile(`^[+-]?[\d_]*\.?\d*$`)
