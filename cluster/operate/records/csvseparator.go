package records

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	// csvSeparators are the separators that are recognized. Spreadsheets write semicolons in countries
	// where the comma is the decimal separator.
	csvSeparators = ",;\t|"
	// maxSampleRows is how many rows are compared if the first one does not settle the separator.
	maxSampleRows = 100
)

// ParseSeparator reads the value of --separator.
func ParseSeparator(text string) (byte, error) {
	if text == "tab" || text == `\t` {
		return '\t', nil
	}
	if len(text) != 1 || text[0] >= 0x80 || strings.Contains("\"\r\n", text) {
		return 0, fmt.Errorf("--separator %q: want one ASCII character, such as ';', or tab", text)
	}
	return text[0], nil
}

// separatorName returns a separator as --separator takes it.
func separatorName(separator byte) string {
	if separator == '\t' {
		return "tab"
	}
	return "'" + string(separator) + "'"
}

// csvSample lets several scanners read the beginning of one input. It reads no more than they ask
// for, since in a pipe further rows may come much later.
type csvSample struct {
	in    io.Reader
	text  bytes.Buffer // all that was read
	limit int          // of a row, in bytes
}

// sampleReader reads a csvSample from its start.
type sampleReader struct {
	*csvSample
	at int
}

// Read implements [io.Reader].
func (r *sampleReader) Read(b []byte) (n int, err error) {
	if r.at < r.text.Len() {
		n = copy(b, r.text.Bytes()[r.at:])
	} else {
		n, err = r.in.Read(b)
		r.text.Write(b[:n])
	}
	r.at += n
	return n, err
}

func (s *csvSample) scanner(separator byte) *csvScanner {
	return newCSVScanner(&sampleReader{csvSample: s}, separator, s.limit)
}

// separatorLine matches the first line by which a file names its separator for Excel.
var separatorLine = regexp.MustCompile(`(?i)^sep=([[:punct:]\t ])$`)

// openCSV returns a scanner for an input without a byte-order mark. If separator is 0, it finds the
// separator, and returns an error if several are possible.
func openCSV(in io.Reader, separator byte, limit int) (*csvScanner, error) {
	sample := &csvSample{in: in, limit: limit}
	// With NUL as the separator, a line is one field.
	first, err := sample.scanner(0).row()
	var named []string
	if err == nil {
		named = separatorLine.FindStringSubmatch(first[0].text)
	}
	switch {
	case separator != 0:
	case named != nil && named[1] != `"`:
		separator = named[1][0]
	default:
		if separator, err = sample.findSeparator(); err != nil {
			return nil, err
		}
	}
	scanner := newCSVScanner(io.MultiReader(&sample.text, in), separator, limit)
	if named != nil {
		if _, err := scanner.row(); err != nil {
			return nil, err
		}
	}
	return scanner, nil
}

// csvGuess is a separator that splits the first row.
type csvGuess struct {
	*csvScanner
	header []csvField
}

// fitsNextRow reads a row, and reports whether it has the form of the first one.
func (g csvGuess) fitsNextRow() (bool, error) {
	row, err := g.filledRow()
	if errors.As(err, new(csvSyntaxError)) {
		return false, nil
	}
	return len(row) == len(g.header), err
}

// findSeparator returns the separator that splits the first rows into the same number of fields.
func (s *csvSample) findSeparator() (byte, error) {
	var guesses []csvGuess
	for _, separator := range []byte(csvSeparators) {
		g := csvGuess{csvScanner: s.scanner(separator)}
		var err error
		if g.header, err = g.filledRow(); err != nil && !errors.Is(err, io.EOF) && !errors.As(err, new(csvSyntaxError)) {
			return 0, err
		}
		if len(g.header) > 1 {
			guesses = append(guesses, g)
		}
	}
	if len(guesses) == 1 && guesses[0].separator == '|' {
		// The name of a single column may have a bar in it.
		if row, _ := guesses[0].filledRow(); len(row) == 1 { // the reader reports an error later
			guesses = nil
		}
	}
	if len(guesses) == 0 {
		return s.separatorOfOneColumn()
	}
	for rows := 0; len(guesses) > 1 && rows < maxSampleRows && s.text.Len() <= 4*s.limit; rows++ {
		var fitting []csvGuess
		for _, g := range guesses {
			fits, err := g.fitsNextRow()
			if err != nil && !errors.Is(err, io.EOF) {
				return 0, err
			}
			if fits {
				fitting = append(fitting, g)
			}
		}
		if len(fitting) == 0 { // the end, or a wrong row that the reader reports later
			break
		}
		guesses = fitting
	}
	return s.chooseSeparator(guesses)
}

// hasPadding reports whether a blank follows a separator in a row.
func hasPadding(row []csvField) bool {
	return len(row) > 1 && slices.ContainsFunc(row[1:], func(f csvField) bool { return f.hasBlankBefore })
}

// chooseSeparator chooses among separators that all fit the rows.
func (s *csvSample) chooseSeparator(guesses []csvGuess) (byte, error) {
	var names []string
	var likely []csvGuess
	for _, g := range guesses {
		names = append(names, separatorName(g.separator))
		if g.separator == '\t' && len(guesses) > 1 && strings.TrimRight(g.header[0].text, csvSeparators) != g.header[0].text {
			continue // the tab pads another separator
		}
		if len(guesses) == 1 || g.separator == '\t' { // names have no tabs in them
			return g.separator, nil
		}
		rows := s.scanner(g.separator)
		_, _ = rows.filledRow() // the header, which was read before
		// A blank after the separator in the first row alone shows punctuation, as in "price, net".
		second, _ := rows.filledRow() // nil if there is none
		if !hasPadding(g.header) || hasPadding(second) {
			likely = append(likely, g)
		}
	}
	slices.SortFunc(likely, func(a, b csvGuess) int { return len(b.header) - len(a.header) })
	if len(likely) == 1 || len(likely) > 1 && len(likely[0].header) > len(likely[1].header) && !hasPadding(likely[0].header) {
		return likely[0].separator, nil
	}
	return 0, fmt.Errorf("the separator could be %s; name it with --separator, or with a first line such as sep=;", strings.Join(names, " or "))
}

// separatorOfOneColumn returns a separator for an input whose first row is one field. It returns an
// error if that row seems to be a title above a table.
func (s *csvSample) separatorOfOneColumn() (byte, error) {
	for _, separator := range []byte(csvSeparators) {
		if line := s.findTable(separator); line > 0 {
			return 0, fmt.Errorf("the first row has one field, and a table with the separator %s seems to begin in line %d: remove the lines above it, as 'tail -n +%d' does. "+
				"If the input has one column, give --separator with a character that it does not have", separatorName(separator), line, line)
		}
	}
	// A quoted name may have a separator. Values may then have commas without quotation marks.
	if header, err := s.scanner(',').filledRow(); err == nil && !strings.Contains(header[0].text, ",") {
		if i := strings.IndexAny(header[0].text, ";\t"); i >= 0 {
			return header[0].text[i], nil
		}
	}
	return ',', nil
}

// findTable returns the line in which a table begins below a title, or 0. Values of a single column
// can have separators too. So a row counts as the header of a table only if it has no number, the
// next rows are as wide, and either they all have a number or an empty line is above the header.
func (s *csvSample) findTable(separator byte) int {
	rows := s.scanner(separator)
	if _, err := rows.filledRow(); err != nil {
		return 0
	}
	titleEnd := rows.linesRead
	header, err := rows.filledRow()
	if len(header) == 1 && bytes.IndexByte(s.text.Bytes(), separator) >= 0 { // a title of two lines
		titleEnd = rows.linesRead
		header, err = rows.filledRow()
	}
	line := rows.line
	if err != nil || len(header) < 2 || slices.ContainsFunc(header, isNumberField) {
		return 0
	}
	for i := 0; i < maxSampleRows && s.text.Len() <= 4*s.limit; i++ {
		row, err := rows.filledRow()
		if errors.Is(err, io.EOF) && i > 0 {
			break
		}
		if len(row) != len(header) || line == titleEnd+1 && !slices.ContainsFunc(row, isNumberField) {
			return 0
		}
	}
	return line
}

func isNumberField(f csvField) bool {
	_, err := strconv.ParseFloat(strings.Replace(f.trimmed(), ",", ".", 1), 64)
	return err == nil
}
