package main

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// formatFlag returns the flag of every command that prints data, except consume, whose records have
// other formats.
func formatFlag() cli.Flag {
	return &cli.StringFlag{Name: "format", Value: "table", Usage: "`FORMAT`: table or json"}
}

// checkFormat returns an error if --format is neither table nor json. Commands call it before they
// send a request.
func checkFormat(c *cli.Context) error {
	switch c.String("format") {
	case "table", "json":
		return nil
	}
	return fmt.Errorf("--format %s: want table or json", c.String("format"))
}

// printData writes data to standard output, as JSON or as a table, depending on --format. For a
// table, it calls addRows.
func printData(c *cli.Context, data any, addRows func(t *table)) error {
	if c.String("format") == "json" {
		e := json.NewEncoder(jsonOutput(c))
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		return e.Encode(data)
	}
	t := newTable(c)
	addRows(t)
	return t.flush()
}

// printResult reports what a command has done: as a sentence on standard error, or with --format
// json as data on standard output.
func printResult(c *cli.Context, data any, format string, args ...any) error {
	if c.String("format") == "json" {
		return printData(c, data, nil)
	}
	_, err := fmt.Fprintln(c.App.ErrWriter, escape.Text(fmt.Sprintf(format, args...)))
	return err
}

// printNote prints a line on standard error, whatever --format is.
func printNote(c *cli.Context, format string, args ...any) {
	fmt.Fprintln(c.App.ErrWriter, escape.Line(fmt.Sprintf(format, args...)))
}

// table prints rows of aligned cells. It prints an empty cell as "-", so that scripts can split
// lines at blanks. It escapes cells that have control characters.
type table struct{ w *tabwriter.Writer }

func newTable(c *cli.Context) *table {
	return &table{tabwriter.NewWriter(c.App.Writer, 0, 8, 2, ' ', 0)}
}

func (t *table) addRow(cells ...any) {
	words := make([]string, len(cells))
	for i, cell := range cells {
		if words[i] = escape.Name(fmt.Sprint(cell)); words[i] == "" {
			words[i] = "-"
		}
	}
	fmt.Fprintln(t.w, strings.Join(words, "\t"))
}

// addLine prints a sentence, which is no part of a column.
func (t *table) addLine(format string, args ...any) {
	fmt.Fprintln(t.w, escape.Line(fmt.Sprintf(format, args...)))
}

// numberText returns the cell for a number; "" if it is not known.
func numberText(n *int64) string {
	if n == nil {
		return ""
	}
	return strconv.FormatInt(*n, 10)
}

// startTable begins another table after a blank line. Its columns have widths of their own.
func (t *table) startTable() { fmt.Fprintln(t.w) }

func (t *table) flush() error { return t.w.Flush() }

// quote returns bytes as a quoted text, as hexadecimal digits if they are not UTF-8, or as null.
func quote(b []byte) string {
	switch {
	case b == nil:
		return "null"
	case !utf8.Valid(b):
		return fmt.Sprintf("0x%x", b)
	}
	return strconv.Quote(string(b))
}

// errorText returns the text of an error for a terminal. Joined errors keep their own lines, but a
// line end in a word of the command line does not begin one.
func errorText(err error, args []string) string {
	text := err.Error()
	for _, word := range args {
		if !escape.IsVisible(word) && strings.TrimSpace(word) != "" {
			text = strings.ReplaceAll(text, word, escape.Name(word))
		}
	}
	return escape.Text(text)
}
