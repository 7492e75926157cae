package root

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// manualWidth is the width in characters to which the tables of the manual are wrapped.
const manualWidth = 110

// wrapTables returns a Markdown page as a terminal can show it. In Markdown, each row of a table is
// a single line, which may be too long for a terminal. So wrapTables replaces each table by aligned
// columns, and wraps the text in the cells so that the table fits into width.
func wrapTables(page string, width int) string {
	var out strings.Builder
	var rows [][]string
	inCode := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
		}
		if row, ok := strings.CutPrefix(line, "|"); ok && !inCode {
			rows = append(rows, splitRow(row))
			continue
		}
		writeTable(&out, rows, width)
		rows = nil
		out.WriteString(line)
	}
	writeTable(&out, rows, width)
	return out.String()
}

// splitRow returns the cells of a row of a table. The parameter row is the line of the row without
// the character | at its start.
func splitRow(row string) []string {
	const bar = "\x00" // stands for a bar that is a part of a cell
	cells := strings.Split(strings.TrimSuffix(strings.TrimSpace(strings.ReplaceAll(row, `\|`, bar)), "|"), "|")
	for i := range cells {
		cells[i] = strings.ReplaceAll(strings.TrimSpace(cells[i]), bar, "|")
	}
	return cells
}

// writeTable writes a table of a Markdown page as aligned columns. The second row in rows is the
// line of dashes below the head. writeTable replaces it by dashes that are as wide as the columns.
// It writes nothing if there are fewer than two rows.
func writeTable(out *strings.Builder, rows [][]string, width int) {
	if len(rows) < 2 {
		return
	}
	rows = slices.Delete(rows, 1, 2)
	widths := columnWidths(rows, width)
	for i, row := range rows {
		if i > 0 {
			out.WriteByte('\n') // separates the rows, since a cell may have several lines
		}
		cells := make([][]string, len(widths))
		height := 0
		for c := range cells {
			if c < len(row) {
				cells[c] = wrapWords(row[c], widths[c])
			}
			height = max(height, len(cells[c]))
		}
		for l := range height {
			line := ""
			for c, cell := range cells {
				text := ""
				if l < len(cell) {
					text = cell[l]
				}
				line += "  " + text + strings.Repeat(" ", max(0, widths[c]-utf8.RuneCountInString(text)))
			}
			out.WriteString(strings.TrimRight(line, " ") + "\n")
		}
		if i == 0 {
			for _, w := range widths {
				out.WriteString("  " + strings.Repeat("-", w))
			}
			out.WriteByte('\n')
		}
	}
}

// columnWidths returns the width of each column. It narrows the widest columns until the table fits
// into width, or until no column can be narrowed without breaking a word.
func columnWidths(rows [][]string, width int) []int {
	widths, minWidths := make([]int, len(rows[0])), make([]int, len(rows[0]))
	total := 0
	for c := range widths {
		for _, row := range rows {
			if c >= len(row) {
				continue
			}
			widths[c] = max(widths[c], utf8.RuneCountInString(row[c]))
			for _, word := range strings.Fields(row[c]) {
				minWidths[c] = max(minWidths[c], utf8.RuneCountInString(word))
			}
		}
		total += 2 + widths[c]
	}
	for ; total > width; total-- {
		widest := -1
		for c := range widths {
			if widths[c] > minWidths[c] && (widest < 0 || widths[c] > widths[widest]) {
				widest = c
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// wrapWords breaks a text into lines of at most width characters. A word that is longer has a line
// of its own.
func wrapWords(text string, width int) (lines []string) {
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > width {
			lines = append(lines, line)
			line = ""
		}
		if line != "" {
			line += " "
		}
		line += word
	}
	return append(lines, line)
}
