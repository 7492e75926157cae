package console

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/kraftgo/kraftgo/cluster/security/escape"
)

// A page shows this much of a key or value.
const (
	maxShownText   = 64 << 10
	maxShownBinary = 4 << 10
	maxTreeBytes   = 1 << 20
	maxTreeNodes   = 3000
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

// dataView is a key or value as a tree, as text, or as a hex dump.
type dataView struct {
	Kind   string
	Tree   *node
	Text   string
	IsCut  bool
	Schema link // with which it was decoded
}

// node is a value of JSON. Unlike a map, the tree keeps the order of fields, repeated ones, and the digits of numbers.
type node struct {
	Name     string // quoted; "": it is no field
	Text     string // of a plain value; for an object or array, its brackets and size
	Type     string // string, number, word, or "" for an object or array
	Children []*node
	IsOpen   bool
}

func newDataView(data []byte, size int, isDecoded bool) *dataView {
	v := &dataView{}
	if len(data) <= maxTreeBytes && beginsLikeJSON(data) && utf8.Valid(data) && json.Valid(data) {
		t := &treeReader{Decoder: json.NewDecoder(bytes.NewReader(data))}
		t.UseNumber()
		v.Kind, v.Tree = "JSON", t.read(0)
		v.IsCut = t.isCut
	}
	switch shown := cutText(data, maxShownText); {
	case data == nil:
		return &dataView{Kind: "null"}
	case v.Tree != nil:
	case isText(shown):
		v.Kind, v.Text, v.IsCut = "Text", escape.Text(string(shown)), len(shown) < len(data)
	default:
		v.Kind, v.Text, v.IsCut = "Binary", hex.Dump(data[:min(len(data), maxShownBinary)]), len(data) > maxShownBinary
	}
	if isDecoded {
		v.Kind = "Decoded with the registry's schema"
	}
	v.Kind += ", " + formatBytes(float64(size))
	return v
}

// treeReader reads valid JSON, so its decoder returns no error.
type treeReader struct {
	*json.Decoder
	nodes int
	isCut bool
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

func (t *treeReader) read(depth int) *node {
	t.nodes++
	token, _ := t.Token()
	switch token := token.(type) {
	case string:
		return &node{Text: t.quote(token), Type: "string"}
	case json.Number:
		return &node{Text: newSnippet([]byte(token), maxTreeString).Text, Type: "number"}
	case json.Delim:
		return t.readChildren(token == '{', depth)
	case nil:
		return &node{Text: "null", Type: "word"}
	}
	return &node{Text: fmt.Sprint(token), Type: "word"}
}

func (t *treeReader) readChildren(isObject bool, depth int) *node {
	n, size := &node{IsOpen: depth < 4}, 0
	for ; t.More(); size++ {
		var name json.Token
		if isObject {
			name, _ = t.Token()
		}
		if depth >= maxTreeDepth || t.nodes >= maxTreeNodes {
			t.isCut = true
			_ = t.Decode(new(json.RawMessage))
			continue
		}
		child := t.read(depth + 1)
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
