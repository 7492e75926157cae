// Package plural makes the words of a message agree with a count: "1 partition has no leader", and
// "2 partitions have no leader". It is for text that people read, and imports nothing of this module.
//
//	fmt.Sprintf("%s %s no leader", plural.Count(n, "partition"), plural.Pick(n, "has", "have"))
package plural

import "strconv"

// Integer is the type of a count.
type Integer interface {
	~int | ~int16 | ~int32 | ~int64
}

// Count returns a number with its noun: "1 topic", "2 topics", "0 topics".
func Count[N Integer](n N, noun string) string {
	return strconv.FormatInt(int64(n), 10) + " " + Noun(n, noun)
}

// Thousands returns a number with commas between its thousands.
func Thousands(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Noun returns the noun if n is 1, and otherwise the noun with an "s". Use Pick for a noun that has
// another plural.
func Noun[N Integer](n N, noun string) string {
	return Pick(n, noun, noun+"s")
}

// Pick returns one if n is 1, and otherwise other. It is for verbs and pronouns.
func Pick[N Integer](n N, one, other string) string {
	if n == 1 {
		return one
	}
	return other
}
