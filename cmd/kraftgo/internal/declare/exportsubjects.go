package declare

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file exports subjects, and has their form in a file.

func (e *exporter) readSubjects(ctx context.Context) error {
	e.state.has[Subjects] = false
	all, err := e.registry.Subjects(ctx, "")
	if errors.Is(err, subjects.ErrNoRegistry) || subjects.Code(err) == subjects.CodeNotAvailable {
		return nil
	} else if err != nil {
		return operate.WrapError("list the subjects", err)
	}
	global, err := e.registry.Config(ctx, "")
	if err != nil {
		return operate.WrapError("read the level of the schema registry", err)
	}
	if global.Level() != string(compatibility.Backward) {
		e.state.schemaLevel.name = global.Level()
	}
	if others := global.OtherKeys(); len(others) > 0 {
		e.addGap("of the configuration of the schema registry, %s is missing; 'kraftgo schema import' copies it", strings.Join(others, ", "))
	}
	registry := e.registry.Preload(ctx, all, func(string) bool { return true })
	var incomplete []string
	for _, from := range all {
		if len(from.Live()) == 0 {
			continue
		}
		isComplete, err := e.readSubject(ctx, registry, from)
		if err != nil {
			return operate.WrapError("read subject "+from.Name, err)
		}
		if !isComplete {
			incomplete = append(incomplete, from.Name)
		}
	}
	if len(incomplete) > 0 {
		e.addGap("the metadata, rules and further configuration of these subjects are missing: %s. 'kraftgo schema import' copies them", operate.FormatNames(incomplete))
	}
	// Without subjects, the section is left out, so that older programs can read the file.
	e.state.has[Subjects] = len(e.state.subjects) > 0
	return nil
}

// readSubject exports all versions that are not deleted, since other subjects may refer to any of them.
func (e *exporter) readSubject(ctx context.Context, registry *subjects.Client, from subjects.Subject) (isComplete bool, _ error) {
	s := subject{name: from.Name, level: level{name: from.Config.Level()}}
	isComplete = len(from.Config.OtherKeys()) == 0
	for _, listed := range from.Live() {
		stored, err := registry.Version(ctx, from.Name, listed.Number)
		if err != nil {
			return false, fmt.Errorf("version %d: %w", listed.Number, err)
		}
		v := version{label: count{n: int(listed.Number)}, schema: stored.Schema}
		// The registry recognizes an imported text that it cannot parse only in its exact form.
		if source, err := registry.Source(ctx, stored.Schema); err == nil {
			if _, err := compatibility.Parse(ctx, source); err == nil {
				v.schema.Text = stored.Indented()
			}
		}
		s.versions, isComplete = append(s.versions, v), isComplete && len(stored.Metadata)+len(stored.RuleSet) == 0
	}
	e.state.subjects = append(e.state.subjects, s)
	return isComplete, nil
}

type subjectEntry struct {
	Name     name           `json:"name" yaml:"name"`
	Level    string         `json:"level,omitempty" yaml:"level,omitempty"`
	Versions []versionEntry `json:"versions" yaml:"versions"`
}

type versionEntry struct {
	Version    int              `json:"version" yaml:"version"`
	Type       string           `json:"type" yaml:"type"`
	References []referenceEntry `json:"references,omitempty" yaml:"references,omitempty"`
	Schema     lines            `json:"schema" yaml:"schema"`
}

type referenceEntry struct {
	Name    name  `json:"name" yaml:"name"`
	Subject name  `json:"subject" yaml:"subject"`
	Version int32 `json:"version" yaml:"version"`
}

// lines is a text of several lines that a client has chosen.
type lines string

// MarshalYAML writes a block, unless the text needs the escapes that only double quotes have.
func (l lines) MarshalYAML() (any, error) {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Style: yaml.LiteralStyle, Value: string(l)}
	if slices.ContainsFunc(strings.Split(n.Value, "\n"), func(line string) bool { return !escape.IsVisible(line) }) || strings.IndexAny(n.Value, " \n") == 0 {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n, nil
}

// MarshalJSON escapes the characters that [Load] would take for line ends, since it reads JSON as YAML.
func (l lines) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal(string(l))
	return []byte(escape.JSON(string(text))), err
}

func newSubjectEntry(s subject) subjectEntry {
	out := subjectEntry{Name: name(s.name), Level: s.level.name}
	for _, v := range s.versions {
		entry := versionEntry{Version: v.label.n, Type: string(v.schema.Format()), Schema: lines(v.schema.Text)}
		for _, r := range v.schema.References {
			entry.References = append(entry.References, referenceEntry{name(r.Name), name(r.Subject), r.Version})
		}
		out.Versions = append(out.Versions, entry)
	}
	return out
}
