package declare

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/cluster/schemas/schema"
)

// This file plans the versions of subjects. It checks their compatibility itself: the registry
// could not, since a reference, an earlier version or the level may be a part of the same plan.

// placed is a schema with its place in the registry, where it is already or is to be registered.
type placed struct {
	subject string
	number  int32 // of a new version, it is a forecast until the version is registered
	isNew   bool
	schema  subjects.Schema
	// targets has what each of schema.References names. It is nil for a schema that was read from the registry.
	targets []*placed
	parsed  schema.Schema // of a new version
}

// request returns the schema with the numbers that its references have now.
func (v *placed) request() subjects.Schema {
	out := v.schema
	out.References = slices.Clone(out.References)
	for i, target := range v.targets {
		out.References[i].Version = target.number
	}
	return out
}

// noteNewerVersion adds a note if the last schema in the files is not the one that producers get as the latest.
func (p *subjectPlanner) noteNewerVersion(s *subjectPlan) {
	live := s.have.Live()
	if len(s.planned) == 0 || len(live) == 0 {
		return
	}
	last, latest := s.planned[len(s.planned)-1], live[len(live)-1].Number
	if len(s.added) > 0 {
		latest = s.added[len(s.added)-1].number
	}
	if last.number != latest {
		p.note(s.versions[len(s.versions)-1].at, "subject %s has this schema as version %d, and its latest version is %d", s.name, last.number, latest)
	}
}

func (p *subjectPlanner) planVersion(ctx context.Context, s *subjectPlan, want *version) (*placed, error) {
	v := &placed{subject: s.name, schema: want.schema}
	for _, r := range want.references {
		target, err := p.resolve(ctx, r)
		if err != nil {
			return nil, err
		}
		v.targets, v.schema.References = append(v.targets, target), append(v.schema.References, subjects.Reference{Name: r.name, Subject: r.subject})
	}
	// The look-up is also made for a subject that is not listed, since it fails without the right to read it.
	if !slices.ContainsFunc(v.targets, func(target *placed) bool { return target.isNew }) {
		if v.number = p.findStored(s, v.request()); v.number > 0 {
			return v, nil
		}
		found, err := p.registry.Lookup(ctx, s.name, v.request(), false)
		if err == nil {
			v.number = found.Number
			return v, nil
		} else if !subjects.IsNotFound(err) && subjects.Code(err) != subjects.CodeInvalidSchema {
			return nil, p.failed(want.at, "look up the schema in subject "+s.name, err)
		}
	}
	source, err := p.sourceOf(ctx, v)
	if err != nil {
		return nil, p.failed(want.at, "read the references of subject "+s.name, err)
	}
	source.IsStrict = string(p.setting(s, "normalize")) == "true"
	if v.parsed, err = compatibility.Parse(ctx, source); err != nil {
		return nil, p.refused(want.at, "subject %s: %s is not valid as %s: %v", s.name, want.origin(), source.Format, err)
	}
	for _, earlier := range s.added {
		if earlier.parsed.Text() == v.parsed.Text() && slices.Equal(earlier.request().References, v.request().References) {
			return earlier, nil
		}
	}
	return v, p.addVersion(ctx, s, want, v)
}

// findStored returns the number of the newest version that has a schema's text, apart from its layout. It
// returns 0 if only the registry can tell, which also knows other spellings, metadata and normal forms.
func (p *subjectPlanner) findStored(s *subjectPlan, want subjects.Schema) (number int32) {
	if len(p.global.OtherKeys())+len(s.have.Config.OtherKeys()) > 0 {
		return 0
	}
	text := want.Indented()
	for _, live := range s.have.Live() {
		stored, ok := p.registry.Preloaded(s.name, live.Number)
		if !ok || len(stored.Metadata)+len(stored.RuleSet) > 0 {
			return 0
		}
		if stored.Format() == want.Format() && slices.Equal(stored.References, want.References) && stored.Indented() == text {
			number = live.Number
		}
	}
	return number
}

// setting returns a value of the configuration that is in force for a subject.
func (p *subjectPlanner) setting(s *subjectPlan, key string) json.RawMessage {
	if own, ok := s.have.Config[key]; ok {
		return own
	}
	return p.global[key]
}

// addVersion plans the registration of a version that the subject lacks.
func (p *subjectPlanner) addVersion(ctx context.Context, s *subjectPlan, want *version, v *placed) error {
	v.isNew, v.number = true, int32(len(s.added))+1
	if all := s.have.Versions; len(all) > 0 {
		v.number += all[len(all)-1].Number
	}
	c := &Change{
		Action: actionChange, Kind: "subject", Name: s.name, Details: []string{fmt.Sprintf("new version %d", v.number), string(v.schema.Format())},
		at: want.at, step: registerSchemas, registry: registryChange{subject: s.name, version: v, level: s.ownLevel},
	}
	isNewSubject := len(s.have.Live()) == 0
	if isNewSubject && len(s.added) == 0 {
		c.Action = actionCreate
	}
	level := compatibility.Level(cmp.Or(s.ownLevel, p.level))
	reasons, err := p.check(ctx, s, v, level)
	switch {
	case err != nil:
		return err
	case len(reasons) == 0:
	case isNewSubject && want.label.n > 0 && (s.ownLevel != "" || len(s.have.Config.OtherKeys()) == 0):
		// Numbered versions are the history of a subject elsewhere, whose level may have changed since.
		c.registry.isUnchecked, c.Details = true, append(c.Details, "although the level "+string(level)+" would refuse it")
	default:
		return p.refused(want.at, "subject %s has the level %s, which does not allow %s. %s", s.name, level, want.origin(), strings.Join(reasons, " "))
	}
	if want.label.n > 0 && want.label.n != int(v.number) {
		c.Details = append(c.Details, fmt.Sprintf("which the files call %d", want.label.n))
	}
	s.added, p.changes = append(s.added, v), append(p.changes, c)
	return nil
}

// check returns why a level does not allow a version after the others. As the registry does, it
// reports the newest version that it fails with.
func (p *subjectPlanner) check(ctx context.Context, s *subjectPlan, v *placed, level compatibility.Level) ([]string, error) {
	if level == compatibility.None {
		return nil, nil
	}
	var versions []*placed
	for _, live := range s.have.Live() {
		versions = append(versions, &placed{subject: s.name, number: live.Number})
	}
	if versions = append(versions, s.added...); !level.IsTransitive() {
		versions = versions[max(len(versions)-1, 0):]
	}
	var groupKey string
	var group *string                                                 // a new version inherits it from the latest one
	_ = json.Unmarshal(p.setting(s, "compatibilityGroup"), &groupKey) // it stays empty if there is none
	for _, earlier := range slices.Backward(versions) {
		if !earlier.isNew {
			if err := p.load(ctx, s, earlier); err != nil {
				return nil, err
			}
			var metadata struct{ Properties map[string]string }
			_ = json.Unmarshal(earlier.schema.Metadata, &metadata) // most versions have none
			if group = cmp.Or(group, new(metadata.Properties[groupKey])); groupKey != "" && *group != metadata.Properties[groupKey] {
				continue
			}
		}
		reasons, err := level.Check(ctx, v.parsed, earlier.parsed, fmt.Sprintf("version %d", earlier.number))
		if err != nil {
			return nil, p.refused(s.at, "subject %s: the schema cannot be checked against version %d: %v", s.name, earlier.number, err)
		} else if len(reasons) > 0 {
			return reasons, nil
		}
	}
	return nil, nil
}

// load reads and parses a version that the registry has.
func (p *subjectPlanner) load(ctx context.Context, s *subjectPlan, v *placed) error {
	var source schema.Source
	stored, err := p.registry.Version(ctx, v.subject, v.number)
	if v.schema = stored.Schema; err == nil {
		source, err = p.registry.Source(ctx, v.schema)
	}
	if err != nil {
		return p.failed(s.at, fmt.Sprintf("read version %d of subject %s", v.number, v.subject), err)
	}
	if v.parsed, err = compatibility.Parse(ctx, source); err != nil {
		return p.refused(s.at, "subject %s: the schema cannot be checked against version %d, which cannot be parsed: %v. Delete that version, or choose the level NONE", s.name, v.number, err)
	}
	return nil
}

// resolve returns the version that a reference names. It plans that version's subject first, if the files have it.
func (p *subjectPlanner) resolve(ctx context.Context, r reference) (*placed, error) {
	if s := p.plans[r.subject]; s != nil {
		if s.isDeleted {
			return nil, p.refused(r.at, "the reference %s names the subject %s, which has delete: true", r.name, r.subject)
		}
		// i is the index of the version in the files. If none has the number, any of them may get it.
		i, needed := len(s.versions)-1, len(s.versions)
		if r.number > 0 {
			i = slices.IndexFunc(s.versions, func(v version) bool { return v.label.n == int(r.number) })
		}
		if i >= 0 {
			needed = i + 1
		}
		if err := p.planSubject(ctx, s, needed); err != nil {
			return nil, err
		}
		switch added := slices.IndexFunc(s.added, func(v *placed) bool { return v.number == r.number }); {
		case i >= len(s.planned):
			return nil, p.refused(r.at, "the reference %s needs a version of subject %s that can only be registered after this one; references must not form a circle", r.name, r.subject)
		case i >= 0:
			return s.planned[i], nil
		case added >= 0:
			return s.added[added], nil
		}
	}
	v, err := p.registry.Version(ctx, r.subject, cmp.Or(r.number, subjects.Latest))
	if subjects.IsNotFound(err) {
		return nil, p.refused(r.at, "the reference %s names a version of subject %s that is neither in the registry nor in the files", r.name, r.subject)
	} else if err != nil {
		return nil, p.failed(r.at, "read subject "+r.subject, err)
	}
	return &placed{subject: r.subject, number: v.Number, schema: v.Schema}, nil
}

// sourceOf returns a schema with the texts of all that it refers to.
func (p *subjectPlanner) sourceOf(ctx context.Context, v *placed) (schema.Source, error) {
	out := schema.Source{Format: v.schema.Format(), Text: v.schema.Text}
	isSeen := map[string]bool{}
	var add func(from *placed) error
	add = func(from *placed) error {
		if from.targets == nil {
			stored, err := p.registry.Source(ctx, from.schema)
			for _, r := range stored.References {
				if !isSeen[r.Name] {
					isSeen[r.Name], out.References = true, append(out.References, r)
				}
			}
			return err
		}
		for i, target := range from.targets {
			name := from.schema.References[i].Name
			if isSeen[name] {
				continue
			}
			isSeen[name] = true
			if err := add(target); err != nil {
				return err
			}
			out.References = append(out.References, schema.Reference{Name: name, Text: target.schema.Text})
		}
		return nil
	}
	err := add(v)
	return out, err
}
