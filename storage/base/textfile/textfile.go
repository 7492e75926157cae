// Package textfile reads text as people save it. Editors of Windows write a byte-order mark, which is left out. Excel's
// "Unicode text" and '>' in Windows PowerShell are UTF-16 with such a mark, which is converted to UTF-8. All other bytes
// stay as they are.
package textfile

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewReader returns the text of a stream.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// Decode returns the text of a whole file.
func Decode[T string | []byte](file T) T {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(file)) // fails only for a source that has not ended
	return T(text)
}
