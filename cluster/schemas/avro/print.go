package avro

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// form is a way to print a type.
type form int

const (
	// formPlain is that of Schema.toString in Java: a type is defined where it is first used.
	formPlain form = iota
	// formNormalized has full names, and sorts aliases, properties and the keys in their values.
	formNormalized
	// formShape is formNormalized without docs and aliases, and with all inner types by name.
	formShape
	// formEssence has full names, the types of references, and the logical types that are in effect. It is not JSON.
	formEssence
)

type printer struct {
	form    form
	budget  *judge.Budget
	style   jsontext.Style
	named   map[string]*node
	defined map[*node]bool
	out     []byte
	depth   int
	isCut   bool // the output is too deep or too long, and is not complete
}

// print returns an error if the result could not be parsed again. It can be longer than the source
// since names are qualified, and deeper since definitions move to the first use.
func (p *parser) print(n *node, f form) (string, error) {
	w := printer{form: f, budget: &p.budget, named: p.named, defined: map[*node]bool{}}
	w.style = jsontext.Style{SortKeys: f != formPlain, AppendNumber: w.appendJavaNumber}
	if w.node(n, ""); p.budget.Err() != nil {
		return "", p.budget.Err()
	}
	if w.isCut || len(w.out) > schema.MaxTextBytes || new(jsontext.Document).Parse(w.out) != nil {
		return "", fmt.Errorf("%w: its printed form has more than %d bytes, or is nested more than %d deep", schema.ErrTooLarge, schema.MaxTextBytes, schema.MaxDepth)
	}
	return string(w.out), nil
}

func (w *printer) raw(text string)    { w.out = append(w.out, text...) }
func (w *printer) string(text string) { w.out = jsontext.AppendString(w.out, text) }

// key begins a member that is not the first of its object.
func (w *printer) key(name string) {
	w.raw(",")
	w.string(name)
	w.raw(":")
}

func (w *printer) list(length int, item func(i int)) {
	w.raw("[")
	for i := range length {
		if i > 0 {
			w.raw(",")
		}
		item(i)
	}
	w.raw("]")
}

func (w *printer) node(n *node, namespace string) {
	if w.isCut = w.isCut || w.depth > schema.MaxDepth || len(w.out) > schema.MaxTextBytes; w.isCut {
		return
	}
	w.depth++
	defer func() { w.depth-- }()
	if w.form == formEssence && n.logical != nil {
		w.out = fmt.Append(w.out, *n.logical) // a precision of 4.0 need not have the effect of 4
	}
	switch {
	case n.kind == kindUnion:
		w.list(len(n.branches), func(i int) { w.node(n.branches[i], namespace) })
	case n.kind.isNamed() && w.isKnown(n):
		w.string(w.reference(n, namespace))
	case n.kind.isNamed():
		w.defined[n] = true
		w.definition(n, namespace)
	case n.kind.isPrimitive() && len(n.properties) == 0:
		w.string(n.kind.String())
	default:
		w.raw(`{"type":`)
		w.string(n.kind.String())
		if n.kind == kindArray {
			w.key("items")
		} else if n.kind == kindMap {
			w.key("values")
		}
		if n.element != nil {
			w.node(n.element, namespace)
		}
		w.properties(n.properties)
		w.raw("}")
	}
}

// isKnown reports whether a named type is printed as its name.
func (w *printer) isKnown(n *node) bool {
	if w.form == formShape {
		return w.depth > 1
	}
	return n.isReference && w.form != formEssence || w.defined[n]
}

// reference returns the name of a type as it is written inside a namespace.
func (w *printer) reference(n *node, namespace string) string {
	if n.namespace == "" && namespace != "" && w.named[namespace+"."+n.name] != nil {
		return "." + n.name // without the dot it would be the other type
	}
	return w.shortName(n.fullName, namespace)
}

func (w *printer) shortName(fullName, namespace string) string {
	name, isInside := strings.CutPrefix(fullName, namespace+".")
	if w.form != formPlain || namespace == "" || !isInside || strings.Contains(name, ".") || slices.Contains(kindNames, name) {
		return fullName
	}
	return name
}

func (w *printer) definition(n *node, namespace string) {
	w.raw(`{"type":`)
	if n.isError {
		w.string("error")
	} else {
		w.string(n.kind.String())
	}
	w.key("name")
	if w.form == formPlain {
		w.string(n.name)
	} else {
		w.string(n.fullName)
	}
	if n.namespace != namespace && (w.form == formPlain || n.namespace == "") {
		w.key("namespace")
		w.string(n.namespace)
	}
	w.doc(n.doc)
	switch n.kind {
	case kindRecord:
		w.key("fields")
		w.list(len(n.fields), func(i int) { w.field(&n.fields[i], n.namespace) })
	case kindEnum:
		w.key("symbols")
		w.list(len(n.symbols), func(i int) { w.string(n.symbols[i]) })
		if n.defaultSymbol.Exists() {
			w.key("default")
			w.string(n.defaultSymbol.Text())
		}
	case kindFixed:
		w.key("size")
		w.raw(strconv.Itoa(n.size))
	}
	w.properties(n.properties)
	w.aliases(n.aliases, n.namespace)
	w.raw("}")
}

func (w *printer) field(f *field, namespace string) {
	w.raw(`{"name":`)
	w.string(f.name)
	w.key("type")
	w.node(f.node, namespace)
	w.doc(f.doc)
	if f.defaultValue.Exists() {
		w.key("default")
		if number, ok := quotedFloat(f.defaultValue, w.budget); ok && (f.node.kind == kindFloat || f.node.kind == kindDouble) {
			w.double(number)
		} else {
			w.out = w.style.Append(w.out, f.defaultValue)
		}
	}
	if f.order != "" {
		w.key("order")
		w.string(f.order)
	}
	w.aliases(f.aliases, "")
	w.properties(f.properties)
	w.raw("}")
}

func (w *printer) double(f float64) {
	text := appendJavaDouble(nil, f)
	if w.form == formEssence {
		text = appendExact(nil, text)
	}
	w.out = append(w.out, text...)
}

func (w *printer) doc(doc jsontext.Value) {
	if doc.Kind() == jsontext.String && w.form != formShape {
		w.key("doc")
		w.string(doc.Text())
	}
}

func (w *printer) aliases(aliases []string, namespace string) {
	if len(aliases) == 0 || w.form == formShape {
		return
	}
	if w.style.SortKeys {
		aliases = slices.Sorted(slices.Values(aliases))
	}
	w.key("aliases")
	w.list(len(aliases), func(i int) { w.string(w.shortName(aliases[i], namespace)) })
}

func (w *printer) properties(properties []jsontext.Member) {
	for _, m := range w.style.Order(properties) {
		w.key(m.Name)
		w.out = w.style.Append(w.out, m.Value)
	}
}

// parseFloat counts the work for a number at the edge of the range, which takes strconv several
// hundred times as long as others.
func parseFloat(text string, bits int, budget *judge.Budget) (float64, error) {
	if err := budget.Err(); err != nil {
		return 0, err
	}
	f, err := strconv.ParseFloat(text, bits)
	smallest := 1e-300
	if bits == 32 {
		smallest = 1e-37
	}
	if err != nil || math.Abs(f) < smallest && strings.ContainsAny(text, "123456789") {
		budget.Spend(8 << 10)
	}
	return f, err
}

// quotedFloat reads a string that has a number, NaN or an infinity.
func quotedFloat(v jsontext.Value, budget *judge.Budget) (float64, bool) {
	text := v.Text()
	if !quotedFloatText.MatchString(text) {
		return 0, false
	}
	f, err := parseFloat(text, 64, budget)
	return f, err == nil
}

var quotedFloatText = regexp.MustCompile(`^(NaN|-?Infinity|[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?)$`)

// appendJavaNumber prints a number as Java does after reading it: an integer with all its digits,
// and any other number as a double.
func (w *printer) appendJavaNumber(dst, text []byte) []byte {
	if string(text) == "-0" {
		return append(dst, '0')
	}
	if !bytes.ContainsAny(text, ".eE") {
		return append(dst, text...)
	}
	f, _ := parseFloat(string(text), 64, w.budget) // out of range is an infinity
	return appendJavaDouble(dst, f)
}

// appendJavaDouble prints the shortest digits in the layout of Java's Double.toString.
func appendJavaDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	}
	layout := byte('e')
	if size := math.Abs(f); size == 0 || size >= 1e-3 && size < 1e7 {
		layout = 'f'
	}
	digits, exponent, hasExponent := strings.Cut(strconv.FormatFloat(f, layout, -1, 64), "e")
	if dst = append(dst, digits...); !strings.Contains(digits, ".") {
		dst = append(dst, ".0"...)
	}
	if hasExponent {
		power, _ := strconv.Atoi(exponent) // FormatFloat wrote it
		dst = strconv.AppendInt(append(dst, 'E'), int64(power), 10)
	}
	return dst
}
