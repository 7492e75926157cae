package console

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// csvRow returns a record for a spreadsheet. The last cell names the cells that are in base64.
func csvRow(r *kgo.Record) string {
	cells, encoded := []string{itoa(r.Partition), itoa(r.Offset), csvCell(r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z"))}, []string{}
	for i, data := range [][]byte{r.Key, r.Value} {
		text := string(data)
		if !isText(data) {
			text, encoded = base64.StdEncoding.EncodeToString(data), append(encoded, []string{"key", "value"}[i])
		}
		if cells = append(cells, csvCell(text)); data == nil {
			cells[len(cells)-1] = ""
		}
	}
	headers := ""
	if len(r.Headers) > 0 {
		headers = asJSON(jsonRecord(&kgo.Record{Headers: r.Headers}).Headers)
	}
	return strings.Join(append(cells, csvCell(headers), strings.Join(encoded, " ")), ",") + "\r\n"
}

var (
	formulaStart = regexp.MustCompile(`^([\t\r\n]|[ "]*[=+@-])`)
	plainDecimal = regexp.MustCompile(`^-\d+(\.\d+)?$`)
	// innerFormula matches a piece of a cell that may become a formula. A spreadsheet that expects semicolons or tabs
	// splits a line there and at line breaks, and ignores quotes that do not begin one of its cells.
	innerFormula = regexp.MustCompile(`[;\t\r\n]("* *)[=+@-][^;\t\r\n]*`)
	// signedNumber matches such a piece if it is a number, with text after it that can call nothing.
	signedNumber = regexp.MustCompile(`^ *[+-]\d([\pL\d .,%\]}]|[eE][+-]\d)*$`)
)

// csvCell returns a quoted cell that no spreadsheet takes for a formula.
func csvCell(text string) string {
	if strings.ContainsAny(text, "=+@-") {
		text = guardInnerFormulas(text)
	}
	if formulaStart.MatchString(text) && !plainDecimal.MatchString(text) {
		text = "'" + text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}

func guardInnerFormulas(text string) string {
	isJSON := sync.OnceValue(func() bool { return json.Valid([]byte(text)) })
	return innerFormula.ReplaceAllStringFunc(text, func(match string) string {
		separator, piece := match[:1], match[1:]
		switch {
		case signedNumber.MatchString(piece):
			return match
		case separator != ";" && piece[0] == '"' && isJSON():
			return separator + " " + piece // after a blank, the quote is text, and the JSON keeps its meaning
		}
		return separator + "'" + piece
	})
}
