package fields

import (
	"bytes"
	"encoding/json"
)

// The functions in this file take any bytes. Their results mean something only for valid JSON.
// A position past the end of the text stands for a value that does not end.

func skipSpace(text []byte, at int) int {
	for at < len(text) && text[at] <= ' ' {
		at++
	}
	return at
}

// skipString returns the position after the string that begins at a position.
func skipString(text []byte, at int) (end int, hasEscape bool) {
	for at++; at < len(text); at++ {
		if c := text[at]; c == '"' {
			break
		} else if c == '\\' {
			at, hasEscape = at+1, true
		}
	}
	return at + 1, hasEscape
}

// skipValue returns the position after the value that begins at a position.
func skipValue(text []byte, at int) int {
	if at >= len(text) {
		return len(text) + 1
	}
	switch text[at] {
	case '"':
		at, _ = skipString(text, at)
		return at
	case '{', '[':
		end, _ := skipBrackets(text, at)
		return end
	}
	for at < len(text) && text[at] > ' ' && text[at] != ',' && text[at] != '}' && text[at] != ']' {
		at++
	}
	return at
}

// skipBrackets is skipValue for an object or array. It also returns how deep that is nested.
func skipBrackets(text []byte, at int) (end, maxDepth int) {
	for depth := 0; at < len(text); at++ {
		switch text[at] {
		case '"':
			at, _ = skipString(text, at)
			at--
		case '{', '[':
			depth++
			maxDepth = max(maxDepth, depth)
		case '}', ']':
			if depth--; depth == 0 {
				return at + 1, maxDepth
			}
		}
	}
	return len(text) + 1, maxDepth
}

// nextItem returns the position of the field or item after the value at a position, or len(text).
func nextItem(text []byte, at int) int {
	if at = skipSpace(text, skipValue(text, at)); at >= len(text) || text[at] != ',' {
		return len(text)
	}
	return skipSpace(text, at+1)
}

// readName returns the name of the field at a position, and the position of its value.
func readName(text []byte, at int) (name []byte, valueAt int, ok bool) {
	if at >= len(text) || text[at] != '"' {
		return nil, 0, false
	}
	end, hasEscape := skipString(text, at)
	colon := skipSpace(text, end)
	if colon >= len(text) || text[colon] != ':' {
		return nil, 0, false
	}
	if name = text[at+1 : end-1]; hasEscape {
		name = Unquote(text[at:end])
	}
	return name, skipSpace(text, colon+1), true
}

// Unquote returns the characters of a JSON string, and any other value as it is.
func Unquote(value []byte) []byte {
	if len(value) < 2 || value[0] != '"' {
		return value
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var s string
	_ = json.Unmarshal(value, &s) // s stays empty for a string that is not valid
	return []byte(s)
}

// Depth returns how deep the objects and arrays of a JSON text are nested.
func Depth(text []byte) int {
	_, depth := skipBrackets(text, 0)
	return depth
}

// These limit the paths that Walk reports.
const (
	maxWalkDepth     = 8
	maxWalkNameBytes = 256
)

// Walk calls visit with each field of an object, until that returns false. In place of a nested
// object it reports the fields of that. It does not look into arrays. If the text is cut off,
// Walk reports the fields before the cut. It leaves out fields with very long names. The path is
// valid until visit returns.
func Walk(text []byte, visit func(path Path, value []byte) bool) {
	if at := skipSpace(text, 0); at < len(text) && text[at] == '{' {
		walkObject(text, at, make(Path, 0, maxWalkDepth), visit)
	}
}

func walkObject(text []byte, at int, path Path, visit func(Path, []byte) bool) (goesOn bool) {
	for at = skipSpace(text, at+1); ; at = nextItem(text, at) {
		name, valueAt, ok := readName(text, at)
		if !ok || valueAt >= len(text) {
			return true
		}
		if at = valueAt; len(name) > maxWalkNameBytes {
			continue
		}
		inner := append(path, Name(string(name)))
		if text[at] == '{' && len(inner) < maxWalkDepth {
			if !walkObject(text, at, inner, visit) {
				return false
			}
		} else if end := skipValue(text, at); end >= len(text) || !visit(inner, text[at:end]) {
			return false
		}
	}
}
