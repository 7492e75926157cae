//go:build linux || darwin

package storagecmd

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/records"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/storage/base/plural"
	"github.com/kraftgo/kraftgo/storage/inspect"
	"github.com/kraftgo/kraftgo/storage/inspect/decode"
	"github.com/kraftgo/kraftgo/wire"
)

func storageDump(c *cli.Context) error {
	paths, err := cmdline.ReadNames(c, "path", 1, 0)
	if err == nil {
		err = output.CheckFormat(c)
	}
	if err != nil {
		return err
	}
	o := inspect.DumpOptions{From: wire.Offset(c.Int64("from")), Count: c.Int("count"), Records: c.Bool("records")}
	if o.From < 0 {
		return fmt.Errorf("--from %d: want an offset from 0", o.From)
	}
	if c.IsSet("count") && o.Count < 1 {
		return fmt.Errorf("--count %d: want a number from 1", o.Count)
	}
	out := bufio.NewWriterSize(c.App.Writer, 64<<10)
	p := itemPrinter(&itemTable{out: out})
	if c.String("format") == "json" {
		p = &itemLines{out: out}
	}
	unreadable := 0
	for _, path := range paths {
		s, err := openStorage(path)
		if err != nil {
			return err
		}
		err = s.Dump(o, func(item inspect.Item) error {
			if i, ok := item.(*inspect.Invalid); ok && i.To == 0 {
				unreadable++ // To is 0 if no part of the file could be read
			}
			return p.print(item)
		})
		s.Close()
		if err != nil {
			return fmt.Errorf("write: %w", err)
		}
	}
	if err := out.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if unreadable > 0 {
		return fmt.Errorf("%s could not be read; 'kraftgo storage check' says what is corrupt", plural.Count(unreadable, "file"))
	}
	return nil
}

// itemPrinter prints what is in files, item by item.
type itemPrinter interface {
	print(inspect.Item) error
}

// itemLines prints each item as a line with a JSON object.
type itemLines struct {
	out  io.Writer
	file string // the path of the current file
}

// recordLine is a record as a JSON object. Its key and value are as in the lines of 'kraftgo
// consume --format json', unless they are decoded.
type recordLine struct {
	Offset      wire.Offset          `json:"offset"`
	Timestamp   wire.Timestamp       `json:"timestamp"`
	Sequence    wire.Sequence        `json:"sequence"`
	Key         records.JSONValue    `json:"key,omitempty"`
	KeyBase64   *string              `json:"keyBase64,omitempty"`
	Value       records.JSONValue    `json:"value,omitempty"`
	ValueBase64 *string              `json:"valueBase64,omitempty"`
	Headers     []records.JSONHeader `json:"headers,omitempty"`
	Decoded     *decode.Decoded      `json:"decoded,omitempty"`
}

func newRecordLine(r *inspect.Record) recordLine {
	line := recordLine{Offset: r.Offset, Timestamp: r.Timestamp, Sequence: r.Sequence, Decoded: r.Decoded}
	if r.Decoded == nil {
		line.Key, line.KeyBase64 = records.BytesJSON(r.Key)
		line.Value, line.ValueBase64 = records.BytesJSON(r.Value)
	}
	for _, h := range r.Headers {
		header := records.JSONHeader{Key: string(h.Key)}
		header.Value, header.ValueBase64 = records.BytesJSON(h.Value)
		line.Headers = append(line.Headers, header)
	}
	return line
}

func (p *itemLines) print(item inspect.Item) error {
	data := any(item)
	switch i := item.(type) {
	case *inspect.File:
		p.file = i.Path
	case *inspect.Record:
		data = newRecordLine(i)
	}
	return writeLine(p.out, struct {
		Type string `json:"type"`
		File string `json:"file"`
	}{item.Type(), p.file}, data)
}

// writeLine writes a JSON object with the fields of two structs as a line.
func writeLine(out io.Writer, first, second any) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(first); err != nil {
		return err
	}
	b.Truncate(b.Len() - len("}\n"))
	n := b.Len()
	if err := e.Encode(second); err != nil {
		return err
	}
	b.Bytes()[n] = ',' // in place of the second object's brace
	_, err := out.Write(b.Bytes())
	return err
}

// itemTable prints items for people: a table for each file. Records are lines below their batch.
type itemTable struct {
	out    io.Writer
	kind   string // type of the items in the current table; "" before the first table of a file
	files  int
	widths []int
}

func (p *itemTable) print(item inspect.Item) error {
	switch i := item.(type) {
	case *inspect.File:
		p.kind = ""
		blank := "\n"
		if p.files++; p.files == 1 {
			blank = ""
		}
		_, err := fmt.Fprintf(p.out, "%s%s (%s)\n", blank, i.Path, i.Kind)
		return err
	case *inspect.Record:
		_, err := fmt.Fprintf(p.out, "    %s\n", describeRecord(i))
		return err
	case *inspect.Invalid:
		if i.To == 0 {
			_, err := fmt.Fprintf(p.out, "NOT SHOWN: %s\n", i.Reason)
			return err
		}
		_, err := fmt.Fprintf(p.out, "CORRUPT: bytes %d to %d: %s\n", i.From, i.To-1, i.Reason)
		return err
	case *inspect.Note:
		_, err := fmt.Fprintln(p.out, i.Text)
		return err
	}
	head, cells := itemCells(item)
	if p.kind != item.Type() {
		p.kind, p.widths = item.Type(), make([]int, len(head))
		if err := p.row(head); err != nil {
			return err
		}
	}
	return p.row(cells)
}

// row prints the cells of a row. A column is as wide as its widest cell so far: a table may have
// millions of rows, so they are printed before all widths are known.
func (p *itemTable) row(cells []string) error {
	var line strings.Builder
	for i, cell := range cells {
		if cell == "" {
			cell = "-"
		}
		p.widths[i] = max(p.widths[i], len(cell))
		line.WriteString(cell)
		if i < len(cells)-1 {
			line.WriteString(strings.Repeat(" ", p.widths[i]-len(cell)+2))
		}
	}
	_, err := fmt.Fprintln(p.out, line.String())
	return err
}
