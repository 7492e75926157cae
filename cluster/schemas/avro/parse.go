package avro

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/internal/judge"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// The steps of the parser are the bytes of memory that it takes.
const (
	maxParseBytes   = 64 << 20
	nodeBytes       = 112
	definitionBytes = 512
	fieldBytes      = 192
	nameBytes       = 64 // beside the characters
	// maxTypeDepth limits chains of types that contain each other by name.
	maxTypeDepth = 5000
)

// Parse parses an Avro schema. The types that its references define can be used by name.
func Parse(ctx context.Context, s schema.Source) (schema.Schema, error) {
	s.Format = schema.Avro
	root, references, err := jsontext.ParseSource(s)
	if err != nil {
		return nil, err
	}
	p := parser{budget: judge.NewBudget(ctx, "parsing it", maxParseBytes, maxTypeDepth), named: map[string]*node{}, isReference: true}
	for i, reference := range references {
		if _, err := p.parseText(reference); err != nil {
			return nil, jsontext.InReference(s.References[i].Name, err)
		}
	}
	p.isStrict, p.isReference = s.IsStrict, false
	out := new(parsed)
	if out.root, err = p.parseText(root); err != nil {
		return nil, err
	}
	if out.text, err = p.print(out.root, formPlain); err != nil {
		return nil, err
	}
	if out.normalizedText, err = p.print(out.root, formNormalized); err != nil {
		return nil, err
	}
	out.memoryBytes = p.memoryBytes + len(out.text) + len(out.normalizedText)
	return out, nil
}

type parser struct {
	budget                judge.Budget
	isStrict, isReference bool
	named                 map[string]*node
	primitives            [kindString + 1]*node // those without properties
	memoryBytes           int
	shapes                map[*node]string // the printed forms of types that are defined twice

	// A name may be used before its definition, so these wait for the end of a text.
	forwardNames []forwardName
	written      []writtenType
}

// forwardName is a use of a name that is not defined yet.
type forwardName struct {
	at       jsontext.Value
	fullName string
	slot     **node
}

// writtenType is a union or a definition with its text.
type writtenType struct {
	at   jsontext.Value
	node *node
}

// take counts memory, and returns the error of the budget.
func (p *parser) take(bytes int) error {
	p.memoryBytes += bytes
	p.budget.Spend(bytes)
	return p.budget.Err()
}

func (p *parser) parseText(text jsontext.Value) (root *node, err error) {
	p.forwardNames, p.written = nil, nil
	p.memoryBytes += text.Document().MemoryBytes()
	if err := p.parseType(&root, text, "", jsontext.Value{}); err != nil {
		return nil, err
	}
	for _, f := range p.forwardNames {
		if *f.slot = p.named[f.fullName]; *f.slot != nil {
			continue
		}
		if slices.Contains(kindNames, f.at.Text()) {
			return nil, f.at.Errorf(`%s is not a type by itself; write an object as the type: "type": {"type": %[1]s, ...}`, f.at.Brief())
		}
		if name := typesOfOtherLanguages[strings.ToLower(f.at.Text())]; name != "" {
			return nil, f.at.Errorf("Avro has no type %s; write %q, or %s to a schema that defines it", f.at.Brief(), name, schema.AddReference)
		}
		return nil, f.at.Errorf("the type %q is not defined; define it, or %s to a schema that does", jsontext.Shorten(f.fullName), schema.AddReference)
	}
	for _, w := range p.written {
		if err := p.checkType(w.node, w.at); err != nil {
			return nil, err
		}
		p.measure(w.node)
	}
	if p.isStrict {
		if err := p.checkDefaults(); err != nil {
			return nil, err
		}
	}
	return root, p.take(0)
}

// checkType makes the checks that need all names to be resolved.
func (p *parser) checkType(n *node, at jsontext.Value) error {
	if n.kind != kindUnion {
		return p.checkRedefinition(n, at)
	}
	labels := map[string]bool{}
	for i, item := range at.Items() {
		b := n.branches[i]
		if b.kind == kindUnion {
			return item.Errorf("a union cannot be a branch of a union")
		}
		if labels[b.label()] {
			return item.Errorf("the union has %s twice", b)
		}
		labels[b.label()] = true
	}
	return nil
}

// checkRedefinition allows a type to be defined again in the same way. That happens when two
// references contain the same type.
func (p *parser) checkRedefinition(n *node, at jsontext.Value) (err error) {
	first := p.named[n.fullName]
	if first == n {
		return nil
	}
	if p.shapes == nil {
		p.shapes = map[*node]string{}
	}
	if p.shapes[first] == "" {
		if p.shapes[first], err = p.print(first, formShape); err != nil {
			return err
		}
	}
	shape, err := p.print(n, formShape)
	if err != nil {
		return err
	}
	if shape != p.shapes[first] {
		return at.Errorf("%s is already defined in another way; rename one of the two", n)
	}
	return p.take(len(shape))
}

// measure sets emptyValues and storedFields of a record and of the records in its fields. A record
// that contains itself has no finite value, and counts as one that takes bytes.
func (p *parser) measure(n *node) {
	if n.kind != kindRecord || n.isMeasured || !p.budget.Enter(1) {
		return
	}
	defer p.budget.Leave()
	n.isMeasured = true
	values := 1
	for i := range n.fields {
		f := &n.fields[i]
		if p.measure(f.node); f.node.emptyValues == 0 {
			n.storedFields = append(n.storedFields, f)
		}
		values = min(values+f.node.emptyValues, maxEmptyValues)
	}
	if len(n.storedFields) == 0 {
		n.emptyValues = values
	}
}

func (p *parser) checkDefaults() error {
	e := newDefaultEncoder(context.Background())
	for _, w := range p.written {
		if w.node.kind != kindRecord {
			continue
		}
		for _, f := range w.node.fields {
			if !f.defaultValue.Exists() {
				continue
			}
			fault := e.value(f.node, f.defaultValue)
			if err := e.budget.Err(); err != nil {
				return f.defaultValue.Errorf("%w", err)
			}
			if fault != nil {
				return f.defaultValue.Errorf("the default does not fit the type of the field: %w", fault.In(f.name))
			}
			e.out = e.out[:0]
		}
	}
	return nil
}

// parseType stores a type in slot, perhaps only at the end of the text. owner is the field whose
// logical type applies to the type, or missing.
func (p *parser) parseType(slot **node, v jsontext.Value, namespace string, owner jsontext.Value) error {
	switch v.Kind() {
	case jsontext.String:
		return p.parseName(slot, v, namespace, owner)
	case jsontext.Object:
		return p.parseObject(slot, v, namespace, owner)
	case jsontext.Array:
		n := &node{kind: kindUnion, branches: make([]*node, v.Len())}
		*slot, p.written = n, append(p.written, writtenType{v, n})
		for i, item := range v.Items() {
			if err := p.parseType(&n.branches[i], item, namespace, owner); err != nil {
				return err
			}
			if b := n.branches[i]; b == nil || b.kind != kindNull {
				owner = jsontext.Value{}
			}
		}
		return p.take(nodeBytes + 8*len(n.branches))
	case jsontext.Null:
		return v.Errorf(`null is not a type; write "null" with quotes`)
	}
	return v.Errorf("a type must be a name, an object or an array, and this is %s", v.Brief())
}

func primitiveKind(name string) (kind, bool) {
	i := slices.Index(kindNames[:kindString+1], name)
	return kind(i), i >= 0
}

func newPrimitive(k kind) *node {
	if k == kindNull {
		return &node{kind: k, emptyValues: 1}
	}
	return &node{kind: k}
}

func (p *parser) parseName(slot **node, v jsontext.Value, namespace string, owner jsontext.Value) error {
	name := v.Text()
	if k, ok := primitiveKind(name); ok {
		if owner.Exists() {
			*slot = newPrimitive(k)
			(*slot).logical = parseLogicalType(*slot, jsontext.Value{}, owner)
			return p.take(2 * nodeBytes)
		}
		if p.primitives[k] == nil {
			p.primitives[k] = newPrimitive(k)
		}
		*slot = p.primitives[k]
		return nil
	}
	fullName, _, _ := qualify(name, namespace)
	if *slot = p.named[fullName]; *slot == nil {
		*slot = p.named[name] // a type without a namespace
	}
	if *slot == nil {
		p.forwardNames = append(p.forwardNames, forwardName{v, fullName, slot})
	}
	p.budget.Spend(nameBytes + len(fullName))
	return p.budget.Err()
}

// qualify splits a name that is written inside a namespace.
func qualify(written, enclosing string) (fullName, namespace, name string) {
	namespace, name = enclosing, written
	if dot := strings.LastIndexByte(written, '.'); dot >= 0 {
		namespace, name = written[:dot], written[dot+1:]
	}
	if namespace == "" {
		return name, "", name
	}
	fullName = namespace + "." + name
	return fullName, fullName[:len(namespace)], name
}

// The attributes that are not properties. A type drops those that its kind has no use for.
var (
	typeAttributes  = []string{"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"}
	enumAttributes  = append([]string{"default"}, typeAttributes...)
	fieldAttributes = []string{"name", "type", "doc", "default", "order", "aliases"}
)

func (p *parser) properties(object jsontext.Value, attributes []string) (properties []jsontext.Member) {
	for _, m := range object.Members() {
		if !slices.Contains(attributes, m.Name) {
			properties = append(properties, m)
			p.memoryBytes += nameBytes + len(m.Name)
		}
	}
	return properties
}

// required returns an attribute that must have a kind, or must exist if the kind is Missing.
func required(object jsontext.Value, what, name string, k jsontext.Kind) (jsontext.Value, error) {
	v := object.Get(name)
	if !v.Exists() {
		return v, object.Errorf("the %s has no %q", what, name)
	}
	if k != jsontext.Missing && v.Kind() != k {
		return v, v.Errorf("%q of the %s must be %s, and is %s", name, what, k, v.Brief())
	}
	return v, nil
}

func (p *parser) parseObject(slot **node, v jsontext.Value, namespace string, owner jsontext.Value) error {
	typeName, err := required(v, "schema", "type", jsontext.String)
	if err != nil {
		return err
	}
	var n *node
	attributes := typeAttributes
	switch name := typeName.Text(); name {
	case "record", "error":
		n = &node{kind: kindRecord, definition: &definition{isError: name == "error"}}
		err = p.parseRecord(slot, n, v, namespace)
	case "enum":
		n, attributes = &node{kind: kindEnum, definition: new(definition)}, enumAttributes
		err = p.parseEnum(slot, n, v, namespace)
	case "fixed":
		n = &node{kind: kindFixed, definition: new(definition)}
		err = p.parseFixed(slot, n, v, namespace)
	case "array":
		n = &node{kind: kindArray}
		*slot, err = n, p.parseElement(n, v, "items", namespace)
	case "map":
		n = &node{kind: kindMap}
		*slot, err = n, p.parseElement(n, v, "values", namespace)
	default:
		k, ok := primitiveKind(name)
		if !ok && p.isStrict {
			return typeName.Errorf("%s is not one of Avro's types; to use a named type, write its name without an object around it", typeName.Brief())
		}
		if !ok {
			return p.parseName(slot, typeName, namespace, jsontext.Value{})
		}
		n = newPrimitive(k)
		*slot = n
	}
	if err != nil {
		return err
	}
	n.properties, n.logical = p.properties(v, attributes), parseLogicalType(n, v, owner)
	n.isUUIDText = n.kind == kindString && declaresUUID(n.properties)
	return p.take(nodeBytes)
}

func (p *parser) parseElement(n *node, v jsontext.Value, attribute, namespace string) error {
	element, err := required(v, n.kind.String(), attribute, jsontext.Missing)
	if err != nil {
		return err
	}
	return p.parseType(&n.element, element, namespace, jsontext.Value{})
}

// checkName checks one part of a name.
func (p *parser) checkName(at jsontext.Value, name string) error {
	if name == "" {
		return at.Errorf("a name cannot be empty")
	}
	if !p.isStrict {
		return nil
	}
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			return at.Errorf("%w", &NameError{jsontext.Shorten(name), r})
		}
	}
	return nil
}

// define reads what all named types have, and stores the first definition of the name in slot.
func (p *parser) define(slot **node, n *node, v jsontext.Value, namespace string) error {
	name, err := required(v, n.kind.String(), "name", jsontext.String)
	if err != nil {
		return err
	}
	if own := v.Get("namespace"); own.Kind() == jsontext.String {
		namespace = own.Text()
	}
	n.fullName, n.namespace, n.name = qualify(name.Text(), namespace)
	if err := p.take(definitionBytes + 2*len(n.fullName)); err != nil {
		return err
	}
	if err := p.checkName(name, n.name); err != nil {
		return err
	}
	if p.isStrict && n.namespace != "" {
		for part := range strings.SplitSeq(n.namespace, ".") {
			if err := p.checkName(v, part); err != nil {
				return fmt.Errorf("%w (in the namespace)", err)
			}
		}
	}
	if _, ok := primitiveKind(n.fullName); ok {
		return name.Errorf("%s is the name of a primitive type; choose another name, or give it a namespace", name.Brief())
	}
	n.doc, n.isReference = v.Get("doc"), p.isReference
	n.aliases, err = p.parseAliases(v, func(written string) string {
		alias, space, _ := qualify(written, n.namespace)
		if space == "" && n.namespace != "" {
			return "." + alias
		}
		return alias
	})
	if p.named[n.fullName] == nil {
		p.named[n.fullName] = n
	}
	*slot, p.written = p.named[n.fullName], append(p.written, writtenType{v, n})
	return err
}

func (p *parser) parseAliases(object jsontext.Value, resolve func(string) string) (aliases []string, _ error) {
	list := object.Get("aliases")
	if list.Exists() && list.Kind() != jsontext.Array {
		return nil, list.Errorf(`"aliases" must be an array of names, and is %s`, list.Brief())
	}
	seen := map[string]bool{}
	for _, item := range list.Items() {
		if item.Kind() != jsontext.String {
			return nil, item.Errorf("an alias must be a string, and this is %s", item.Brief())
		}
		alias := resolve(item.Text())
		if err := p.take(nameBytes + len(alias)); err != nil {
			return nil, err
		}
		if !seen[alias] {
			seen[alias], aliases = true, append(aliases, alias)
		}
	}
	return aliases, nil
}

// addName gives the next index to the name of a field or symbol.
func (p *parser) addName(n *node, what string, name jsontext.Value) (string, error) {
	text := name.Text()
	if err := p.checkName(name, text); err != nil {
		return "", err
	}
	if _, ok := n.indexes[text]; ok {
		return "", name.Errorf("%s has the %s %s twice", n, what, name.Brief())
	}
	n.indexes[text] = len(n.indexes)
	return text, p.take(nameBytes + len(text))
}

func (p *parser) parseRecord(slot **node, n *node, v jsontext.Value, namespace string) error {
	if err := p.define(slot, n, v, namespace); err != nil {
		return err
	}
	list, err := required(v, "record", "fields", jsontext.Array)
	if err != nil {
		return err
	}
	if err := p.take(fieldBytes * list.Len()); err != nil {
		return err
	}
	n.fields, n.indexes = make([]field, list.Len()), map[string]int{}
	for i, item := range list.Items() {
		if err := p.parseField(&n.fields[i], n, item); err != nil {
			return err
		}
	}
	return nil
}

func (p *parser) parseField(f *field, record *node, v jsontext.Value) error {
	if v.Kind() != jsontext.Object {
		return v.Errorf("a field must be an object, and this is %s", v.Brief())
	}
	name, err := required(v, "field", "name", jsontext.String)
	if err != nil {
		return err
	}
	if f.name, err = p.addName(record, "field", name); err != nil {
		return err
	}
	fieldType, err := required(v, "field", "type", jsontext.Missing)
	if err != nil {
		return err
	}
	f.doc, f.defaultValue, f.properties = v.Get("doc"), v.Get("default"), p.properties(v, fieldAttributes)
	if order := v.Get("order"); order.Exists() {
		switch text := strings.ToLower(order.Text()); text {
		case "ascending":
		case "descending", "ignore":
			f.order = text
		default:
			return order.Errorf(`"order" must be "ascending", "descending" or "ignore", and is %s`, order.Brief())
		}
	}
	if f.aliases, err = p.parseAliases(v, func(alias string) string { return alias }); err != nil {
		return err
	}
	// Some writers put the logical type on the field, and package schemas prints values by it.
	var owner jsontext.Value
	if v.Get("logicalType").Exists() {
		owner = v
	}
	return p.parseType(&f.node, fieldType, record.namespace, owner)
}

func (p *parser) parseEnum(slot **node, n *node, v jsontext.Value, namespace string) error {
	if err := p.define(slot, n, v, namespace); err != nil {
		return err
	}
	list, err := required(v, "enum", "symbols", jsontext.Array)
	if err != nil {
		return err
	}
	n.symbols, n.indexes = make([]string, list.Len()), map[string]int{}
	for i, item := range list.Items() {
		if item.Kind() != jsontext.String {
			return item.Errorf("a symbol must be a string, and this is %s", item.Brief())
		}
		if n.symbols[i], err = p.addName(n, "symbol", item); err != nil {
			return err
		}
	}
	symbol := v.Get("default")
	if _, ok := n.indexes[symbol.Text()]; ok {
		n.defaultSymbol = symbol
	} else if symbol.Kind() == jsontext.String || symbol.Exists() && p.isStrict {
		return symbol.Errorf("the default %s is not a symbol of %s", symbol.Brief(), n)
	}
	return nil
}

func (p *parser) parseFixed(slot **node, n *node, v jsontext.Value, namespace string) error {
	if err := p.define(slot, n, v, namespace); err != nil {
		return err
	}
	size, err := required(v, "fixed type", "size", jsontext.Number)
	if err != nil {
		return err
	}
	bytes, err := strconv.ParseInt(string(size.Raw()), 10, 32)
	if err != nil || bytes < 0 {
		return size.Errorf(`"size" must be an integer from 0 to 2147483647, and is %s`, size.Brief())
	}
	if n.size = int(bytes); n.size == 0 {
		n.emptyValues = 1
	}
	return nil
}

// typesOfOtherLanguages has the Avro type for names that are often written instead.
var typesOfOtherLanguages = map[string]string{"integer": "int", "int32": "int", "int64": "long", "number": "double", "bool": "boolean", "str": "string", "string": "string"}
