package records

import (
	"fmt"
	"io"
)

// maxMeasuredBytes ends the reading of an input that is too large anyway, and may have no end.
const maxMeasuredBytes = 1 << 30

// readWhole returns all of the input, unchanged, and io.EOF from then on. An empty input is an empty
// value: a tombstone must be asked for.
func (r *Reader) readWhole() ([]byte, error) {
	if r.line > 0 {
		return nil, io.EOF
	}
	r.line++
	value, err := io.ReadAll(io.LimitReader(r.lines, MaxLineBytes+1))
	if err != nil || len(value) <= MaxLineBytes {
		return value, err
	}
	rest, err := io.CopyN(io.Discard, r.lines, maxMeasuredBytes)
	size := fmt.Sprint(int64(len(value)) + rest)
	if err != io.EOF {
		size = "at least " + size
	}
	return nil, fmt.Errorf("it has %s bytes, and the command's own limit for reading a record is %d. Split it, or store it elsewhere and send its address", size, MaxLineBytes)
}
