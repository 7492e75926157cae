// Package escape prepares text that others have chosen for the place where kraftgo shows it. Group,
// client and transactional ids, user names and paths can have any bytes. Unescaped, they could move
// a terminal's cursor, forge a row, break a scrape, or run in a shell or a spreadsheet.
//
//	a name in a table, sentence or metric label   Name
//	a word in a command that kraftgo suggests     Word, Argument
//	a cell in a CSV file                          Cell
//	a sentence with names in it                   Line
//	an error or a record on a terminal            Text
//	JSON on a terminal                            JSON
//
// The log needs none of them: both handlers of log/slog quote messages and values.
//
// Ordinary names stay as they are. Any other name gets the form $'a\x1bb' in every medium. Bash and
// zsh read this form, so it can be pasted into a command.
package escape

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// quotedPrefix begins the quoted form of a name.
const quotedPrefix = "$'"

// isHidden reports whether a terminal acts on a character or hides it, instead of showing it. The
// joiners U+200C and U+200D are not among these, since ordinary words of some scripts have them.
func isHidden(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) || r == '\u200b' || r == '\ufeff'
}

// IsVisible reports whether s is UTF-8, and a terminal shows all its characters on one line.
func IsVisible(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, isHidden) }

// isPlain reports whether a shell gives no meaning to a character in a word.
func isPlain(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) || strings.ContainsRune("_%+,./:=@-", r)
}

// Name returns a name for a table, a sentence or the label of a metric. The result is visible, and
// different names have different results.
func Name(s string) string {
	if IsVisible(s) && !strings.HasPrefix(s, quotedPrefix) {
		return s
	}
	return quoted(s)
}

// quoted returns s in the form $'...'. It also escapes the shell's special characters, although
// they are inert there. Messages put commands in single quotes, and a user who copies these too
// would turn the quoting inside out.
func quoted(s string) string {
	return quotedPrefix + escapeExcept(s, func(r rune) bool { return isPlain(r) || r == ' ' }) + "'"
}

// escapeExcept replaces invalid bytes, and the characters for which keep returns false, by \n, \r,
// \t or \xNN.
func escapeExcept(s string, keep func(rune) bool) string {
	var out strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case keep(r) && (r != utf8.RuneError || size > 1):
			out.WriteString(s[:size])
		case r == '\n':
			out.WriteString(`\n`)
		case r == '\r':
			out.WriteString(`\r`)
		case r == '\t':
			out.WriteString(`\t`)
		default:
			for _, b := range []byte(s[:size]) {
				fmt.Fprintf(&out, `\x%02x`, b)
			}
		}
		s = s[size:]
	}
	return out.String()
}

// Word returns s as one word of a shell command, such as the value of a flag. No shell can pass a
// NUL byte to a program.
func Word(s string) string {
	switch {
	case !IsVisible(s):
		return quoted(s)
	case s != "" && s[0] != '=' && !strings.ContainsFunc(s, func(r rune) bool { return !isPlain(r) }): // zsh expands =NAME
		return s
	case !strings.ContainsAny(s, "\"'`$\\!"):
		return `"` + s + `"`
	}
	var out strings.Builder
	for i, r := range s {
		if r < utf8.RuneSelf && (!isPlain(r) || i == 0 && r == '=') {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}

// Argument returns s as an argument of a kraftgo command, followed by flags, which it does not
// escape. If s looks like a flag, the flags come first, and then "--". So the command must have no
// further flag after the result.
func Argument(s string, flags ...string) string { return Arguments([]string{s}, flags...) }

// Arguments is [Argument] for several arguments.
func Arguments(list []string, flags ...string) string {
	words := make([]string, len(list))
	for i, s := range list {
		words[i] = Word(s)
	}
	if slices.ContainsFunc(list, func(s string) bool { return strings.HasPrefix(s, "-") }) {
		return strings.Join(slices.Concat(flags, []string{"--"}, words), " ")
	}
	return strings.Join(append(words, flags...), " ")
}

var (
	// formula matches where a spreadsheet begins a formula. In many countries it also splits a line
	// at semicolons.
	formula = regexp.MustCompile(`(^|;)[\s"]*[=+@-]`)
	// signedName matches names such as -1 and @team, which can call no function.
	signedName = regexp.MustCompile(`^[+@-][\w.-]*$`)
)

// Cell is [Name] for a CSV file. It also quotes a name that a spreadsheet would run as a formula,
// and one with blanks at an end, which readers remove.
func Cell(s string) string {
	if formula.MatchString(s) && !signedName.MatchString(s) || s != strings.TrimSpace(s) {
		return quoted(s)
	}
	return Name(s)
}

// Line returns a sentence as one visible line.
func Line(s string) string { return escapeExcept(s, func(r rune) bool { return !isHidden(r) }) }

// Text returns text of several lines for a terminal. Line ends and tabs stay.
func Text(s string) string {
	lines := strings.Split(s, "\r\n")
	for i, line := range lines {
		lines[i] = escapeExcept(line, func(r rune) bool { return !isHidden(r) || r == '\n' || r == '\t' })
	}
	return strings.Join(lines, "\r\n")
}

// JSON returns the same JSON for a terminal. JSON itself escapes only the characters below U+0020.
func JSON(text string) string {
	var out strings.Builder
	for _, r := range text {
		if r >= ' ' && isHidden(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}
