package terminal

import (
	"io"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// JSONWriter escapes the control characters that JSON may have.
type JSONWriter struct{ Terminal io.Writer }

// Write implements [io.Writer].
func (w JSONWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.Terminal, escape.JSON(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
