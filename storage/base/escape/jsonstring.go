package escape

import (
	"bytes"
	"encoding/json/jsontext"
	"strings"
)

// lineEnds are the two characters at which Python and JavaScript end a line.
var lineEnds = strings.NewReplacer("\u2028", `\u2028`, "\u2029", `\u2029`)

// AppendJSONString appends a text in the quotation marks of JSON. If isUTF8 is false, the result has U+FFFD for the wrong bytes.
func AppendJSONString[Text string | []byte](dst []byte, text Text) (_ []byte, isUTF8 bool) {
	at := len(dst)
	dst, err := jsontext.AppendQuote(dst, text)
	if err != nil {
		dst = append(dst[:at], bytes.ReplaceAll(dst[at:], []byte("\ufffd"), []byte(`\ufffd`))...)
	}
	if bytes.IndexByte(dst[at:], "\u2028"[0]) >= 0 && bytes.ContainsAny(dst[at:], "\u2028\u2029") {
		dst = append(dst[:at], lineEnds.Replace(string(dst[at:]))...)
	}
	return dst, err == nil
}
