package jsontext

import (
	"slices"
	"strings"
)

// Style is a way to print values without white space. Hashes of the results are stored, so they
// must never change.
type Style struct {
	SortKeys bool // by the bytes of their UTF-8
	// AppendNumber prints a number from its text. nil keeps the text.
	AppendNumber func(dst, text []byte) []byte
}

// Append prints v.
func (s Style) Append(dst []byte, v Value) []byte {
	switch v.Kind() {
	case String:
		return AppendString(dst, v.Text())
	case Array:
		dst = append(dst, '[')
		for i, item := range v.Items() {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = s.Append(dst, item)
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for i, m := range s.Order(v.Members()) {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = s.Append(append(AppendString(dst, m.Name), ':'), m.Value)
		}
		return append(dst, '}')
	case Number:
		if s.AppendNumber != nil {
			return s.AppendNumber(dst, v.Raw())
		}
	}
	return append(dst, v.Raw()...)
}

// Order returns members in the order in which they are printed. It does not change its argument.
func (s Style) Order(members []Member) []Member {
	if s.SortKeys && len(members) > 1 {
		members = slices.Clone(members)
		slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	}
	return members
}

// AppendString prints a string as Java's Jackson does: only quotes, backslashes and control
// characters are escaped.
func AppendString(dst []byte, s string) []byte {
	const hex = "0123456789ABCDEF"
	dst = append(dst, '"')
	for _, c := range []byte(s) {
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[i])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(dst, '"')
}
