// Package texttest has awkward texts for the tests of commands, and the check that they are shown as text.
// Unlike commandtest, it links no node into a test.
package texttest

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// AsUTF16 returns text as Windows saves it in UTF-16.
func AsUTF16(text string) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		out = binary.LittleEndian.AppendUint16(out, unit)
	}
	return string(out)
}

// HostileName has escape sequences, a forged row, a byte that is not UTF-8, and a shell command.
// PlainHostileName is the same as valid UTF-8.
const (
	HostileName      = PlainHostileName + "\xfc"
	PlainHostileName = "=g\x1b[2J\u009b\u202e\nforged\t';touch x;'"
)

// CheckStaysText fails the test if a terminal would not show output as it is.
func CheckStaysText(t *testing.T, source, output string) {
	t.Helper()
	for line := range strings.SplitSeq(output, "\n") {
		if !escape.IsVisible(strings.ReplaceAll(line, "\t", "")) || strings.HasPrefix(line, "forged") {
			t.Errorf("%s has the line %q, want names escaped", source, line)
		}
	}
}
