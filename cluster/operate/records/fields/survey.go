package fields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
)

// Survey finds the conditions of a filter that no searched text could meet, whatever its values.
type Survey struct {
	filter Filter
	// Seen is what the texts so far have had. A search in several steps carries it to the next one.
	Seen uint64
	// NotJSON counts the texts that the filter could not look into.
	NotJSON int
	sample  []byte // the beginning of the first text that is JSON
}

const maxSampleBytes = 16 << 10

// The bits of [Survey.Seen]. The first two are shifted by the index of a condition.
const (
	seenField uint64 = 1 << (iota * MaxConditions)
	seenComparable
	seenJSON
)

// NewSurvey returns a survey that has seen no text.
func NewSurvey(f Filter) *Survey { return &Survey{filter: f} }

// Add looks at a text, unless it is nil. That costs little once each field has been found.
func (s *Survey) Add(text []byte) {
	if len(s.filter) == 0 || text == nil {
		return
	}
	if !seemsJSON(text) {
		s.NotJSON++
		return
	}
	s.Seen |= seenJSON
	if s.sample == nil {
		s.sample = bytes.Clone(text[:min(len(text), maxSampleBytes)])
	}
	for i := range s.filter {
		c := &s.filter[i]
		note := func(value []byte) bool {
			s.Seen |= seenField << i
			return c.isComparable(value)
		}
		if s.Seen&(seenComparable<<i) == 0 && c.path.hasValue(text, skipSpace(text, 0), note) {
			s.Seen |= seenComparable << i
		}
	}
}

// seemsJSON judges an object or array by its ends. A full check would cost more than the search.
func seemsJSON(text []byte) bool {
	text = bytes.TrimSpace(text)
	last := len(text) - 1
	return last > 0 && (text[0] == '{' && text[last] == '}' || text[0] == '[' && text[last] == ']') || json.Valid(text)
}

func (c *Condition) isComparable(value []byte) bool {
	switch c.operator {
	case present, absent, notEqual:
		return true
	case equal:
		return value[0] != '{' && value[0] != '['
	case contains:
		return value[0] == '"'
	}
	_, ok := c.compare(value)
	return ok
}

// Hints returns a sentence or two for each such condition.
func (s *Survey) Hints() (hints []string) {
	for i, c := range s.filter {
		switch {
		case s.Seen&seenJSON == 0:
		case s.Seen&(seenField<<i) == 0:
			hints = append(hints, fmt.Sprintf("No searched record has the field %s. %s", c.path, s.advice(c.path)))
		case s.Seen&(seenComparable<<i) == 0:
			hints = append(hints, fmt.Sprintf("In no searched record can %s be compared with %s. Look at a record for how the field is written.", c.path, quote(string(c.operand))))
		}
	}
	return hints
}

// advice looks for the last name of a path elsewhere, or in another spelling: Protobuf's JSON has
// orderId for order_id.
func (s *Survey) advice(missing Path) string {
	lastName := func(p Path) string { return strings.ReplaceAll(p[len(p)-1].name, "_", "") }
	advice := "Check its path and its case."
	Walk(s.sample, func(path Path, _ []byte) bool {
		isSimilar := len(missing) > 0 && strings.EqualFold(lastName(path), lastName(missing))
		if isSimilar {
			advice = "Did you mean " + path.String() + "?"
		}
		return !isSimilar
	})
	return advice
}
