package records

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kraftgo/kraftgo/cluster/schemas/protobuf"
	"github.com/kraftgo/kraftgo/storage/base/escape"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

// CSVOptions are the flags for CSV.
type CSVOptions struct {
	Separator   byte // 0: find it
	KeyColumn   string
	JSONColumns []string
}

// csvRows reads records from CSV. Its first row names the columns. Each further row is a record
// whose value is a JSON object with the columns as fields.
type csvRows struct {
	rows          *csvScanner
	columns       []csvColumn
	minFields     int  // a row may leave out the columns at the end that have no name
	isPadded      bool // blanks stand around the separators, and are not part of the fields
	keyColumn     int  // index of the column with the keys; -1: none
	note          func(string)
	notedSkip     bool
	notedEmptyKey bool
	value         []byte // of the last row; its memory is used again
}

type csvColumn struct {
	name     string
	nameJSON []byte
	// isUnnamed says that the first row has no name for it. Its empty fields are left out.
	isUnnamed bool
	hasJSON   bool // its text is JSON
}

// unnamedFirstColumn is the name for a first column without one, such as the index that pandas and
// R write.
const unnamedFirstColumn = "column1"

// newCSVRows reads the first row, which has the names of the columns.
func newCSVRows(in io.Reader, limit int, o CSVOptions, note func(string)) (*csvRows, error) {
	rows, err := openCSV(textfile.NewReader(in), o.Separator, limit)
	if err != nil {
		return nil, err
	}
	header, err := rows.filledRow()
	if errors.Is(err, io.EOF) {
		return nil, errors.New("the input is empty; want a first row with the names of the columns")
	} else if err != nil {
		return nil, err
	}
	r := &csvRows{rows: rows, keyColumn: -1, note: note}
	if err := r.setColumns(header); err != nil {
		return nil, err
	}
	if o.KeyColumn != "" {
		if r.keyColumn, err = r.findColumn(o.KeyColumn); err != nil {
			return nil, err
		}
	}
	for _, name := range o.JSONColumns {
		i, err := r.findColumn(name)
		if err != nil {
			return nil, err
		}
		r.columns[i].hasJSON = true
	}
	switch {
	case len(header) == 1:
		note("CSV with the one column " + r.listColumns())
	case r.isPadded:
		note(fmt.Sprintf("CSV with the separator %s, blanks around it that are left out, and the columns %s", separatorName(rows.separator), r.listColumns()))
	default:
		note(fmt.Sprintf("CSV with the separator %s and the columns %s", separatorName(rows.separator), r.listColumns()))
	}
	return r, nil
}

func (r *csvRows) setColumns(header []csvField) (err error) {
	paddedSeparators, separators := 0, 0
	for i, field := range header {
		c := csvColumn{name: field.trimmed(), isUnnamed: field.trimmed() == ""}
		if c.isUnnamed && i == 0 {
			c.name = unnamedFirstColumn
		}
		switch {
		case strings.Contains(c.name, "\x00"):
			return errors.New("the first row has NUL bytes; save the input as CSV in UTF-8")
		case c.name != "" && slices.ContainsFunc(r.columns, func(other csvColumn) bool { return other.name == c.name }):
			return fmt.Errorf("two columns are called %q", c.name)
		}
		if c.nameJSON, err = appendQuoted(nil, c.name); err != nil {
			return fmt.Errorf("the name of column %d: %w", i+1, err)
		}
		if r.columns = append(r.columns, c); c.isUnnamed {
			continue
		}
		if r.minFields = i + 1; i > 0 {
			separators++
			if field.hasBlankBefore {
				paddedSeparators++
			}
		}
	}
	r.isPadded = separators > 0 && paddedSeparators == separators
	return nil
}

func (r *csvRows) findColumn(name string) (int, error) {
	for _, wanted := range []string{name, strings.TrimSpace(name)} {
		if i := slices.IndexFunc(r.columns, func(c csvColumn) bool { return c.name == wanted }); i >= 0 {
			return i, nil
		}
	}
	return -1, fmt.Errorf("there is no column %q; the first row has %s", name, r.listColumns())
}

func (r *csvRows) listColumns() string {
	var names []string
	for _, c := range r.columns {
		if c.name != "" {
			names = append(names, escape.Name(c.name))
		}
	}
	return strings.Join(names, ", ")
}

// repeatsHeader reports whether a row has the names of the columns, as in files that were joined.
func (r *csvRows) repeatsHeader(row []csvField) bool {
	return slices.EqualFunc(row, r.columns, func(f csvField, c csvColumn) bool {
		name := textfile.Decode(f.trimmed())
		return name == c.name || name == "" && c.isUnnamed
	})
}

// read returns the next row that is a record.
func (r *csvRows) read() ([]csvField, error) {
	for {
		row, err := r.rows.row()
		switch {
		case err != nil:
			return nil, err
		case len(r.columns) > 1 && (isEmptyRow(row) || r.repeatsHeader(row)):
			if !r.notedSkip {
				r.notedSkip = true
				r.note(fmt.Sprintf("line %d is left out, as are all rows that are empty or repeat the names of the columns", r.rows.line))
			}
		case len(row) < r.minFields || len(row) > len(r.columns):
			return nil, fmt.Errorf("line %d: want %s, as in the first row, got %d; the first row must name the columns, and a field that contains the separator %s must be in quotation marks",
				r.rows.line, plural.Count(r.minFields, "field"), len(row), separatorName(r.rows.separator))
		default:
			return row, nil
		}
	}
}

// next sets the key and the value of out from the next row. A field that is equal to the parameter
// null becomes a JSON null. If the parameter is nil, no field becomes a JSON null.
func (r *csvRows) next(out *kgo.Record, null []byte, encoder *Encoder) error {
	row, err := r.read()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(r.columns, func(c csvColumn) bool { return c.name == protobuf.MessageMember }) {
		encoder = nil // each row names its own message, so a column has no one type
	}
	value := append(r.value[:0], '{')
	for i, field := range row {
		c, text := r.columns[i], field.text
		if r.isPadded {
			text = field.trimmed()
		}
		if i == r.keyColumn {
			out.Key = []byte(text)
			if text == "" && !r.notedEmptyKey {
				r.notedEmptyKey = true
				r.note(fmt.Sprintf("line %d has an empty key. All such rows have the same key, so a compacted topic keeps only the last of them", r.rows.line))
			}
		}
		if c.isUnnamed && field.trimmed() == "" {
			continue
		}
		if len(value) > 1 {
			value = append(value, ',')
		}
		value = append(append(value, c.nameJSON...), ':')
		switch {
		case c.name == "":
			return fmt.Errorf("line %d: column %d has %q, and no name in the first row; name it there, or remove the rows above the names", r.rows.line, i+1, text)
		case null != nil && text == string(null):
			value = append(value, "null"...)
		case c.hasJSON:
			if !json.Valid([]byte(text)) {
				return fmt.Errorf("line %d: column %s has %q, which is no JSON", r.rows.line, c.name, text)
			}
			value = append(value, text...)
		default:
			if value, err = appendCell(value, encoder, c.name, text); err != nil {
				return fmt.Errorf("line %d: column %s: %w", r.rows.line, c.name, err)
			}
		}
	}
	r.value = append(value, '}')
	out.Value = bytes.Clone(r.value)
	return nil
}

// appendQuoted appends a text as a JSON string.
func appendQuoted(dst []byte, text string) ([]byte, error) {
	out, isUTF8 := escape.AppendJSONString(dst, text)
	if !isUTF8 {
		return nil, errors.New("it is not UTF-8: save the input as UTF-8")
	}
	return out, nil
}

// UseCSV makes the reader read CSV. It reads the first row, which has the names of the columns.
func (r *Reader) UseCSV(o CSVOptions) (err error) {
	r.csv, err = newCSVRows(r.lines, r.limit, o, r.Note)
	return err
}

// Table reads the rows of a file that a spreadsheet may have saved.
type Table struct{ rows *csvScanner }

// OpenTable finds the separator of a table in UTF-8.
func OpenTable(text []byte) (Table, error) {
	rows, err := openCSV(bytes.NewReader(text), 0, len(text))
	return Table{rows}, err
}

// Next returns the fields of the next row that is not empty, without blanks around them, or io.EOF.
func (t Table) Next() ([]string, error) {
	row, err := t.rows.filledRow()
	fields := make([]string, len(row))
	for i := range row {
		fields[i] = strings.TrimSpace(row[i].text)
	}
	return fields, err
}

// Line returns the number of the line in which the last row began.
func (t Table) Line() int { return t.rows.line }
