package console

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
)

// maxOpenedHeaders is how many headers an open row shows. The record's own page has all.
const maxOpenedHeaders = 20

// openedRecord is what the script shows below a row of a list.
type openedRecord struct {
	Actions    []link
	Key, Value *dataView
	Headers    []fact
	HasMore    bool // headers
}

// showOpenedRecord answers the script's request for an open row. The parameter list has the query of the row's list.
func (v *visit) showOpenedRecord(p *page, topic string, place []string) {
	actions := v.allowed(append(p.Actions, link{Text: "Record page", URL: withParams("/topics/"+topic+"/record", place...)}))
	p.Parts = []*part{{ID: "opened", IsStatic: true, load: func(ctx context.Context) (c *content, err error) {
		err = v.withRecord(ctx, topic, func(r *storedRecord) error {
			views, err := v.describeRecord(ctx, r)
			if err != nil {
				return err
			}
			opened := &openedRecord{Actions: actions, Key: views[1].Data, Value: views[2].Data, HasMore: len(r.Headers) > maxOpenedHeaders}
			for _, h := range r.Headers[:min(len(r.Headers), maxOpenedHeaders)] {
				value := newSnippet(h.Value, 300)
				opened.Headers = append(opened.Headers, fact{Label: newSnippet([]byte(h.Key), 100).Text, Value: value.Text, Tone: value.Tone})
			}
			c = &content{Notes: views[0].Notes, Opened: opened}
			return nil
		})
		return c, err
	}}}
	v.show(p)
}

// listParams returns the parameters that say what a list shows, without its place in the records.
func listParams(query url.Values) (namesAndValues []string) {
	for _, name := range append([]string{"columns"}, queryParams...) {
		namesAndValues = append(namesAndValues, name, query.Get(name))
	}
	return namesAndValues
}

// maxListQueryBytes bounds what each link of a field repeats.
const maxListQueryBytes = 2 << 10

// filterLinks returns a function that makes the URL of a list with a further condition.
func (v *visit) filterLinks(topic string) func(fields.Condition) string {
	var list url.Values
	if text := v.param("list"); len(text) <= maxListQueryBytes {
		list, _ = url.ParseQuery(text) // it has the parameters that are not damaged
	}
	params := append(listParams(list), v.formatParams()...)
	where, _ := fields.Parse(list.Get("where")) // empty after an error
	return func(c fields.Condition) string {
		others := slices.DeleteFunc(slices.Clone(where), func(other fields.Condition) bool { return other.String() == c.String() })
		return withParams("/topics/"+topic+"/records", append(slices.Clip(params), "where", append(others, c).String())...)
	}
}

// describeOpening sets what the script needs to open rows, and to add a column to those of a list.
func (v *visit) describeOpening(list *recordList, c *fieldColumns) {
	_, list.Query, _ = strings.Cut(withParams("/", listParams(v.r.URL.Query())...), "?")
	if c.paths != nil {
		list.Paths = formatPaths(c.paths)
	}
}
