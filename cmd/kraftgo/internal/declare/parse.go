package declare

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/metadata/control"
)

// This file reads the sections of a document, and the entries that have settings.

func (p *parser) parseDocument(root *yaml.Node) {
	parsers := map[Section]func(*yaml.Node){Topics: p.parseTopic, Groups: p.parseGroup, Users: p.parseUser, ACLs: p.parseACL, Quotas: p.parseQuota, Subjects: p.parseSubject}
	var known []string
	for _, section := range Sections {
		known = append(known, string(section))
	}
	known = append(known, schemaLevelKey)
	for _, entry := range p.pairs(root, "the file") {
		switch section := Section(entry.key.Value); {
		case strings.HasPrefix(entry.key.Value, "x-"): // a place for anchors, as in Compose files
		case entry.key.Value == schemaLevelKey:
			if p.define(p.at(entry.key), schemaLevelKey) {
				p.state.schemaLevel = p.parseLevel(entry.value, schemaLevelKey)
			}
		case parsers[section] == nil:
			p.failKey(entry.key, "the file", known)
		case isNull(entry.value): // unlike [], this may be a template's mistake, and must not prune
		case entry.value.Kind != yaml.SequenceNode:
			p.fail(p.at(entry.key), "%s: want a list, each of whose entries begins with a dash and a space", section)
		default:
			p.state.has[section] = true
			for _, n := range entry.value.Content {
				parsers[section](resolved(n))
			}
		}
	}
}

// define notes where something is described, and reports a second description.
func (p *parser) define(at Place, what string) bool {
	first, isDefined := p.defined[what]
	if isDefined {
		p.fail(at, "%s is described at %s already", what, first)
	} else {
		p.defined[what] = at
	}
	return !isDefined
}

// entry returns the name and fields of a topic, group, user or subject. The name is "" after a mistake.
func (p *parser) entry(n *yaml.Node, kind string, keys ...string) (name string, fields map[string]*yaml.Node) {
	if fields = p.fields(n, "a "+kind, append([]string{"name"}, keys...)...); fields == nil {
		return "", nil
	}
	if fields["name"] == nil {
		p.fail(p.at(n), "this %s has no name", kind)
		return "", nil
	}
	if name = p.name(fields["name"], "name"); name == "" || !p.define(p.at(n), kind+" "+name) {
		return "", nil
	}
	return name, fields
}

// isDeleted reads the key delete. An entry that is also described would be ambiguous.
func (p *parser) isDeleted(fields map[string]*yaml.Node) bool {
	isDeleted := p.isTrue(fields, "delete")
	if isDeleted && len(fields) > 2 {
		p.fail(p.at(fields["delete"]), "delete goes only with name; remove the other keys if %s is to be deleted", fields["name"].Value)
	}
	return isDeleted
}

// internalTopics are known by name, since a new cluster does not have them yet.
var internalTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__kraftgo_schemas"}

func (p *parser) parseTopic(n *yaml.Node) {
	name, fields := p.entry(n, "topic", "partitions", "replicas", "settings", "unset", "delete")
	if name == "" {
		return
	}
	t := topic{
		at: p.at(n), name: name, isDeleted: p.isDeleted(fields), settings: p.settings(config.Topic, fields),
		partitions: p.count(fields["partitions"], "partitions", 1, syntax.MaxPartitions),
		replicas:   p.count(fields["replicas"], "replicas", 1, syntax.MaxReplicas),
	}
	if why := control.CheckTopicName(name); why != "" {
		p.fail(t.at, "not a valid name of a topic: %s", why)
	}
	if slices.Contains(internalTopics, name) {
		p.fail(t.at, "brokers keep the topic %s for themselves; leave it out", name)
	}
	// Brokers refuse such a pair only when one of the two exists, so their validation misses it.
	if !t.isDeleted && strings.ContainsAny(name, "._") {
		p.define(t.at, "a topic that differs from "+strings.ReplaceAll(name, ".", "_")+" at most in '.' and '_'")
	}
	p.state.topics = append(p.state.topics, t)
}

func (p *parser) parseGroup(n *yaml.Node) {
	if name, fields := p.entry(n, "group", "settings", "unset"); name != "" {
		p.state.groups = append(p.state.groups, group{p.at(n), name, p.settings(config.Group, fields)})
	}
}

// settings reads the keys settings and unset.
func (p *parser) settings(scope config.Scope, fields map[string]*yaml.Node) (out []setting) {
	if n := fields["settings"]; n != nil && !isNull(n) {
		for _, entry := range p.pairs(n, "settings") {
			out = append(out, p.setting(scope, entry))
		}
	}
	if n := fields["unset"]; n != nil && !isNull(n) {
		for _, name := range p.words(n, "unset") {
			if slices.ContainsFunc(out, func(s setting) bool { return s.name == name }) {
				p.fail(p.at(n), "unset: %s is also under settings, or is named twice", name)
			}
			out = append(out, setting{at: p.at(n), name: name, isUnset: true})
		}
	}
	return out
}

func (p *parser) setting(scope config.Scope, entry pair) setting {
	s := setting{at: p.at(entry.key), name: entry.key.Value}
	text, ok := "", true
	switch {
	case isNull(entry.value):
		p.fail(s.at, "%[1]s has no value; to give it its default, write unset: [%[1]s]", s.name)
		return s
	case entry.value.Kind == yaml.SequenceNode:
		text = strings.Join(p.words(entry.value, s.name), ",")
	default:
		text, ok = p.text(entry.value, s.name)
	}
	var err error
	if s.value, err = canonicalValue(scope, s.name, text); ok && err != nil {
		p.fail(s.at, "%v", err)
	}
	written, _ := operate.ParseSettingChange(s.name, text) // canonicalValue has the same error
	s.hasUnit = written.HasUnit
	return s
}
