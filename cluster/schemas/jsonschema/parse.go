package jsonschema

import (
	"cmp"
	"context"
	"encoding/binary"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The steps of the parser are the bytes of memory that it takes.
const (
	maxParseBytes = 64 << 20
	nodeBytes     = 640
	entryBytes    = 96 // a property, or a value of an enum
	urlBytes      = 512
)

// Parse parses a JSON Schema. A $ref finds a reference by its name or by its $id.
func Parse(ctx context.Context, s schema.Source) (schema.Schema, error) {
	s.Format = schema.JSON
	root, references, err := jsontext.ParseSource(s)
	if err != nil {
		return nil, err
	}
	p := parser{
		parsed: &parsed{title: root.Get("title").Text()},
		budget: judge.NewBudget(ctx, "parsing it", maxParseBytes, 0),
		names:  map[*jsontext.Document]string{}, byName: map[string]*resource{},
		resources: map[string]*resource{}, resourceAt: map[jsontext.Value]*resource{},
		childrenOf:     map[jsontext.Value]map[string]jsontext.Value{},
		dynamicAnchors: map[string][]location{}, targets: map[string]map[*resource]*node{},
		nodes: map[jsontext.Value]*node{}, patterns: map[string]*pattern{},
	}
	if s.IsStrict {
		p.strictText = root.Document()
	}
	// A failure that follows from the end of the budget is reported as that.
	if err := p.parse(root, references, s.References); err != nil || !p.take(0) {
		return nil, cmp.Or(p.budget.Err(), err)
	}
	p.text, p.normalizedText = string(jsontext.Style{}.Append(nil, root)), string(jsontext.Style{SortKeys: true}.Append(nil, root))
	p.identity = digestBytes([]byte(p.normalizedText))
	p.memoryBytes += root.Document().MemoryBytes() + len(p.text) + len(p.normalizedText)
	for i, r := range s.References {
		p.identity = p.identity.followedBy(digestBytes([]byte(r.Name))).followedBy(digestBytes([]byte(r.Text)))
		p.memoryBytes += references[i].Document().MemoryBytes()
	}
	return p.parsed, nil
}

type parser struct {
	*parsed
	budget     judge.Budget
	strictText *jsontext.Document            // nil unless the source is strict
	names      map[*jsontext.Document]string // of the references

	byName         map[string]*resource // the references
	resources      map[string]*resource // by absolute URL
	resourceAt     map[jsontext.Value]*resource
	childrenOf     map[jsontext.Value]map[string]jsontext.Value
	dynamicAnchors map[string][]location
	targets        map[string]map[*resource]*node // by dynamic anchor

	nodes    map[jsontext.Value]*node
	written  []writtenNode // in the order in which they were found
	patterns map[string]*pattern
	buffer   []byte
}

type writtenNode struct {
	node      *node
	at        jsontext.Value
	isImplied bool // the node stands for a keyword of the schema at this place
}

func (p *parser) isStrict(v jsontext.Value) bool { return v.Document() == p.strictText }

// take counts memory that the schema keeps, and reports whether the parser may go on.
func (p *parser) take(bytes int) bool {
	p.memoryBytes += bytes
	return p.budget.Spend(bytes)
}

// inText adds the name of the reference to an error about a value in it.
func (p *parser) inText(v jsontext.Value, err error) error {
	if name, ok := p.names[v.Document()]; ok {
		return jsontext.InReference(name, err)
	}
	return err
}

func (p *parser) parse(root jsontext.Value, texts []jsontext.Value, references []schema.Reference) error {
	main, err := p.addText(root, defaultBase)
	if err != nil {
		return err
	}
	for i, text := range texts {
		name := references[i].Name
		p.names[text.Document()] = name
		r, err := p.addText(text, cmp.Or(p.resolveURL(main.url, name), defaultBase))
		if err != nil {
			return p.inText(text, err)
		}
		p.byName[strings.TrimSuffix(name, "#")] = r
	}
	p.root = p.nodeAt(location{root, main})
	// Reading a node appends its subschemas to the list.
	for i := 0; i < len(p.written) && p.budget.Err() == nil; i++ {
		if w := p.written[i]; !w.isImplied {
			if err := p.readNode(w.node, w.at); err != nil {
				return p.inText(w.at, err)
			}
		}
	}
	if err := p.budget.Err(); err != nil {
		return err
	}
	return p.link()
}

// nodeAt returns the node of a subschema, whose keywords are read later.
func (p *parser) nodeAt(l location) *node {
	n := p.nodes[l.value]
	if n == nil {
		if !p.take(nodeBytes) {
			return always
		}
		n = &node{resource: l.resource}
		p.nodes[l.value], p.written = n, append(p.written, writtenNode{node: n, at: l.value})
	}
	return n
}

// link finishes the nodes once all are read.
func (p *parser) link() error {
	p.parts += len(p.written)
	depths := make(map[*node]int, len(p.written))
	for _, w := range p.written {
		depth := inPlaceDepth(w.node, depths, schema.MaxDepth)
		if depth == endless {
			return p.inText(w.at, w.at.Errorf("the schema leads to a cycle of $ref that never descends into a property or item"))
		}
		if depth > schema.MaxDepth {
			return p.inText(w.at, w.at.Errorf("%w: more than %d schemas in a row apply to one value", schema.ErrTooLarge, schema.MaxDepth))
		}
		p.inPlaceDepth = max(p.inPlaceDepth, depth)
	}
	emptyShape, wrapperShape := p.shapeOf(&node{}), p.shapeOf(&node{allOf: []*node{always}})
	for _, w := range p.written {
		w.node.shape = p.shapeOf(w.node)
		w.node.outline, w.node.isAny = w.node.shape, w.node.shape == emptyShape
	}
	// A node that is only a $ref is replaced by its target, so that it does not matter whether a
	// subschema is written in place. Dynamic references depend on the resources along the way.
	unwrap := func(slot **node) {
		for !p.hasDynamic && (*slot).shape == wrapperShape && (*slot).format == "" {
			*slot = (*slot).allOf[0]
		}
	}
	unwrap(&p.root)
	for _, w := range p.written {
		for slot := range w.node.subschemas() {
			unwrap(slot)
		}
		w.node.findTags()
	}
	const outlineLevels = 3
	outlines := make([]digest, len(p.written))
	for range outlineLevels {
		for i, w := range p.written {
			outlines[i] = w.node.shape
			for slot := range w.node.subschemas() {
				outlines[i] = outlines[i].followedBy((*slot).outline)
			}
		}
		for i, w := range p.written {
			w.node.outline = outlines[i]
		}
	}
	return nil
}

func (n *node) findTags() {
	for _, p := range n.properties {
		if p.isRequired && p.node != nil && p.node.values != nil && len(p.node.values.digests) == 1 {
			for value := range p.node.values.digests {
				n.tags = append(n.tags, tag{p.name, value})
			}
		}
	}
}

// endless is the depth of a node on a cycle.
const endless = 1 << 30

// inPlaceDepth returns the length of the longest chain of nodes from n that apply to one value. If
// that is more than limit, it may return any number above schema.MaxDepth.
func inPlaceDepth(n *node, depths map[*node]int, limit int) int {
	if depth, ok := depths[n]; ok {
		return depth
	}
	if limit == 0 {
		return schema.MaxDepth + 1
	}
	depths[n] = endless
	depth := 1
	for slot, isInPlace := range n.subschemas() {
		if isInPlace {
			depth = max(depth, min(1+inPlaceDepth(*slot, depths, limit-1), endless))
		}
	}
	depths[n] = depth
	return depth
}

// shapeOf returns a digest of all that a node says, except for the contents of its subschemas.
func (p *parser) shapeOf(n *node) digest {
	b := p.buffer[:0]
	counts := func(counts ...int64) {
		for _, count := range counts {
			b = binary.AppendVarint(b, count)
		}
	}
	flags := func(flags ...bool) {
		for _, flag := range flags {
			if b = append(b, 0); flag {
				b[len(b)-1] = 1
			}
		}
	}
	text := func(s string) {
		counts(int64(len(s)))
		b = append(b, s...)
	}
	counts(int64(n.excluded), int64(len(n.prefixItems)), int64(len(n.allOf)), int64(len(n.anyOf)), int64(len(n.oneOf)),
		int64(len(n.properties)), int64(len(n.patternProperties)))
	flags(n.values != nil, n.pattern != nil, n.uniqueItems, n.containsMarks, n.dynamic != nil,
		n.items != nil, n.contains != nil, n.unevaluatedItems != nil, n.additionalProperties != nil, n.propertyNames != nil,
		n.unevaluatedProperties != nil, n.not != nil, n.condition != nil, n.then != nil, n.orElse != nil)
	for _, s := range []span{n.length, n.itemCount, n.containsCount, n.propertyCount} {
		counts(s.min, s.max)
		flags(s.hasMax)
	}
	for _, x := range []*number{n.minimum, n.maximum, n.multipleOf} {
		if flags(x != nil); x != nil {
			flags(x.isExclusive, x.IsNegative)
			counts(x.Exponent, int64(x.Len()))
			b = x.AppendDigits(b)
		}
	}
	if n.pattern != nil {
		text(n.pattern.source)
	}
	for _, property := range n.properties {
		text(property.name)
		flags(property.node != nil, property.isRequired, property.dependent != nil)
	}
	for _, property := range n.patternProperties {
		text(property.pattern.source)
	}
	var values digest
	if n.values != nil {
		for d := range n.values.digests {
			values = values.plus(d)
		}
	}
	p.buffer = b
	return digestBytes(b).followedBy(values)
}
