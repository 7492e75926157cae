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
	isTime   bool // moment has the value of the operand
	moment   moment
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
	c.moment, c.isTime = parseMoment(c.operand)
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
	isLiteral := c.operator == contains || c.operator == equal && !c.isNumber && !c.moment.hasOffset
	if isLiteral && !bytes.Contains(text, c.operand) && bytes.IndexByte(text, '\\') < 0 {
		return false
	}
	at := skipSpace(text, 0)
	if c.operator != absent {
		return c.path.hasValue(text, at, c.accepts)
	}
	items, rest := c.path.cutAtItems()
	if len(items) == 0 {
		return rest.Find(text) == nil
	}
	return items.hasValue(text, at, func(item []byte) bool { return rest.Find(item) == nil })
}

func (c *Condition) accepts(value []byte) bool {
	switch c.operator {
	case present:
		return true
	case contains:
		return value[0] == '"' && bytes.Contains(Unquote(value), c.operand)
	case equal, notEqual:
		return c.equals(value) == (c.operator == equal)
	}
	order, ok := c.compare(value)
	if !ok {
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
		return c.equalsString(Unquote(value))
	case c.isQuoted || value[0] == '{' || value[0] == '[':
		return false
	case c.isNumber:
		n, ok := parseNumber(value)
		return ok && n.compare(c.number) == 0
	}
	return bytes.Equal(value, c.operand)
}

func (c *Condition) equalsString(text []byte) bool {
	switch {
	case bytes.Equal(text, c.operand):
		return true
	case c.moment.hasOffset:
		m, ok := parseMoment(text)
		return ok && m.compare(c.moment) == 0
	case c.isNumber && isPlainDecimal(text) && isPlainDecimal(c.operand):
		n, ok := parseNumber(text)
		return ok && n.compare(c.number) == 0
	}
	return false
}

// compare returns the order of a value and the operand, if they have one.
func (c *Condition) compare(value []byte) (order int, ok bool) {
	text := Unquote(value) // Protobuf's JSON has 64-bit numbers as strings
	if c.isNumber {
		n, ok := parseNumber(text)
		return n.compare(c.number), ok
	}
	if c.isTime {
		// The order of texts would ignore an offset.
		if m, ok := parseMoment(text); ok || c.moment.hasOffset {
			return m.compare(c.moment), ok
		}
	}
	return bytes.Compare(text, c.operand), value[0] == '"'
}
