package jsonschema

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/schemas/internal/jsontext"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

type draft int

const (
	draft4    draft = 4
	draft6    draft = 6
	draft7    draft = 7
	draft2019 draft = 2019
	draft2020 draft = 2020
)

var drafts = map[string]draft{
	"json-schema.org/draft-04/schema":      draft4,
	"json-schema.org/draft-06/schema":      draft6,
	"json-schema.org/draft-07/schema":      draft7,
	"json-schema.org/draft/2019-09/schema": draft2019,
	"json-schema.org/draft/2020-12/schema": draft2020,
}

// resource is a text, or a subschema with an $id. The references inside it are relative to its URL.
type resource struct {
	url     *url.URL
	root    jsontext.Value
	draft   draft
	anchors map[string]jsontext.Value
}

// location is a subschema with the resource that it belongs to.
type location struct {
	value    jsontext.Value
	resource *resource
}

// defaultBase is the URL of a text without an $id.
var defaultBase = &url.URL{Scheme: "schema", Host: "registry", Path: "/"}

// resolveURL returns a URL without a fragment, made absolute, or nil if it is not a URL.
func (p *parser) resolveURL(base *url.URL, text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil || !p.budget.Spend(urlBytes+8*(len(text)+len(base.Host)+len(base.Path)+len(base.Opaque)+len(base.RawQuery))) {
		return nil
	}
	if base.Opaque != "" {
		base = defaultBase // a URN has no path for a relative URL to go by
	}
	u = base.ResolveReference(u)
	u.Fragment, u.RawFragment = "", ""
	return u
}

// addResource makes a resource known by a URL, unless another has that URL already.
func (p *parser) addResource(u *url.URL, r *resource) {
	if key := u.String(); p.resources[key] == nil {
		p.resources[key] = r
	}
}

// addText indexes a text whose URL is base, unless it has an $id.
func (p *parser) addText(root jsontext.Value, base *url.URL) (*resource, error) {
	r := &resource{url: base, root: root, draft: draft7}
	if err := p.readDraft(r); err != nil {
		return nil, err
	}
	p.resourceAt[root] = r
	err := p.index(root, r)
	p.addResource(base, r)
	return r, err
}

func (p *parser) readDraft(r *resource) error {
	v := r.root.Get("$schema")
	_, name, _ := strings.Cut(strings.TrimSuffix(v.Text(), "#"), "://")
	if d, ok := drafts[name]; ok {
		r.draft = d
	} else if v.Exists() && p.isStrict(v) {
		return v.Errorf(`$schema is %s; use that of draft 4, 6, 7, 2019-09 or 2020-12, such as "http://json-schema.org/draft-07/schema#"`, v.Brief())
	}
	return nil
}

func sortedMembers(v jsontext.Value) []jsontext.Member {
	return jsontext.Style{SortKeys: true}.Order(v.Members())
}

// index finds the resources and anchors in a subschema. Of two with the same name the first counts,
// in the order of the normalized text, so that this text means the same.
func (p *parser) index(v jsontext.Value, r *resource) (err error) {
	if v.Kind() != jsontext.Object {
		return nil
	}
	if r, err = p.readIdentifiers(v, r); err != nil {
		return err
	}
	for _, m := range sortedMembers(v) {
		var inner []jsontext.Value
		switch name, value := m.Name, m.Value; name {
		case "definitions", "$defs", "properties", "patternProperties", "dependencies", "dependentSchemas":
			for _, subschema := range sortedMembers(value) {
				inner = append(inner, subschema.Value)
				if (name == "definitions" || name == "$defs") && p.isStrict(v) {
					p.nodeAt(location{subschema.Value, r})
				}
			}
		case "allOf", "anyOf", "oneOf", "prefixItems", "items", "additionalItems", "contains", "additionalProperties", "propertyNames",
			"unevaluatedItems", "unevaluatedProperties", "not", "if", "then", "else":
			inner = append(inner, value)
			for _, subschema := range value.Items() {
				inner = append(inner, subschema)
			}
		}
		for _, subschema := range inner {
			if err := p.index(subschema, r); err != nil {
				return err
			}
		}
	}
	return p.budget.Err()
}

// readIdentifiers returns the resource that v belongs to, which is a new one if v has an $id.
func (p *parser) readIdentifiers(v jsontext.Value, r *resource) (*resource, error) {
	id := v.Get("$id")
	if r.draft == draft4 {
		id = v.Get("id")
	}
	if r.draft < draft2019 && v != r.root && v.Get("$ref").Exists() {
		return r, nil // these drafts ignore all beside a $ref
	}
	address, fragment, _ := strings.Cut(id.Text(), "#")
	if address != "" {
		if u := p.resolveURL(r.url, address); u != nil {
			if v != r.root {
				r = &resource{root: v, draft: r.draft}
				if err := p.readDraft(r); err != nil {
					return nil, err
				}
			}
			r.url, p.resourceAt[v] = u, r
			p.addResource(u, r)
		} else if p.budget.Err() == nil && p.isStrict(v) {
			return nil, id.Errorf("the id %s is not a URL", id.Brief())
		}
	}
	p.addAnchor(r, fragment, v)
	if r.draft >= draft2019 {
		p.addAnchor(r, v.Get("$anchor").Text(), v)
	}
	if name, ok := dynamicAnchor(location{v, r}); ok {
		p.addAnchor(r, name, v)
		p.dynamicAnchors[name] = append(p.dynamicAnchors[name], location{v, r})
	}
	return r, nil
}

func (p *parser) addAnchor(r *resource, name string, v jsontext.Value) {
	if name == "" || r.anchors[name].Exists() || !p.take(urlBytes) {
		return
	}
	if r.anchors == nil {
		r.anchors = map[string]jsontext.Value{}
	}
	r.anchors[name] = v
}

// dynamicAnchor returns the name of a $dynamicAnchor, or "" for a $recursiveAnchor.
func dynamicAnchor(l location) (name string, ok bool) {
	switch l.resource.draft {
	case draft2019:
		return "", l.value == l.resource.root && l.value.Get("$recursiveAnchor").IsTrue()
	case draft2020:
		name = l.value.Get("$dynamicAnchor").Text()
	}
	return name, name != ""
}

// resolve finds the target of a reference, and returns it with the fragment of the reference.
func (p *parser) resolve(ref jsontext.Value, r *resource) (_ location, fragment string, _ error) {
	if ref.Kind() != jsontext.String {
		return location{}, "", ref.Errorf("a reference must be a string, and this is %s", ref.Brief())
	}
	address, fragment, _ := strings.Cut(ref.Text(), "#")
	if address != "" {
		u := p.resolveURL(r.url, address)
		if r = p.byName[address]; r == nil && u != nil {
			r = p.resources[u.String()]
		}
		if r == nil && u != nil {
			var err error
			if r, err = p.addMetaSchema(u); err != nil {
				return location{}, "", err
			}
		}
		if r == nil {
			return location{}, "", ref.Errorf("%q is not among the references, and nothing is fetched; register it, and %s with this name", jsontext.Shorten(address), schema.AddReference)
		}
	}
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	target := location{r.anchors[fragment], r}
	if fragment == "" || fragment[0] == '/' {
		target = p.follow(r, fragment)
	}
	if !target.value.Exists() {
		return location{}, "", ref.Errorf("the reference %s leads to nothing", ref.Brief())
	}
	return target, fragment, nil
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// follow follows a JSON pointer from the root of a resource.
func (p *parser) follow(r *resource, pointer string) location {
	v := r.root
	for _, step := range strings.Split(pointer, "/")[1:] {
		if v = p.children(v)[pointerEscapes.Replace(step)]; p.resourceAt[v] != nil {
			r = p.resourceAt[v]
		}
	}
	return location{v, r}
}

// children returns the members or items of a value by their names in a pointer.
func (p *parser) children(v jsontext.Value) map[string]jsontext.Value {
	children, ok := p.childrenOf[v]
	if ok || !p.budget.Spend(urlBytes+entryBytes*v.Len()) {
		return children
	}
	children = map[string]jsontext.Value{}
	for key, value := range v.Pairs() {
		children[key.Text()] = value
	}
	for i, item := range v.Items() {
		children[strconv.Itoa(i)] = item
	}
	p.childrenOf[v] = children
	return children
}

// readReference adds the target of $ref, $recursiveRef or $dynamicRef to a node.
func (p *parser) readReference(n *node, ref jsontext.Value, isDynamic bool) error {
	target, fragment, err := p.resolve(ref, n.resource)
	if err != nil {
		return err
	}
	if isDynamic {
		p.budget.Spend(8 * target.value.Len())
		if name, ok := dynamicAnchor(target); ok && name == fragment && len(p.dynamicAnchors[name]) > 1 {
			n.dynamic, p.hasDynamic = &dynamicReference{p.nodeAt(target), p.dynamicTargets(name)}, true
			return nil
		}
	}
	n.allOf = append(n.allOf, p.nodeAt(target))
	return nil
}

func (p *parser) dynamicTargets(name string) map[*resource]*node {
	if p.targets[name] == nil {
		p.targets[name] = map[*resource]*node{}
		for _, l := range p.dynamicAnchors[name] {
			p.targets[name][l.resource] = p.nodeAt(l)
		}
	}
	return p.targets[name]
}
