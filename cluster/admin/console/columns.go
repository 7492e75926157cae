package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
)

const (
	maxChosenColumns  = 16
	maxGuessedColumns = 8
	maxPathBytes      = 200 // of a field that the console offers as a column or filter
	maxFieldsOfRow    = 200 // that are compared with those of other rows
	cellBytes         = 120

	// Until the columns are known, each row keeps the beginning of its value.
	maxHeadBytes    = 16 << 10
	headBytesOfPage = 8 << 20

	// With fewer than fewRows matches, a sample of other records helps to tell which fields differ.
	fewRows       = 5
	sampleRecords = 20
)

// wholeValue is the choice of columns that shows no fields.
const wholeValue = "."

// fieldColumns fills the cells of rows with fields of their values.
type fieldColumns struct {
	paths     []fields.Path // nil: one column has the whole value
	isKnown   bool          // false: finish sets paths to the fields that differ
	headBytes int
	sample    [][]byte // beginnings of values that a search has passed over
}

// fieldColumns returns the columns that the URL asks for. The parameter columns has the user's
// choice, and the parameter shown those that an earlier step of a search or tail has chosen.
func (v *visit) fieldColumns(partitions int) (*fieldColumns, error) {
	paths, err := fields.ParsePaths(cmp.Or(strings.TrimSpace(v.param("columns")), v.param("shown")))
	if err != nil {
		return nil, fmt.Errorf("columns: %w", err)
	}
	if len(paths) > maxChosenColumns {
		return nil, fmt.Errorf("columns: the console shows at most %d; leave some out", maxChosenColumns)
	}
	// A search for a text shows where the value has it.
	text := v.param("value")
	c := &fieldColumns{isKnown: len(paths) > 0 || text != "" && text[0] != '/', headBytes: min(maxHeadBytes, headBytesOfPage/max(partitions, 1))}
	if len(paths) != 1 || len(paths[0]) > 0 {
		c.paths = paths
	}
	return c, nil
}

func formatPaths(paths []fields.Path) string {
	var texts []string
	for _, p := range paths {
		texts = append(texts, p.String())
	}
	return cmp.Or(strings.Join(texts, ", "), wholeValue)
}

// beginsLikeJSON reports whether data begins like an object or array.
func beginsLikeJSON(data []byte) bool {
	first := bytes.TrimLeft(data[:min(len(data), 100)], " \t\r\n")
	return len(first) > 0 && (first[0] == '{' || first[0] == '[')
}

// fill sets the cells of a row, or keeps what finish needs for that.
func (c *fieldColumns) fill(row *recordRow, value []byte) {
	switch {
	case c.isKnown && c.paths == nil || !beginsLikeJSON(value) || !json.Valid(value):
	case c.isKnown:
		row.Cells = c.cells(value, false)
	default:
		// This needs the whole value, since the operation is at its end. An event without a row, such
		// as a truncation, says too little about the columns.
		if paths := envelopeColumns(value); len(paths) > 1 {
			c.paths, c.isKnown = paths, true
			row.Cells = c.cells(value, false)
			return
		}
		row.head, row.isHeadCut = bytes.Clone(value[:min(len(value), c.headBytes)]), len(value) > c.headBytes
	}
}

// passOver is called with the values that are no match.
func (c *fieldColumns) passOver(value []byte) {
	if !c.isKnown && len(c.sample) < sampleRecords {
		c.sample = append(c.sample, bytes.Clone(value[:min(len(value), maxHeadBytes)]))
	}
}

func (c *fieldColumns) cells(value []byte, isCut bool) (out []snippet) {
	for _, path := range c.paths {
		if old := deletedField(value, path); !isNullOrMissing(old) {
			out = append(out, snippet{"was " + newSnippet(fields.Unquote(old), cellBytes).Text, "muted"})
			continue
		}
		switch found := path.Find(value); {
		case found == nil && isCut:
			out = append(out, snippet{"...", "muted"})
		case found == nil:
			out = append(out, snippet{"-", "muted"})
		case string(found) == "null":
			out = append(out, newSnippet(nil, cellBytes))
		default:
			out = append(out, newSnippet(fields.Unquote(found), cellBytes))
		}
	}
	return out
}

// finish chooses the columns unless they are known, and sets the cells that fill has left out.
func (c *fieldColumns) finish(rows []recordRow) {
	if !c.isKnown && len(rows) > 0 {
		c.choose(rows)
	}
	for i, row := range rows {
		if row.head != nil {
			rows[i].Cells, rows[i].head = c.cells(row.head, row.isHeadCut), nil
		}
	}
}

func (c *fieldColumns) choose(rows []recordRow) {
	var heads [][]byte
	for _, row := range rows {
		if row.head != nil {
			heads = append(heads, row.head)
		}
	}
	if len(rows) >= fewRows {
		c.sample = nil
	}
	if c.isKnown = true; 2*len(heads) >= len(rows) {
		c.paths = differingFields(heads, c.sample)
	}
}

// fieldUse is what some values have in one field.
type fieldUse struct {
	path         fields.Path
	first        []byte
	differs      bool
	count, bytes int
	order        int
}

// differingFields returns the fields of values that do not have the same content in all of them and in
// the sample. Of too many it prefers those that most values have, and then short ones. It returns nil
// if the values have only one field, since they then say as much themselves.
func differingFields(values, sample [][]byte) (paths []fields.Path) {
	var uses []*fieldUse
	byPath := map[string]*fieldUse{}
	for i, value := range slices.Concat(values, sample) {
		seen := 0
		fields.Walk(value, func(path fields.Path, content []byte) bool {
			name, isShown := path.String(), i < len(values)
			if byPath[name] == nil && isShown && len(name) <= maxPathBytes {
				byPath[name] = &fieldUse{path: slices.Clone(path), first: content, order: len(uses)}
				uses = append(uses, byPath[name])
			}
			if use := byPath[name]; use != nil {
				if use.differs = use.differs || !bytes.Equal(content, use.first); isShown {
					use.count, use.bytes = use.count+1, use.bytes+len(content)
				}
			}
			seen++
			return seen < maxFieldsOfRow
		})
	}
	if len(uses) < 2 {
		return nil
	}
	uses = slices.DeleteFunc(uses, func(u *fieldUse) bool { return !u.differs && u.count >= len(values) })
	slices.SortStableFunc(uses, func(a, b *fieldUse) int { return cmp.Or(b.count-a.count, a.bytes-b.bytes) })
	uses = uses[:min(len(uses), maxGuessedColumns)]
	slices.SortFunc(uses, func(a, b *fieldUse) int { return a.order - b.order })
	for _, use := range uses {
		paths = append(paths, use.path)
	}
	return paths
}

// describeColumns adds the headings of the columns to a list, and the links that change them.
func (v *visit) describeColumns(list *recordList, c *fieldColumns, isSearch bool) {
	choose := func(columns string) string {
		if isSearch { // the page may have the rows of several steps
			return changeParams(v.r.URL, "columns", columns, "shown", "", "after", "", "cursor", "")
		}
		return changeParams(v.r.URL, "columns", columns, "shown", "", "after", "")
	}
	for i, path := range c.paths {
		list.Columns = append(list.Columns, link{Text: path.String(), URL: choose(formatPaths(slices.Delete(slices.Clone(c.paths), i, i+1)))})
	}
	if c.paths != nil {
		list.Views = append(list.Views, link{Text: "Whole values", URL: choose(wholeValue)})
	}
	if v.param("columns") != "" {
		list.Views = append(list.Views, link{Text: "Fields that differ", URL: choose("")})
	}
	if c.isKnown && v.param("columns") == "" {
		list.shown = formatPaths(c.paths)
	}
}
