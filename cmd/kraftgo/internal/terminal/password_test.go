package terminal

import (
	"strings"
	"testing"
)

func TestAPasswordIsReadAsEditorsSaveIt(t *testing.T) {
	for _, file := range []string{"\u00e4 ", "\u00e4 \n", "\ufeff\u00e4 \r\n", "\xff\xfe\xe4\x00 \x00\r\x00\n\x00"} {
		if got, err := ReadPasswordLine(strings.NewReader(file)); got != "\u00e4 " || err != nil {
			t.Errorf("the file %q gives %q and the error %v, want %q", file, got, err, "\u00e4 ")
		}
	}
}
