package declare

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file reads YAML as mappings, lists and texts. A scalar is always taken as it is written, so
// YAML's types do not turn a topic 007 into 7, or a user no into false.

// parser adds files to a State. After a mistake it goes on, to report all of them at once.
type parser struct {
	state     *State
	problems  Problems
	documents int // that are not empty

	file, dir string                // that are being read
	reported  map[Problem]bool      // a mistake below an anchor is found at each alias
	defined   map[string]Place      // by kind and name
	pairsOf   map[*yaml.Node][]pair // of the mappings that were merged into others

	schemaFiles map[string]bool // by absolute path
}

type pair struct{ key, value *yaml.Node }

func newParser() *parser {
	return &parser{state: &State{has: map[Section]bool{}}, reported: map[Problem]bool{}, defined: map[string]Place{}, pairsOf: map[*yaml.Node][]pair{}, schemaFiles: map[string]bool{}}
}

func (p *parser) at(n *yaml.Node) Place { return Place{p.file, n.Line} }

func (p *parser) fail(at Place, format string, args ...any) {
	if problem := problemf(at, format, args...); !p.reported[problem] {
		p.reported[problem] = true
		p.problems = append(p.problems, problem)
	}
}

// parseFile reads all documents of a file. Relative paths in it begin at dir.
func (p *parser) parseFile(name, dir string, text []byte) {
	p.file, p.dir = name, dir
	lines := bytes.Split(text, []byte("\n"))
	if i := slices.IndexFunc(lines, func(line []byte) bool { return !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0 }); i >= 0 {
		p.fail(Place{name, i + 1}, "this line is not UTF-8 text; save the file as UTF-8")
		return
	}
	first := len(p.problems)
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			p.failSyntax(err, lines)
			break
		}
		if len(document.Content) > 0 && !isNull(document.Content[0]) {
			p.documents++
			p.parseDocument(document.Content[0])
		}
	}
	slices.SortStableFunc(p.problems[first:], func(a, b Problem) int { return a.Line - b.Line })
}

var (
	syntaxError = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)`)
	// syntaxHints are the usual causes of errors whose text does not name the cause.
	syntaxHints = []struct {
		line *regexp.Regexp
		text string
	}{
		{regexp.MustCompile(`^ *\t`), "YAML is indented with spaces, and this line has a tab"},
		{regexp.MustCompile(`^[^#"']*\x{a0}`), "this line has a no-break space; want a plain one"},
		{regexp.MustCompile("^```"), "this line belongs to Markdown; remove it"},
		{regexp.MustCompile(`^[^#]*: +\*\s*($|[,}#])`), `a * needs quotes: "*"`},
	}
)

func (p *parser) failSyntax(err error, lines [][]byte) {
	line, why := parseSyntaxError(err)
	// The library may name the line before or after the mistake, and names none for the first.
	for i := max(line-2, 0); i < min(line+1, len(lines)); i++ {
		for _, hint := range syntaxHints {
			if hint.line.Match(lines[i]) {
				p.fail(Place{p.file, i + 1}, "%s", hint.text)
				return
			}
		}
	}
	p.fail(Place{p.file, line}, "not valid YAML: %s", why)
}

// parseSyntaxError splits an error of the YAML library, which has no type for it. line is 0 if the
// error names none.
func parseSyntaxError(err error) (line int, why string) {
	parts := syntaxError.FindStringSubmatch(err.Error())
	line, _ = strconv.Atoi(parts[1])
	return line, parts[2]
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return resolved(n).ShortTag() == "!!null" }

// pairs returns the entries of a mapping, with those that << merges into it.
func (p *parser) pairs(n *yaml.Node, what string) (out []pair) {
	if n = resolved(n); n.Kind != yaml.MappingNode {
		p.fail(p.at(n), "%s: want lines of the form KEY: VALUE, with a space after the colon", what)
		return nil
	}
	lines := map[string]int{}
	var merged []*yaml.Node
	for entry := range slices.Chunk(n.Content, 2) {
		switch key, value := resolved(entry[0]), resolved(entry[1]); {
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case key.Kind != yaml.ScalarNode:
			p.fail(p.at(key), "%s: want a word as the key", what)
		case lines[key.Value] != 0:
			p.fail(p.at(key), "%s is in line %d already", key.Value, lines[key.Value])
		default:
			lines[key.Value] = key.Line
			out = append(out, pair{key, value})
		}
	}
	for _, source := range merged {
		source = resolved(source)
		if _, isKnown := p.pairsOf[source]; !isKnown {
			p.pairsOf[source] = nil // ends the recursion if a mapping merges itself
			p.pairsOf[source] = p.pairs(source, "<<")
		}
		for _, entry := range p.pairsOf[source] {
			if lines[entry.key.Value] == 0 {
				lines[entry.key.Value] = entry.key.Line
				out = append(out, entry)
			}
		}
	}
	return out
}

// otherSpellings has the keys of these files for keys that other tools have.
var otherSpellings = map[string]string{
	"config": "settings", "configs": "settings", "replicationfactor": "replicas", "replication_factor": "replicas", "replication-factor": "replicas",
	"operation": "allow", "operations": "allow", "ip": "address", "mechanism": "mechanisms", "compatibility": "level", "compatibilitylevel": "level", "schematype": "type", "schemas": "subjects",
}

// fields returns the values of a mapping by their keys, which must be among known. It returns nil
// after a mistake.
func (p *parser) fields(n *yaml.Node, what string, known ...string) map[string]*yaml.Node {
	out, isValid := map[string]*yaml.Node{}, resolved(n).Kind == yaml.MappingNode
	for _, entry := range p.pairs(n, what) {
		if out[entry.key.Value] = entry.value; !slices.Contains(known, entry.key.Value) {
			p.failKey(entry.key, what, known)
			isValid = false
		}
	}
	if !isValid {
		return nil
	}
	return out
}

func (p *parser) failKey(key *yaml.Node, what string, known []string) {
	lower := strings.ToLower(key.Value)
	meant := otherSpellings[lower]
	if !slices.Contains(known, meant) {
		meant = config.NearestOf(known, lower, 2)
	}
	switch {
	case lower == "password" && slices.Contains(known, "passwordFile"):
		p.fail(p.at(key), "a password does not belong in this file; give passwordFile or passwordVariable")
	case meant != "":
		p.fail(p.at(key), "%s has no key %q; did you mean %s?", what, key.Value, meant)
	default:
		p.fail(p.at(key), "%s has no key %q; want %s", what, key.Value, strings.Join(known, ", "))
	}
}

// text returns a scalar, which may be empty if it is in quotes.
func (p *parser) text(n *yaml.Node, what string) (_ string, ok bool) {
	switch n = resolved(n); {
	case n.Kind != yaml.ScalarNode:
		p.fail(p.at(n), "%s: want a single value", what)
	case isNull(n):
		p.fail(p.at(n), "%s has no value; give one, or leave the key out", what)
	case n.ShortTag() == "!!binary": // how a name that is not UTF-8 is written
		var text string
		if n.Decode(&text) == nil {
			return text, true
		}
		p.fail(p.at(n), "%s: want base64 after !!binary", what)
	case !strings.HasPrefix(n.ShortTag(), "!!"):
		p.fail(p.at(n), "%s: the tag %s has no meaning here; a value that begins with ! needs quotes", what, n.Tag)
	case n.Style == 0 && strings.IndexAny(n.Value, "\u201c\u201e\u2018") == 0:
		p.fail(p.at(n), `%s: %s has typographic quotes; want " or '`, what, n.Value)
	case n.Style == 0 && (strings.TrimSpace(n.Value) != n.Value || !escape.IsVisible(n.Value)):
		p.fail(p.at(n), "%s: %+q has an invisible character; remove it, or put the value in quotes", what, n.Value)
	default:
		return n.Value, true
	}
	return "", false
}

// name returns a scalar that must not be empty. It returns "" after a mistake.
func (p *parser) name(n *yaml.Node, what string) string {
	text, ok := p.text(n, what)
	if ok && text == "" {
		p.fail(p.at(n), "%s is empty", what)
	}
	return text
}

// words returns the elements of a list, or the parts of a scalar between its commas.
func (p *parser) words(n *yaml.Node, what string) (out []string) {
	if n.Kind != yaml.SequenceNode {
		text, _ := p.text(n, what)
		return config.SplitList(text)
	}
	for _, element := range n.Content {
		if text := p.name(element, what); text != "" {
			out = append(out, text)
		}
	}
	return out
}

// isTrue returns the value of a key that is true or false, and false if it is missing.
func (p *parser) isTrue(fields map[string]*yaml.Node, key string) bool {
	n := fields[key]
	if n == nil {
		return false
	}
	text, ok := p.text(n, key)
	value, isBool := parseBool(text)
	if ok && !isBool {
		p.fail(p.at(n), "%s: %q: want true or false", key, text)
	}
	return value
}

// count returns a number from least to most. n may be nil.
func (p *parser) count(n *yaml.Node, what string, least, most int) count {
	if n == nil {
		return count{}
	}
	text, ok := p.text(n, what)
	number, isWhole := parseWhole(text)
	if ok && (!isWhole || number < int64(least) || number > int64(most)) {
		p.fail(p.at(n), "%s: %q: want a whole number from %d to %d", what, text, least, most)
	}
	return count{p.at(n), int(number)}
}
