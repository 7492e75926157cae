package records

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NewTextReader returns the text of a file without its byte-order mark. It converts UTF-16 with such
// a mark to UTF-8: Excel saves "Unicode text" so, and Windows PowerShell all that '>' redirects.
// Other bytes stay as they are, and the caller checks that they are UTF-8.
func NewTextReader(in io.Reader) io.Reader {
	return transform.NewReader(in, &textDecoder{})
}

// DecodeText is NewTextReader for a whole file.
func DecodeText(file []byte) []byte {
	text, _, _ := transform.Bytes(&textDecoder{}, file) // fails only for a source that has not ended
	return text
}

// textDecoder chooses a decoder by the first bytes. [unicode.BOMOverride] would replace bytes that
// are not UTF-8 after the mark of UTF-8.
type textDecoder struct{ decoder transform.Transformer }

// Reset implements [transform.Transformer].
func (d *textDecoder) Reset() { d.decoder = nil }

// Transform implements [transform.Transformer].
func (d *textDecoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	if d.decoder == nil {
		switch {
		case len(src) < len(byteOrderMark) && !atEOF && (len(src) == 0 || src[0] >= 0x80):
			return 0, 0, transform.ErrShortSrc
		case bytes.HasPrefix(src, []byte{0xff, 0xfe}) || bytes.HasPrefix(src, []byte{0xfe, 0xff}):
			d.decoder = unicode.UTF16(unicode.BigEndian, unicode.ExpectBOM).NewDecoder()
		case bytes.HasPrefix(src, byteOrderMark):
			d.decoder, read = transform.Nop, len(byteOrderMark)
		default:
			d.decoder = transform.Nop
		}
	}
	written, n, err := d.decoder.Transform(dst, src[read:], atEOF)
	return written, read + n, err
}
