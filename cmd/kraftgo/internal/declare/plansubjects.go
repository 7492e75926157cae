package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/subjects"
	"github.com/kraftgo/kraftgo/cluster/schemas/compatibility"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file plans the levels and the deletions of subjects. planversions.go plans their versions.

// subjectPlanner is the part of a planner for the schema registry.
type subjectPlanner struct {
	*planner
	// registry replaces that of the Client. It has read the versions of the subjects in the files.
	registry *subjects.Client
	plans    map[string]*subjectPlan // of the subjects in the files
	global   subjects.Config         // as it is now
	level    string                  // of the registry, once the plan is applied
	changes  []*Change
}

// subjectPlan is what is known about a subject in the files.
type subjectPlan struct {
	*subject
	have subjects.Subject // as it is now

	isBusy            bool // a version or the deletion is being planned
	isRefused         bool
	isDeletionPlanned bool
	ownLevel          string    // once the plan is applied; "": it follows the registry
	planned           []*placed // for each of subject.versions that was planned so far
	added             []*placed // those of them that are to be registered
}

// errRefused ends the planning of a subject. The plan has a refusal that says why.
var errRefused = errors.New("the subject is refused")

func (p *planner) planSubjects(ctx context.Context) error {
	first := p.want.schemaLevel.at
	if len(p.want.subjects) > 0 {
		first = p.want.subjects[0].at
	} else if p.want.schemaLevel.name == "" {
		return nil
	}
	all, err := p.registry.Subjects(ctx, "")
	if errors.Is(err, subjects.ErrNoRegistry) {
		p.refuse(first, "this cluster has no schema registry of its own, which needs kraftgo 0.4 or newer. Leave out subjects and %s; 'kraftgo schema register --registry URL' works with any registry", schemaLevelKey)
		return nil
	} else if subjects.Code(err) == subjects.CodeNotAvailable {
		p.refuseFor(first, operate.WrapError("list the subjects", err))
		return nil
	} else if err != nil {
		return operate.WrapError("list the subjects", err)
	}
	sp := &subjectPlanner{planner: p, plans: map[string]*subjectPlan{}}
	for i := range p.want.subjects {
		sp.plans[p.want.subjects[i].name] = &subjectPlan{subject: &p.want.subjects[i]}
	}
	for _, have := range all {
		if s := sp.plans[have.Name]; s != nil {
			s.have = have
		}
	}
	sp.registry = p.registry.Preload(ctx, all, func(name string) bool { return sp.plans[name] != nil })
	if sp.global, err = p.registry.Config(ctx, ""); err != nil {
		return operate.WrapError("read the level of the schema registry", err)
	}
	sp.level = cmp.Or(sp.planLevel("", p.want.schemaLevel, sp.global), string(compatibility.Backward))
	for _, s := range p.want.subjects {
		sp.plans[s.name].ownLevel = sp.planLevel(s.name, s.level, sp.plans[s.name].have.Config)
	}
	for _, want := range p.want.subjects {
		s := sp.plans[want.name]
		err := sp.planSubject(ctx, s, len(s.versions))
		if err == nil {
			sp.noteNewerVersion(s)
		} else if !errors.Is(err, errRefused) {
			return err
		}
	}
	return sp.addChanges(ctx)
}

// planSubject plans the deletion of a subject, or its first versions, unless that is done or under
// way. It plans no more than are needed, since a later version may refer back to the caller's subject.
func (p *subjectPlanner) planSubject(ctx context.Context, s *subjectPlan, versions int) (err error) {
	if s.isRefused {
		return errRefused
	} else if s.isBusy {
		return nil
	}
	if s.isBusy = true; s.isDeleted && !s.isDeletionPlanned {
		s.isDeletionPlanned, err = true, p.planDeletion(ctx, s)
	}
	for err == nil && len(s.planned) < versions {
		var v *placed
		if v, err = p.planVersion(ctx, s, &s.versions[len(s.planned)]); err == nil {
			s.planned = append(s.planned, v)
		}
	}
	s.isBusy, s.isRefused = false, err != nil
	return err
}

func (p *subjectPlanner) refused(at Place, format string, args ...any) error {
	p.refuse(at, format, args...)
	return errRefused
}

// failed turns what the registry holds against a request into a refusal. Other errors end the plan.
func (p *subjectPlanner) failed(at Place, doing string, err error) error {
	if answer, ok := errors.AsType[*subjects.Error](err); ok && answer.Status() < 500 {
		p.refuseFor(at, operate.WrapError(doing, err))
		return errRefused
	}
	return operate.WrapError(doing, err)
}

// planLevel plans the level of a subject, or of the registry if name is "". It returns the level that is set afterwards.
func (p *subjectPlanner) planLevel(name string, want level, have subjects.Config) string {
	now, next := have.Level(), want.name
	switch {
	case next == "":
		return now
	case next == defaultLevel && name == "":
		next = string(compatibility.Backward)
	case next == defaultLevel:
		next = ""
	}
	if now == next {
		return now
	}
	if others := have.OtherKeys(); next == "" && len(others) > 0 {
		p.refuse(want.at, "subject %s would lose %s together with its level; name a level here", name, strings.Join(others, ", "))
	}
	c := &Change{
		Action: actionChange, Kind: "subject", Name: name, Details: []string{fmt.Sprintf("level %s -> %s", cmp.Or(now, defaultLevel), cmp.Or(next, defaultLevel))},
		at: want.at, step: setSchemaLevels, registry: registryChange{subject: name, level: next},
	}
	if name == "" {
		c.Kind, c.Name = "registry", schemaLevelKey
	}
	p.changes = append(p.changes, c)
	return next
}

// planDeletion plans a soft deletion, after those of the subjects that refer to this one.
func (p *subjectPlanner) planDeletion(ctx context.Context, s *subjectPlan) error {
	if len(s.have.Live()) == 0 {
		return nil
	}
	if !p.Prune {
		p.note(s.at, "subject %s is kept: only --prune deletes it", s.name)
		return nil
	}
	for _, v := range s.have.Live() {
		referrers, err := p.registry.Referrers(ctx, s.name, v.Number)
		if err != nil {
			return p.failed(s.at, "find the references to subject "+s.name, err)
		}
		for _, referrer := range referrers {
			other := p.plans[referrer.Subject]
			if other == nil || !other.isDeleted {
				return p.refused(s.at, "subject %s cannot be deleted, since version %d of subject %s refers to it; delete that first", s.name, referrer.Number, referrer.Subject)
			}
			if err := p.planSubject(ctx, other, 0); err != nil {
				return err
			}
		}
	}
	p.changes = append(p.changes, &Change{
		Action: actionDelete, Kind: "subject", Name: s.name, Details: []string{"softly"},
		at: s.at, step: deleteSubjects, registry: registryChange{subject: s.name},
	})
	return nil
}

// addChanges adds the changes to the plan, unless a mirror or a mode forbids them.
func (p *subjectPlanner) addChanges(ctx context.Context) error {
	if len(p.changes) == 0 {
		return nil
	}
	listed, _ := p.listMirrors(ctx) // a client that may not list them finds the mode READONLY
	if i := slices.IndexFunc(listed, func(m mirrors.Mirror) bool { return m.Registry != "" }); i >= 0 {
		p.note(p.changes[0].at, "the schema registry differs, and stays as it is: it follows its source until the mirror %s is cut over", listed[i].Name)
		return nil
	}
	modes := p.writableSubjects(ctx)
	for _, c := range p.changes {
		name := c.registry.subject
		if modes[name] == "" {
			mode, err := p.registry.Mode(ctx, name)
			if err != nil {
				if err = p.failed(c.at, "read the mode of "+c.subject(), err); !errors.Is(err, errRefused) {
					return err
				}
				continue
			}
			modes[name] = mode
		}
		if mode := modes[name]; mode != "READWRITE" && (mode != "IMPORT" || c.step == registerSchemas) {
			p.refuse(c.at, "%s cannot be changed in the mode %s; 'kraftgo schema mode' changes that", c.subject(), mode)
		}
		p.add(c)
	}
	return nil
}

// writableSubjects returns the mode READWRITE for the changed subjects that are known to have it, without a
// request for each. After an error it has none, and their own requests report it.
func (p *subjectPlanner) writableSubjects(ctx context.Context) map[string]string {
	modes := map[string]string{}
	global, err := p.registry.Mode(ctx, "")
	if err != nil || global != "READWRITE" {
		return modes
	}
	own, err := p.registry.OwnModes(ctx)
	if err != nil {
		return modes
	}
	for _, c := range p.changes {
		// The list has only subjects that the client may read. The plan of a version has checked that.
		if name := c.registry.subject; c.step == registerSchemas && own[name] == "" {
			modes[name] = global
		}
	}
	return modes
}

// registryChange is the part of a [Change] for the schema registry.
type registryChange struct {
	subject string  // "": the whole registry
	level   string  // to set, or to restore after an unchecked version; "": none
	version *placed // to register
	// isUnchecked says that the subject has the level NONE while the version is registered.
	isUnchecked bool
}

func (c *Client) changeRegistry(ctx context.Context, change *Change) (err error) {
	switch r := change.registry; change.step {
	case setSchemaLevels:
		return operate.WrapError("set the level of "+change.subject(), c.registry.SetLevel(ctx, r.subject, r.level))
	case deleteSubjects:
		_, err = c.registry.DeleteSubject(ctx, r.subject, false)
		return operate.WrapError("delete "+change.subject(), err)
	default:
		return operate.WrapError("register a schema in "+change.subject(), c.register(ctx, r))
	}
}

func (c *Client) register(ctx context.Context, r registryChange) (err error) {
	if r.isUnchecked {
		if err := c.registry.SetLevel(ctx, r.subject, string(compatibility.None)); err != nil {
			return err
		}
		defer func() { // also after a signal
			if levelErr := c.registry.SetLevel(context.WithoutCancel(ctx), r.subject, r.level); levelErr != nil {
				err = errors.Join(err, fmt.Errorf("its level is still NONE, which 'kraftgo schema level %s' changes: %w", escape.Word(r.subject), levelErr))
			}
		}()
	}
	v, err := c.registry.Register(ctx, r.subject, r.version.request(), false)
	if err == nil {
		r.version.number = v.Number
	}
	return err
}
