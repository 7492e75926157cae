package records

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
)

// Filter says which records 'kraftgo consume' prints. If the filter is empty, the command
// prints all.
type Filter struct {
	Key, Value *Pattern // nil: any
	Headers    []HeaderPattern
	Where      fields.Filter // for the fields of the value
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
	literals    literals       // of the expression
}

// ParsePattern reads a pattern: a text, or a regular expression between slashes. Errors begin with
// name, which is that of a flag or of a form's field.
func ParsePattern(name, s string, isSubstring bool) (*Pattern, error) {
	if len(s) < 2 || s[0] != '/' || s[len(s)-1] != '/' {
		return &Pattern{text: []byte(s), isSubstring: isSubstring}, nil
	}
	e, err := regexp.Compile(s[1 : len(s)-1])
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", name, s, err)
	}
	parsed, err := syntax.Parse(e.String(), syntax.Perl)
	return &Pattern{expression: e, literals: literalsOf(parsed)}, err
}

// Exact returns the only text that matches the pattern, and whether there is just one.
func (p *Pattern) Exact() ([]byte, bool) {
	if p == nil || p.expression != nil || p.isSubstring {
		return nil, false
	}
	return p.text, true
}

// longText is the length from which an expression can take a noticeable time.
const longText = 16 << 10

// endingReader ends early when its context does.
type endingReader struct {
	*bytes.Reader
	ctx context.Context
}

func (r endingReader) ReadRune() (rune, int, error) {
	if r.Len()%1024 < utf8.UTFMax && r.ctx.Err() != nil {
		return 0, 0, io.EOF
	}
	return r.Reader.ReadRune()
}

// Matches reports whether the pattern matches a key or value. A nil pattern matches all.
func (p *Pattern) Matches(ctx context.Context, b []byte) bool {
	switch {
	case p == nil:
		return true
	case b == nil: // a record without a key or a value
		return false
	case p.expression != nil && (ctx.Err() != nil || p.literals.ruleOut(b)):
		return false
	case p.expression != nil && len(b) > longText && ctx.Done() != nil:
		return p.expression.MatchReader(endingReader{bytes.NewReader(b), ctx})
	case p.expression != nil:
		return p.expression.Match(b)
	case p.isSubstring:
		return bytes.Contains(b, p.text)
	}
	return bytes.Equal(b, p.text)
}

// IsEmpty reports whether all records match.
func (f *Filter) IsEmpty() bool {
	return f.Key == nil && f.Value == nil && len(f.Headers) == 0 && len(f.Where) == 0
}

// Matches reports whether a record matches all patterns.
func (f *Filter) Matches(r *kgo.Record) bool { return f.MatchesWithin(context.Background(), r) }

// MatchesWithin is Matches, but returns soon after ctx has ended. Its result then means nothing.
func (f *Filter) MatchesWithin(ctx context.Context, r *kgo.Record) bool {
	return f.MayMatch(ctx, r) && f.Value.Matches(ctx, r.Value) && f.Where.Matches(r.Value)
}

// MayMatch is MatchesWithin for the key and the headers. It spares the decoding of most values in a search for these.
func (f *Filter) MayMatch(ctx context.Context, r *kgo.Record) bool {
	if !f.Key.Matches(ctx, r.Key) {
		return false
	}
	for _, want := range f.Headers {
		found := false
		for _, h := range r.Headers {
			found = found || h.Key == want.Name && want.Value.Matches(ctx, h.Value)
		}
		if !found {
			return false
		}
	}
	return true
}
