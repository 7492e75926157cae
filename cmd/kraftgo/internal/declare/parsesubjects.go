package declare

import (
	"errors"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// This file reads the subjects, and the level of the schema registry.

const (
	// schemaLevelKey is the key at the top of a file that has the level of the whole registry.
	schemaLevelKey = "schemaLevel"
	// defaultLevel removes a level.
	defaultLevel = "default"
	// maxSchemaFileBytes leaves room for UTF-16. The parsers have a lower limit.
	maxSchemaFileBytes = 4 * schema.MaxTextBytes
)

// versionKeys describe one version. A subject has them itself, or in each entry of its versions.
var versionKeys = []string{"schema", "file", "type", "references", "version"}

func (p *parser) parseLevel(n *yaml.Node, key string) level {
	if n == nil {
		return level{}
	}
	text, ok := p.text(n, key)
	if strings.EqualFold(text, defaultLevel) {
		return level{p.at(n), defaultLevel}
	}
	parsed, err := compatibility.ParseLevel(text)
	if ok && err != nil {
		p.fail(p.at(n), "%s: %v; or %s", key, err, defaultLevel)
	}
	return level{p.at(n), string(parsed)}
}

func (p *parser) parseSubject(n *yaml.Node) {
	name, fields := p.entry(n, "subject", append([]string{"level", "versions", "delete"}, versionKeys...)...)
	if name == "" {
		return
	}
	s := subject{at: p.at(n), name: name, isDeleted: p.isDeleted(fields), level: p.parseLevel(fields["level"], "level")}
	hasVersion := slices.ContainsFunc(versionKeys, func(key string) bool { return fields[key] != nil })
	switch list := fields["versions"]; {
	case s.isDeleted:
	case list != nil && hasVersion:
		p.fail(p.at(list), "versions does not go with %s beside it; put these into its entries", strings.Join(versionKeys, ", "))
	case list != nil:
		for _, entry := range p.list(list, "versions") {
			if fields := p.fields(entry, "a version", versionKeys...); fields != nil {
				s.versions = append(s.versions, p.parseVersion(p.at(entry), fields))
			}
		}
	case hasVersion:
		s.versions = []version{p.parseVersion(s.at, fields)}
	case fields["level"] == nil:
		p.fail(s.at, "subject %s has nothing to apply; give schema, file, versions or level", name)
	}
	last := 0
	for _, v := range s.versions {
		if v.label.n > 0 && v.label.n <= last {
			p.fail(v.label.at, "version %d stands after version %d; list the oldest first", v.label.n, last)
		}
		last = max(last, v.label.n)
	}
	p.state.subjects = append(p.state.subjects, s)
}

func (p *parser) list(n *yaml.Node, key string) []*yaml.Node {
	if n.Kind != yaml.SequenceNode {
		p.fail(p.at(n), "%s: want a list, each of whose entries begins with a dash and a space", key)
		return nil
	}
	return n.Content
}

func (p *parser) parseVersion(at Place, fields map[string]*yaml.Node) version {
	v := version{at: at, label: p.count(fields["version"], "version", 1, math.MaxInt32)}
	var format schema.Format
	if n := fields["type"]; n != nil {
		text, ok := p.text(n, "type")
		var err error
		if format, err = subjects.ParseType(text); ok && err != nil {
			p.fail(p.at(n), "type: %v", err)
		}
	}
	switch inline, file := fields["schema"], fields["file"]; {
	case (inline == nil) == (file == nil):
		p.fail(at, "want either schema, with the text of the schema, or file, with its path")
	case file != nil:
		v.at = p.at(file)
		p.readSchemaFile(&v, p.name(file, "file"), format)
	case inline.Kind != yaml.ScalarNode:
		p.fail(p.at(inline), "schema: want a text; write 'schema: |', and the schema indented on the lines below")
	default:
		v.at = p.at(inline)
		if text, ok := p.text(inline, "schema"); ok {
			p.setSchema(&v, []byte(text), format)
			v.schema.Text = text // an import may have stored it, line ends and all
		}
	}
	if n := fields["references"]; n != nil && !isNull(n) {
		for _, entry := range p.list(n, "references") {
			p.parseReference(&v, entry)
		}
	}
	return v
}

func (p *parser) readSchemaFile(v *version, path string, format schema.Format) {
	if path == "" {
		return
	}
	if v.file = path; !filepath.IsAbs(path) {
		v.file = filepath.Join(p.dir, path)
	}
	p.schemaFiles[absolute(v.file)] = true
	if text, err := readFile(v.file, maxSchemaFileBytes); err != nil {
		p.fail(v.at, "file: %v", err)
	} else {
		p.setSchema(v, text, format)
	}
}

func (p *parser) setSchema(v *version, text []byte, format schema.Format) {
	var err error
	if v.schema, err = subjects.FromFile(v.file, text, format); errors.Is(err, subjects.ErrUnknownType) {
		p.fail(v.at, "%s: %v; add type: avro, protobuf or json", v.origin(), err)
	} else if err != nil {
		p.fail(v.at, "%s: %v", v.origin(), err)
	}
}

// origin names the text of a version in a message.
func (v *version) origin() string {
	if v.file == "" {
		return "the schema"
	}
	return v.file
}

func (p *parser) parseReference(v *version, n *yaml.Node) {
	fields := p.fields(n, "a reference", "name", "subject", "version")
	if fields == nil {
		return
	}
	if fields["name"] == nil || fields["subject"] == nil {
		p.fail(p.at(n), "a reference needs name, as the schema has it, and subject")
		return
	}
	r := reference{at: p.at(n), name: p.name(fields["name"], "name"), subject: p.name(fields["subject"], "subject")}
	if number := fields["version"]; number != nil && !strings.EqualFold(number.Value, "latest") {
		r.number = int32(p.count(number, "version", 1, math.MaxInt32).n)
	}
	if slices.ContainsFunc(v.references, func(other reference) bool { return other.name == r.name }) {
		p.fail(r.at, "%s has a reference already", r.name)
	}
	v.references = append(v.references, r)
}
