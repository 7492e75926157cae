package records

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// csvField is a field of a row, without its quotation marks.
type csvField struct {
	text           string
	isQuoted       bool
	hasBlankBefore bool // between the separator and the text or its quotation mark
}

// trimmed returns the text without the blanks around it, unless these are in quotation marks.
func (f csvField) trimmed() string {
	if f.isQuoted {
		return f.text
	}
	return strings.Trim(f.text, " \t\u00a0")
}

// isEmptyRow reports whether a row has only separators and blanks, as spreadsheets write an empty row.
func isEmptyRow(row []csvField) bool {
	return !slices.ContainsFunc(row, func(f csvField) bool { return f.isQuoted || f.trimmed() != "" })
}

// csvScanner splits CSV into rows and fields. Package encoding/csv does not do here: it removes CR
// from the text of fields, knows no lines that end with CR alone, and does not report which fields
// were quoted.
type csvScanner struct {
	in        *bufio.Reader
	separator byte
	limit     int // of a row, in bytes
	line      int // in which the last row began
	linesRead int
	rowBytes  int // read of the present row
	// endsWithLF says that the first line ended with LF or CR LF. A CR alone is then text.
	endsWithLF, hasLineEnd bool

	text  []byte // of the last field; its memory is used again
	width int    // the number of fields in the last row
}

// csvSyntaxError is an error in the text, and not in reading it.
type csvSyntaxError struct{ error }

func newCSVScanner(in io.Reader, separator byte, limit int) *csvScanner {
	return &csvScanner{in: bufio.NewReader(in), separator: separator, limit: limit}
}

func (s *csvScanner) syntaxError(format string, args ...any) error {
	return csvSyntaxError{fmt.Errorf("line %d: "+format, append([]any{s.line}, args...)...)}
}

func (s *csvScanner) readByte() (byte, error) {
	if s.rowBytes++; s.rowBytes > s.limit+len("\r\n") {
		return 0, s.syntaxError("the row is longer than %d bytes (--max-line-bytes); is a quotation mark missing?", s.limit)
	}
	return s.in.ReadByte()
}

// skipByte reads the next byte if it is b.
func (s *csvScanner) skipByte(b byte) bool {
	if next, err := s.in.Peek(1); err != nil || next[0] != b {
		return false // the next read returns an error again
	}
	s.rowBytes++
	_, err := s.in.Discard(1)
	return err == nil
}

// endsLine reports whether b, which was just read, ends a line. It also reads the LF of CR LF.
func (s *csvScanner) endsLine(b byte) bool {
	if b != '\n' && b != '\r' {
		return false
	}
	hasLF := b == '\n' || s.skipByte('\n')
	if !s.hasLineEnd {
		s.hasLineEnd, s.endsWithLF = true, hasLF
	}
	if !hasLF && s.endsWithLF {
		if _, err := s.in.Peek(1); err == nil {
			return false
		}
	}
	s.linesRead++
	return true
}

// appendPlain appends the next bytes, as far as they are buffered, within the limit, and mean nothing to CSV.
func (s *csvScanner) appendPlain(text []byte) []byte {
	next, _ := s.in.Peek(max(min(s.in.Buffered(), s.limit-s.rowBytes), 0))
	n := 0
	for n < len(next) && next[n] != s.separator && next[n] != '"' && next[n] != '\n' && next[n] != '\r' {
		n++
	}
	s.rowBytes += n
	text = append(text, next[:n]...)
	_, _ = s.in.Discard(n) // they are buffered
	return text
}

// row returns the next row, or io.EOF. It skips lines without any character.
func (s *csvScanner) row() (row []csvField, err error) {
	row = make([]csvField, 0, s.width)
	for {
		if len(row) == 0 {
			s.line, s.rowBytes = s.linesRead+1, 0
		}
		field, isLast, err := s.field()
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if isLast && len(row) == 0 && field == (csvField{}) {
			if err != nil {
				return nil, err
			}
			continue
		}
		if row = append(row, field); isLast {
			s.width = len(row)
			return row, nil
		}
	}
}

// field reads a field with the separator or line end after it. At the end of the input it returns
// the field and io.EOF. Blanks may stand around quotation marks.
func (s *csvScanner) field() (field csvField, isLast bool, err error) {
	text := s.text[:0]
	for {
		b, err := s.readByte()
		switch {
		case err != nil || b == s.separator || s.endsLine(b):
			field.text, s.text = string(text), text
			return field, err != nil || b != s.separator, err
		case field.isQuoted && (b == ' ' || b == '\t'):
		case field.isQuoted || b == '"' && len(bytes.Trim(text, " \t")) > 0:
			return field, false, s.syntaxError(`a quotation mark is in the middle of a field; put the whole field in quotation marks, and write "" for each one in it`)
		case b == '"':
			if text, err = s.quotedText(); err != nil {
				return field, false, err
			}
			field.isQuoted = true
		default:
			field.hasBlankBefore = field.hasBlankBefore || len(text) == 0 && (b == ' ' || b == '\t')
			text = s.appendPlain(append(text, b))
		}
	}
}

// quotedText reads up to and including the closing quotation mark.
func (s *csvScanner) quotedText() ([]byte, error) {
	text := s.text[:0]
	for {
		b, err := s.readByte()
		switch {
		case errors.Is(err, io.EOF):
			return nil, s.syntaxError("a quotation mark is not closed")
		case err != nil:
			return nil, err
		case b == '"' && !s.skipByte('"'):
			return text, nil
		case b == '\n':
			s.linesRead++
		}
		text = s.appendPlain(append(text, b))
	}
}

// filledRow is row, but also skips rows that have only separators and blanks.
func (s *csvScanner) filledRow() ([]csvField, error) {
	for {
		if row, err := s.row(); err != nil || !isEmptyRow(row) {
			return row, err
		}
	}
}
