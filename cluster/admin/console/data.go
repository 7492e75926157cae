package console

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/operate/records/fields"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// A page shows this much of a key or value.
const (
	maxShownText   = 64 << 10
	maxShownBinary = 4 << 10
	maxTreeBytes   = 1 << 20
	maxTreeNodes   = 3000
	maxActiveNodes = 500 // that have a link, and can be copied
	maxTreeDepth   = 24
	maxTreeString  = 2000
)

// cutText returns at most limit bytes, without a broken character at their end.
func cutText(data []byte, limit int) []byte {
	if len(data) <= limit {
		return data
	}
	for back := 0; back < utf8.UTFMax-1 && !utf8.RuneStart(data[limit]); back++ {
		limit--
	}
	return data[:limit]
}

// isText reports whether data is UTF-8 without the control characters that binary numbers are full of.
func isText(data []byte) bool {
	return utf8.Valid(data) && !bytes.ContainsFunc(data, func(r rune) bool { return r < '\t' })
}

// snippet is the beginning of a key or value, for one line.
type snippet struct{ Text, Tone string }

func newSnippet(data []byte, limit int) snippet {
	shown := cutText(data, limit)
	s := snippet{Text: string(shown)}
	switch {
	case data == nil:
		return snippet{"null", "muted"}
	case len(data) == 0:
		return snippet{"empty", "muted"}
	case !isText(shown):
		shown = data[:min(len(data), limit/4)]
		s = snippet{fmt.Sprintf("% x", shown), "muted"}
	}
	if len(shown) < len(data) {
		s.Text += " ..."
	}
	return s
}

// dataView is a key or value as a tree, as text, and as a hex dump. The first of these that it has is shown at first.
type dataView struct {
	Kind, Size string
	Tree       *node
	Text, Hex  string
	Source     string // the exact text in base64, for the script to copy from; "": it is too long, or no text
	IsCut      bool   // in the view that is shown at first
	IsTextCut  bool
	IsHexCut   bool
	Schema     link     // with which it was decoded
	Warnings   []string // why the decoded text may mislead
	ExactURL   string   // of the exact text; "": that would not say more
	Link       string   // the URL of its record, for the script to copy; may be empty
}

// node is a value of JSON. Unlike a map, the tree keeps the order of fields, repeated ones, and the digits of numbers.
type node struct {
	Name     string // quoted; "": it is no field
	Text     string // of a plain value; for an object or array, its brackets and size
	Type     string // string, number, word, or "" for an object or array
	Children []*node
	IsOpen   bool
	Path     string // "": the script offers nothing for it
	Range    string // "BEGIN,END" in dataView.Source; "": Text has all of it
	URL      string // of the records that have the same field; may be empty
}

// newDataView shows data, which is the same as stored unless it was decoded. The parameter filterURL may be nil.
func newDataView(data, stored []byte, filterURL func(fields.Condition) string) *dataView {
	if data == nil {
		return &dataView{Kind: "null"}
	}
	v := &dataView{Kind: "Binary", Hex: hex.Dump(stored[:min(len(stored), maxShownBinary)]), IsHexCut: len(stored) > maxShownBinary}
	v.IsCut = v.IsHexCut
	if shown := cutText(data, maxShownText); isText(shown) {
		v.Kind, v.Text, v.IsTextCut = "Text", escape.Text(string(shown)), len(shown) < len(data)
		if v.IsCut = v.IsTextCut; !v.IsCut {
			v.Source = base64.StdEncoding.EncodeToString(data)
		}
	}
	if len(data) <= maxTreeBytes && beginsLikeJSON(data) && utf8.Valid(data) && json.Valid(data) {
		t := &treeReader{Decoder: json.NewDecoder(bytes.NewReader(data)), text: data, filterURL: filterURL}
		t.UseNumber()
		v.Kind, v.Tree = "JSON", t.read(nil)
		v.IsCut = t.isCut
	}
	v.Size = formatBytes(float64(len(stored)))
	return v
}

// setLabel says how the data was decoded, if it was.
func (v *dataView) setLabel(l schemaLabel) {
	if v.Schema = l.link(false); l.format != "" {
		v.Kind = "Decoded"
	} else if l.isSet() {
		v.Kind = "Decoded with the registry's schema"
	}
}

// treeReader reads valid JSON, so its decoder returns no error.
type treeReader struct {
	*json.Decoder
	text      []byte
	filterURL func(fields.Condition) string
	nodes     int
	isCut     bool
}

func (t *treeReader) quote(s string) string {
	var out strings.Builder
	shown := cutText([]byte(s), maxTreeString)
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(string(shown))
	text := escape.JSON(strings.TrimSpace(out.String()))
	if len(shown) < len(s) {
		t.isCut, text = true, text+" ..."
	}
	return text
}

// read returns the next value, which is at a path.
func (t *treeReader) read(path fields.Path) *node {
	begin, hasActions := int(t.InputOffset()), t.nodes < maxActiveNodes
	n := t.readValue(path)
	if !hasActions {
		return n
	}
	if n.Path = escape.JSON(path.String()); len(n.Path) > maxPathBytes {
		n.Path = ""
		return n
	}
	end := int(t.InputOffset())
	value := bytes.TrimLeft(t.text[begin:end], " \t\r\n:,")
	if n.Type == "" || len(value) > maxTreeString {
		n.Range = fmt.Sprint(end-len(value), ",", end)
	}
	if t.filterURL != nil && n.Children == nil {
		n.URL = t.filterURL(fields.Like(path, value))
	}
	return n
}

func (t *treeReader) readValue(path fields.Path) *node {
	t.nodes++
	token, _ := t.Token()
	switch token := token.(type) {
	case string:
		return &node{Text: t.quote(token), Type: "string"}
	case json.Number:
		return &node{Text: newSnippet([]byte(token), maxTreeString).Text, Type: "number"}
	case json.Delim:
		return t.readChildren(token == '{', path)
	case nil:
		return &node{Text: "null", Type: "word"}
	}
	return &node{Text: fmt.Sprint(token), Type: "word"}
}

func (t *treeReader) readChildren(isObject bool, path fields.Path) *node {
	n, size := &node{IsOpen: len(path) < 4}, 0
	for ; t.More(); size++ {
		var name json.Token
		step := fields.Index(size)
		if isObject {
			name, _ = t.Token()
			step = fields.Name(string(cutText([]byte(name.(string)), 2*maxPathBytes))) // a longer path is not used
		}
		if len(path) >= maxTreeDepth || t.nodes >= maxTreeNodes {
			t.isCut = true
			_ = t.Decode(new(json.RawMessage))
			continue
		}
		child := t.read(append(path, step))
		if n.Children = append(n.Children, child); isObject {
			child.Name = t.quote(name.(string))
		}
	}
	_, _ = t.Token()
	if n.Text = "[ " + counted(size, "item") + " ]"; isObject {
		n.Text = "{ " + counted(size, "field") + " }"
	}
	if len(n.Children) < size {
		n.Children = append(n.Children, &node{Text: "... cut", Type: "word"})
	}
	return n
}
