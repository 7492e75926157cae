package output

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// FormatFlag returns the flag of every command that prints data, except consume, whose records have
// other formats.
func FormatFlag() cli.Flag {
	return &cli.StringFlag{Name: "format", Value: "table", Usage: "`FORMAT`: table or json"}
}

// CheckFormat returns an error if --format is neither table nor json. Commands call it before they
// send a request.
func CheckFormat(c *cli.Context) error {
	switch c.String("format") {
	case "table", "json":
		return nil
	}
	return fmt.Errorf("--format %s: want table or json", c.String("format"))
}

// PrintData writes data to standard output, as JSON or as a table, depending on --format. For a
// table, it calls addRows.
func PrintData(c *cli.Context, data any, addRows func(t *Table)) error {
	if c.String("format") == "json" {
		e := json.NewEncoder(ForJSON(c))
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		return e.Encode(data)
	}
	t := NewTable(c)
	addRows(t)
	return t.Flush()
}

// PrintResult reports what a command has done: as a sentence on standard error, or with --format
// json as data on standard output.
func PrintResult(c *cli.Context, data any, format string, args ...any) error {
	if c.String("format") == "json" {
		return PrintData(c, data, nil)
	}
	_, err := fmt.Fprintln(c.App.ErrWriter, escape.Text(fmt.Sprintf(format, args...)))
	return err
}

// PrintNote prints a line on standard error, whatever --format is.
func PrintNote(c *cli.Context, format string, args ...any) {
	fmt.Fprintln(c.App.ErrWriter, escape.Line(fmt.Sprintf(format, args...)))
}

// PrintWarnings prints a line on standard error for each warning.
func PrintWarnings(c *cli.Context, warnings []string) {
	for _, warning := range warnings {
		PrintNote(c, "warning: %s", warning)
	}
}

// Table prints rows of aligned cells. It prints an empty cell as "-", so that scripts can split
// lines at blanks. It escapes cells that have control characters.
type Table struct {
	w *tabwriter.Writer
	// buffer is behind w, which writes each cell and each padding by itself.
	buffer *bufio.Writer
}

// NewTable returns a table on standard output. The caller must flush it.
func NewTable(c *cli.Context) *Table {
	buffer := bufio.NewWriterSize(c.App.Writer, 64<<10)
	return &Table{tabwriter.NewWriter(buffer, 0, 8, 2, ' ', 0), buffer}
}

// AddRow prints a row with the given cells.
func (t *Table) AddRow(cells ...any) {
	words := make([]string, len(cells))
	for i, cell := range cells {
		if words[i] = escape.Name(fmt.Sprint(cell)); words[i] == "" {
			words[i] = "-"
		}
	}
	fmt.Fprintln(t.w, strings.Join(words, "\t"))
}

// AddLine prints a sentence, which is no part of a column.
func (t *Table) AddLine(format string, args ...any) {
	fmt.Fprintln(t.w, escape.Line(fmt.Sprintf(format, args...)))
}

// NumberText returns the cell for a number; "" if it is not known.
func NumberText(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

// AtLeast is the mark before a figure that lacks some of its parts. It has no blank, since scripts split lines there.
const AtLeast = ">="

// SumText returns the cell for a sum. One that lacks some of its parts is marked, or is "" if it says nothing.
func SumText(sum int64, isPartial bool) string {
	switch {
	case !isPartial:
		return NumberText(&sum)
	case sum == 0:
		return ""
	}
	return AtLeast + NumberText(&sum)
}

// StartTable begins another table after a blank line. Its columns have widths of their own.
func (t *Table) StartTable() { fmt.Fprintln(t.w) }

// Flush aligns the rows, and writes them.
func (t *Table) Flush() error { return cmp.Or(t.w.Flush(), t.buffer.Flush()) }

// Quote returns bytes as a quoted text, as hexadecimal digits if they are not UTF-8, or as null.
func Quote(b []byte) string {
	switch {
	case b == nil:
		return "null"
	case !utf8.Valid(b):
		return fmt.Sprintf("0x%x", b)
	}
	return strconv.Quote(string(b))
}

// QuoteBeginning is Quote for at most limit bytes. Three dots stand for the rest.
func QuoteBeginning(b []byte, limit int) string {
	if len(b) <= limit {
		return Quote(b)
	}
	end := limit
	for end > limit-(utf8.UTFMax-1) && !utf8.RuneStart(b[end]) {
		end--
	}
	return Quote(b[:end]) + "..."
}

// ErrorText returns the text of an error for a terminal. Joined errors keep their own lines, but a
// line end in a word of the command line does not begin one.
func ErrorText(err error, args []string) string {
	text := err.Error()
	for _, word := range args {
		if !escape.IsVisible(word) && strings.TrimSpace(word) != "" {
			text = strings.ReplaceAll(text, word, escape.Name(word))
		}
	}
	return escape.Text(text)
}

// CheckFormatAndNoArguments returns an error if a command has arguments, or if --format is wrong.
func CheckFormatAndNoArguments(c *cli.Context) error {
	if err := cmdline.CheckNoArguments(c); err != nil {
		return err
	}
	return CheckFormat(c)
}

// ValueText returns a value as a table shows it.
func ValueText(s operate.Setting) string {
	switch {
	case s.Secret:
		return "(secret)"
	case s.Value == nil:
		return "(none)"
	}
	return *s.Value
}

// ProgressInterval is the time between two lines about the progress of a comparison.
const ProgressInterval = 5 * time.Second
