package console

import (
	"fmt"
	"strings"
	"testing"
)

func TestColumnsAreTheFieldsThatDiffer(t *testing.T) {
	wide := func(n string) string {
		return `{"long":"` + strings.Repeat(n, 40) + `"` + strings.ReplaceAll(`,"a":N,"b":N,"c":N,"d":N,"e":N,"f":N,"g":N,"h":N}`, "N", n)
	}
	for _, c := range []struct {
		name           string
		values, sample []string
		want           string
	}{
		{"nested", []string{`{"v":1,"d":{"id":1,"t":"x"}}`, `{"v":1,"d":{"id":2,"t":"x"}}`}, nil, "d.id: [{1 }]"},
		{"absent in one", []string{`{"v":1}`, `{"v":1,"w":null}`}, nil, "w: [{- muted}]"},
		{"too many", []string{wide("1"), wide("2")}, nil, "a, b, c, d, e, f, g, h: [{1 } {1 } {1 } {1 } {1 } {1 } {1 } {1 }]"},
		{"one match", []string{`{"v":1,"id":"x"}`}, []string{`{"v":1,"id":"y","other":1}`}, "id: [{x }]"},
		{"cut off", []string{`{"v":1,"pad":"` + strings.Repeat("x", maxHeadBytes) + `","id":1}`, `{"v":1,"id":2}`}, nil, "id: [{... muted}]"},
		{"some text", []string{`{"v":1,"id":1`, `{"v":1,"id":2}`, `{"v":1,"id":3}`}, nil, "id: []"},
		{"mostly text", []string{"a", "b", "c", `{"v":1,"id":2}`, `{"v":1,"id":3}`}, nil, ".: []"},
		{"equal", []string{`{"v":1,"w":2}`, `{"v":1,"w":2}`}, nil, ".: []"},
		{"deleted row", []string{`{"before":{"id":1,"n":"x"},"after":null,"source":{"lsn":1},"op":"d"}`, "", ""}, nil, "op, after.id, after.n: [{d } {was 1 muted} {was x muted}]"},
		{"envelope with a long schema", []string{`{"schema":"` + strings.Repeat("x", maxHeadBytes) + `","payload":{"after":{"id":1},"source":{},"op":"c"}}`}, nil, "payload.op, payload.after.id: [{c } {1 }]"},
		{"truncation, and a document", []string{`{"after":null,"source":{},"op":"t"}`, `{"after":"{}","source":{},"op":"c"}`}, nil, "op, after: [{t } {null muted}]"},
		{"one field", []string{`{"v":1}`, `{"v":2}`}, nil, ".: []"},
	} {
		columns, rows := &fieldColumns{headBytes: maxHeadBytes}, make([]recordRow, len(c.values))
		for i, value := range c.values {
			columns.fill(&rows[i], []byte(value))
		}
		for _, value := range c.sample {
			columns.passOver([]byte(value))
		}
		columns.finish(rows)
		if got := fmt.Sprint(formatPaths(columns.paths), ": ", rows[0].Cells); got != c.want {
			t.Errorf("%s: the columns and the first row are %s, want %s", c.name, got, c.want)
		}
	}
}
