package fields

import (
	"bytes"
	"encoding/json"
	"strings"
)

// Filter has conditions that must all hold. The empty filter matches everything.
type Filter []Condition

// Condition says something about the values at a path.
type Condition struct {
	path     Path
	operator operator
	operand  []byte
	isQuoted bool // the operand stands only for a string
	isNumber bool // the operand is a word, and number has its value
	number   number
}

type operator uint8

// An operator stands before those that are a prefix of it, since the parser tries them in order.
const (
	notEqual operator = iota
	atMost
	atLeast
	equal
	less
	greater
	contains
	present
	absent
)

var operatorNames = []string{"!=", "<=", ">=", "=", "<", ">", "contains", "present", "absent"}

func newCondition(path Path, op operator, operand string, isQuoted bool) Condition {
	c := Condition{path: path, operator: op, operand: []byte(operand), isQuoted: isQuoted}
	if !isQuoted {
		c.number, c.isNumber = parseNumber(c.operand)
	}
	return c
}

// Like returns the condition that a path has a value, which is valid JSON. For an object, an
// array, or a value too long for a filter, the condition is only that the path is present.
func Like(path Path, value []byte) Condition {
	if len(value) > MaxBytes/8 || value[0] == '{' || value[0] == '[' {
		return Condition{path: path, operator: present}
	}
	text := string(Unquote(value))
	_, isNumber := parseNumber([]byte(text))
	isAmbiguous := isNumber || text == "true" || text == "false" || text == "null"
	return newCondition(path, equal, text, value[0] == '"' && (isAmbiguous || quoteUnlessWord(text, isValueRune) != text))
}

// String returns the condition as [Parse] reads it.
func (c Condition) String() string {
	text := c.path.String() + " " + operatorNames[c.operator]
	switch {
	case c.operator >= present:
		return text
	case c.isQuoted:
		return text + " " + quote(string(c.operand))
	}
	return text + " " + string(c.operand)
}

// String returns the filter as [Parse] reads it.
func (f Filter) String() string {
	texts := make([]string, len(f))
	for i, c := range f {
		texts[i] = c.String()
	}
	return strings.Join(texts, " and ")
}

// Matches reports whether text is JSON for which all conditions hold.
func (f Filter) Matches(text []byte) bool {
	for i := range f {
		if !f[i].holdsIn(text) {
			return false
		}
	}
	return len(f) == 0 || json.Valid(text)
}

func (c *Condition) holdsIn(text []byte) bool {
	// Most texts lack the operand altogether, and a search for bytes is the fastest way to tell.
	isLiteral := c.operator == contains || c.operator == equal && !c.isNumber
	if isLiteral && !bytes.Contains(text, c.operand) && bytes.IndexByte(text, '\\') < 0 {
		return false
	}
	return c.path.hasValue(text, skipSpace(text, 0), c.accepts) != (c.operator == absent)
}

func (c *Condition) accepts(value []byte) bool {
	switch c.operator {
	case present, absent:
		return true
	case contains:
		return value[0] == '"' && bytes.Contains(Unquote(value), c.operand)
	case equal, notEqual:
		return c.equals(value) == (c.operator == equal)
	}
	var order int
	if c.isNumber {
		n, ok := parseNumber(Unquote(value)) // Protobuf's JSON has 64-bit numbers as strings
		if order = n.compare(c.number); !ok {
			return false
		}
	} else if order = bytes.Compare(Unquote(value), c.operand); value[0] != '"' {
		return false
	}
	if order == 0 {
		return c.operator == atMost || c.operator == atLeast
	}
	return (order < 0) == (c.operator == less || c.operator == atMost)
}

func (c *Condition) equals(value []byte) bool {
	switch {
	case value[0] == '"':
		return bytes.Equal(Unquote(value), c.operand)
	case c.isQuoted || value[0] == '{' || value[0] == '[':
		return false
	case c.isNumber:
		n, ok := parseNumber(value)
		return ok && n.compare(c.number) == 0
	}
	return bytes.Equal(value, c.operand)
}
