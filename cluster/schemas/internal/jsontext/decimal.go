package jsontext

import (
	"bytes"
	"cmp"
	"strconv"
)

// Decimal is the exact value of a number: its digits, read as an integer, times 10 to the power of
// Exponent. It refers to the text, and no operation takes longer for a large exponent.
type Decimal struct {
	// head and tail are the digits before and behind the point. Together they neither begin nor end
	// with a zero, so the number 0 has none.
	head, tail []byte
	Exponent   int64
	IsNegative bool
}

// maxExponent stands for all larger exponents.
const maxExponent = 1e17

// ParseDecimal reads a valid JSON number.
func ParseDecimal(text []byte) (d Decimal) {
	if d.IsNegative = text[0] == '-'; d.IsNegative {
		text = text[1:]
	}
	d.head, text = cutDigits(text)
	if len(text) > 0 && text[0] == '.' {
		d.tail, text = cutDigits(text[1:])
	}
	if len(text) > 0 {
		for _, c := range bytes.TrimLeft(text[1:], "+-") {
			d.Exponent = min(10*d.Exponent+int64(c-'0'), maxExponent)
		}
		if text[1] == '-' {
			d.Exponent = -d.Exponent
		}
	}
	d.tail = bytes.TrimRight(d.tail, "0")
	d.Exponent -= int64(len(d.tail))
	if d.head[0] == '0' {
		if d.head, d.tail = nil, bytes.TrimLeft(d.tail, "0"); len(d.tail) == 0 {
			return Decimal{}
		}
	}
	for len(d.tail) == 0 && d.head[len(d.head)-1] == '0' {
		d.head = d.head[:len(d.head)-1]
		d.Exponent++
	}
	return d
}

func cutDigits(text []byte) (digits, rest []byte) {
	n := 0
	for n < len(text) && isDigit(text[n]) {
		n++
	}
	return text[:n], text[n:]
}

// Len returns the number of digits.
func (d *Decimal) Len() int { return len(d.head) + len(d.tail) }

// AppendDigits appends the digits, without a sign.
func (d *Decimal) AppendDigits(dst []byte) []byte { return append(append(dst, d.head...), d.tail...) }

func (d *Decimal) digit(i int) byte {
	if i < len(d.head) {
		return d.head[i] - '0'
	}
	return d.tail[i-len(d.head)] - '0'
}

// IsInteger reports whether d has no fraction.
func (d *Decimal) IsInteger() bool { return d.Exponent >= 0 }

// Sign returns -1, 0 or 1.
func (d *Decimal) Sign() int {
	if d.IsNegative {
		return -1
	}
	return min(d.Len(), 1)
}

// Compare returns -1, 0 or 1 if d is less than, equal to or greater than e.
func (d *Decimal) Compare(e *Decimal) int {
	if order := cmp.Compare(d.Sign(), e.Sign()); order != 0 {
		return order
	}
	order := cmp.Compare(d.Exponent+int64(d.Len()), e.Exponent+int64(e.Len()))
	for i := 0; order == 0 && i < min(d.Len(), e.Len()); i++ {
		order = cmp.Compare(d.digit(i), e.digit(i))
	}
	return d.Sign() * cmp.Or(order, cmp.Compare(d.Len(), e.Len()))
}

// MaxSmallDigits is how many digits an int64 can always hold.
const MaxSmallDigits = 18

// Truncate returns d without its fraction, unless that has more than MaxSmallDigits digits.
func (d *Decimal) Truncate() (n int64, ok bool) {
	digits := d.Exponent + int64(d.Len())
	if digits > MaxSmallDigits {
		return 0, false
	}
	for i := range int(max(digits, 0)) {
		if n *= 10; i < d.Len() {
			n += int64(d.digit(i))
		}
	}
	return n * int64(d.Sign()), true
}

// IsMultipleOf reports whether d divided by e is an integer. e has 1 to MaxSmallDigits digits.
func (d *Decimal) IsMultipleOf(e *Decimal) bool {
	if d.Len() == 0 {
		return true
	}
	if d.Exponent < e.Exponent {
		return false // the digits of d would have to end with a zero
	}
	var divisor, rest uint64
	for i := range e.Len() {
		divisor = 10*divisor + uint64(e.digit(i))
	}
	for i := range d.Len() {
		rest = (10*rest + uint64(d.digit(i))) % divisor
	}
	// The divisor has fewer than 64 factors 2 or 5, so further zeros change nothing.
	for zeros := min(d.Exponent-e.Exponent, 64); zeros > 0 && rest != 0; zeros-- {
		rest = 10 * rest % divisor
	}
	return rest == 0
}

// AppendExactNumber prints a valid JSON number in a form that is the same for all its spellings.
func AppendExactNumber(dst, text []byte) []byte {
	d := ParseDecimal(text)
	switch {
	case d.Len() == 0:
		return append(dst, '0')
	case max(d.Exponent, -d.Exponent) > maxExponent/2: // the exponent may have been cut off
		return append(dst, text...)
	case d.IsNegative:
		dst = append(dst, '-')
	}
	return strconv.AppendInt(append(d.AppendDigits(dst), 'e'), d.Exponent, 10)
}
