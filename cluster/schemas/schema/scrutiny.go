package schema

import (
	"errors"
	"time"
)

// Scrutiny says how far [Schema.Scrutinize] goes. Only one call at a time may use it.
type Scrutiny struct {
	// ChecksFormats adds the keyword format of JSON Schema, and the logical types of Avro.
	ChecksFormats bool
	// TimeLeft is for patterns that need backtracking. Each call takes from it, so it can bound a whole batch.
	TimeLeft time.Duration
}

// ErrUnchecked is wrapped by the error for a value in which no fault was found, but whose validity is open.
var ErrUnchecked = errors.New("a part of the schema could not be checked")
