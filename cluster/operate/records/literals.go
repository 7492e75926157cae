package records

import (
	"bytes"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

// literals are texts of which each match of an expression contains one. A search for them is many times as fast as
// package regexp, which uses only a literal at the beginning, and none in any case. nil: there are no such texts.
type literals []literal

type literal struct {
	text     []byte
	isFolded bool // it stands for the text in any case, and is the result of appendFolded
}

// maxLiterals keeps the searches faster than the expression.
const maxLiterals = 16

func literalsOf(e *syntax.Regexp) (out literals) {
	switch e.Op {
	case syntax.OpLiteral:
		if slices.Contains(e.Rune, utf8.RuneError) { // it also matches bytes that are not UTF-8
			return nil
		}
		l := literal{[]byte(string(e.Rune)), e.Flags&syntax.FoldCase != 0}
		if l.isFolded {
			l.text = appendFolded(nil, l.text)
		}
		return literals{l}
	case syntax.OpCapture, syntax.OpPlus, syntax.OpRepeat:
		if e.Op != syntax.OpRepeat || e.Min > 0 {
			return literalsOf(e.Sub[0])
		}
	case syntax.OpConcat:
		for _, part := range e.Sub {
			if l := literalsOf(part); l.shortest() > out.shortest() {
				out = l
			}
		}
	case syntax.OpAlternate:
		for _, branch := range e.Sub {
			l := literalsOf(branch)
			if out = append(out, l...); l == nil || len(out) > maxLiterals {
				return nil
			}
		}
	}
	return out
}

func (ls literals) shortest() int {
	if ls == nil {
		return 0
	}
	return len(slices.MinFunc(ls, func(a, b literal) int { return len(a.text) - len(b.text) }).text)
}

// ruleOut reports whether the expression cannot match a text.
func (ls literals) ruleOut(text []byte) bool {
	var folded []byte
	var space [1024]byte
	for _, l := range ls {
		if l.isFolded && folded == nil {
			folded = appendFolded(space[:0], text)
		}
		if l.isFolded && bytes.Contains(folded, l.text) || !l.isFolded && bytes.Contains(text, l.text) {
			return false
		}
	}
	return ls != nil
}

// appendFolded replaces each character by the lowest one that package regexp takes for the same in another case.
func appendFolded(dst, text []byte) []byte {
	for len(text) > 0 {
		ascii := slices.IndexFunc(text, func(c byte) bool { return c >= utf8.RuneSelf })
		if ascii < 0 {
			ascii = len(text)
		}
		dst = append(dst, text[:ascii]...)
		for i, added := 0, dst[len(dst)-ascii:]; i < len(added); i++ {
			added[i] = upperASCII[added[i]]
		}
		if text = text[ascii:]; len(text) == 0 {
			break
		}
		r, size := utf8.DecodeRune(text)
		lowest := r
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			lowest = min(lowest, other)
		}
		dst, text = utf8.AppendRune(dst, lowest), text[size:]
	}
	return dst
}

// upperASCII is a table, since a branch for each letter would mostly be mispredicted.
var upperASCII = func() (table [256]byte) {
	for c := range utf8.RuneSelf {
		table[c] = byte(unicode.ToUpper(rune(c)))
	}
	return table
}()
