package escape

import (
	"bytes"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// furtherEscapes shows wrong bytes, and the two characters at which Python and JavaScript end a line.
var furtherEscapes = strings.NewReplacer("\ufffd", `\ufffd`, "\u2028", `\u2028`, "\u2029", `\u2029`)

// AppendJSONString appends a text in the quotation marks of JSON. If isUTF8 is false, the result has U+FFFD for the wrong bytes.
func AppendJSONString[Text string | []byte](dst []byte, text Text) (_ []byte, isUTF8 bool) {
	at := len(dst)
	dst, err := jsontext.AppendQuote(dst, text)
	if err != nil || bytes.IndexByte(dst[at:], "\u2028"[0]) >= 0 && bytes.ContainsAny(dst[at:], "\u2028\u2029") {
		dst = append(dst[:at], furtherEscapes.Replace(string(dst[at:]))...)
	}
	return dst, err == nil
}
