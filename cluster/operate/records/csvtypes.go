package records

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// appendCell appends the JSON for a field of CSV. That is a string, unless the schema for values
// wants another type in that column. So a postal code such as 01067 keeps its zero. encoder may be nil.
func appendCell(dst []byte, encoder *Encoder, column, text string) ([]byte, error) {
	quoted, err := appendQuoted(dst, text)
	if err != nil || encoder == nil || encoder.Value == nil {
		return quoted, err
	}
	e := encoder.Value
	if e.parsed.CheckColumn(e.message, column, quoted[len(dst):]) == nil {
		return quoted, nil
	}
	literal := strings.TrimSpace(text)
	switch lower := strings.ToLower(literal); lower {
	case "":
		literal = "null"
	case "true", "false": // spreadsheets write TRUE, and Python True
		literal = lower
	}
	if !json.Valid([]byte(literal)) {
		return quoted, nil // the encoder says what is wrong with it
	}
	if err := e.parsed.CheckColumn(e.message, column, []byte(literal)); err != nil {
		return nil, fmt.Errorf("%.40q does not fit version %d of subject %s: %s", text, e.version.Number, escape.Name(e.version.Subject), escape.Line(err.Error()))
	}
	return append(dst, literal...), nil
}
