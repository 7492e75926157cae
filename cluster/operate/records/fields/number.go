package fields

import (
	"bytes"
	"cmp"
)

// number is the exact value of a decimal number: 0.DIGITS times 10 to the power of exponent.
type number struct {
	sign     int    // -1, 0 or 1
	digits   []byte // without zeros at the ends; the decimal point may be among them
	exponent int64
}

// maxExponent stands for all larger exponents.
const maxExponent = 1 << 40

func skipDigits(text []byte, at int) int {
	for at < len(text) && '0' <= text[at] && text[at] <= '9' {
		at++
	}
	return at
}

// parseNumber reads a number of JSON. It also accepts zeros before the first digit.
func parseNumber(text []byte) (n number, ok bool) {
	if n.sign = 1; len(text) > 0 && text[0] == '-' {
		n.sign, text = -1, text[1:]
	}
	point := skipDigits(text, 0)
	end := point
	if end < len(text) && text[end] == '.' {
		end = skipDigits(text, end+1)
	}
	if point == 0 || end == point+1 {
		return n, false
	}
	if end < len(text) {
		if n.exponent, ok = parseExponent(text[end:]); !ok {
			return n, false
		}
	}
	first := 0
	for first < end && (text[first] == '0' || text[first] == '.') {
		first++
	}
	for first < end && (text[end-1] == '0' || text[end-1] == '.') {
		end--
	}
	if first == end {
		return number{}, true
	}
	if n.digits, n.exponent = text[first:end], n.exponent+int64(point-first); first > point {
		n.exponent++
	}
	return n, true
}

func parseExponent(text []byte) (exponent int64, ok bool) {
	if len(text) < 2 || text[0] != 'e' && text[0] != 'E' {
		return 0, false
	}
	digits := text[1:]
	if digits[0] == '+' || digits[0] == '-' {
		digits = digits[1:]
	}
	for _, c := range digits {
		exponent = min(10*exponent+int64(c-'0'), maxExponent)
	}
	if text[1] == '-' {
		exponent = -exponent
	}
	return exponent, len(digits) > 0 && skipDigits(digits, 0) == len(digits)
}

func (n number) compare(other number) int {
	if n.sign != other.sign || n.exponent != other.exponent {
		return cmp.Or(cmp.Compare(n.sign, other.sign), n.sign*cmp.Compare(n.exponent, other.exponent))
	}
	a, b := n.digits, other.digits
	for ; len(a) > 0 && len(b) > 0; a, b = a[1:], b[1:] {
		a, b = bytes.TrimPrefix(a, []byte(".")), bytes.TrimPrefix(b, []byte("."))
		if a[0] != b[0] {
			return n.sign * cmp.Compare(a[0], b[0])
		}
	}
	return n.sign * cmp.Compare(len(a), len(b))
}

// isPlainDecimal reports whether a number is written as amounts are. In a string, 007 and 1e3 are
// more likely ids, which must not equal 7 and 1000.
func isPlainDecimal(text []byte) bool {
	digits := bytes.TrimPrefix(text, []byte("-"))
	hasLeadingZero := len(digits) > 1 && digits[0] == '0' && digits[1] != '.'
	return !hasLeadingZero && !bytes.ContainsAny(text, "eE")
}
