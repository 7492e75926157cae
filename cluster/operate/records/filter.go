package records

import (
	"bytes"
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Filter says which records 'kraftgo consume' prints. If the filter is empty, the command
// prints all.
type Filter struct {
	Key, Value *Pattern // nil: any
	Headers    []HeaderPattern
}

// HeaderPattern says which header a record must have: one with this name, whose value matches the
// pattern.
type HeaderPattern struct {
	Name  string
	Value *Pattern
}

// Pattern is matched by a text that is equal to it, that contains it (if isSubstring is true),
// or that matches a regular expression.
type Pattern struct {
	text        []byte
	isSubstring bool
	expression  *regexp.Regexp // nil: the field text is the pattern
}

// ParsePattern reads a pattern: a text, or a regular expression between slashes.
func ParsePattern(flag, s string, isSubstring bool) (*Pattern, error) {
	if len(s) < 2 || s[0] != '/' || s[len(s)-1] != '/' {
		return &Pattern{text: []byte(s), isSubstring: isSubstring}, nil
	}
	e, err := regexp.Compile(s[1 : len(s)-1])
	if err != nil {
		return nil, fmt.Errorf("--%s %s: %w", flag, s, err)
	}
	return &Pattern{expression: e}, nil
}

// Exact returns the only text that matches the pattern, and whether there is just one.
func (p *Pattern) Exact() ([]byte, bool) {
	if p == nil || p.expression != nil || p.isSubstring {
		return nil, false
	}
	return p.text, true
}

func (p *Pattern) matches(b []byte) bool {
	switch {
	case p == nil:
		return true
	case b == nil: // a record without a key or a value
		return false
	case p.expression != nil:
		return p.expression.Match(b)
	case p.isSubstring:
		return bytes.Contains(b, p.text)
	}
	return bytes.Equal(b, p.text)
}

// IsEmpty reports whether all records match.
func (f *Filter) IsEmpty() bool { return f.Key == nil && f.Value == nil && len(f.Headers) == 0 }

// Matches reports whether a record matches all patterns.
func (f *Filter) Matches(r *kgo.Record) bool {
	if !f.Key.matches(r.Key) || !f.Value.matches(r.Value) {
		return false
	}
	for _, want := range f.Headers {
		found := false
		for _, h := range r.Headers {
			found = found || h.Key == want.Name && want.Value.matches(h.Value)
		}
		if !found {
			return false
		}
	}
	return true
}
