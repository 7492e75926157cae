package declare

import (
	"context"
	"fmt"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// This file compares the settings of topics and groups.

// appendQuery adds a query for the settings that a file names, if there are any.
func appendQuery(queries []query, name string, settings []setting) []query {
	if len(settings) == 0 {
		return queries
	}
	q := query{name: name}
	for _, s := range settings {
		q.keys = append(q.keys, s.name)
	}
	return append(queries, q)
}

func (p *planner) describeAll(ctx context.Context, scope config.Scope, queries []query) (map[string]described, error) {
	out := map[string]described{}
	return out, describe(ctx, p.kafka, scope, queries, false, func(name string, d described) { out[name] = d })
}

func (p *planner) planGroups(ctx context.Context) error {
	var queries []query
	for _, g := range p.want.groups {
		queries = appendQuery(queries, g.name, g.settings)
	}
	have, err := p.describeAll(ctx, config.Group, queries)
	if err != nil {
		return err
	}
	for _, g := range p.want.groups {
		if c := p.compareSettings(&Change{Kind: "group", Name: g.name, at: g.at, step: alterGroups}, g.settings, have[g.name]); c != nil {
			p.add(c)
		}
	}
	return nil
}

// compareSettings completes c with the settings that differ, and returns it. It returns nil if none
// do. A value that equals the default is set too, so that it stays when the default changes.
func (p *planner) compareSettings(c *Change, want []setting, have described) *Change {
	if have.err != nil {
		p.refuseFor(c.at, have.err)
		return nil
	}
	for _, s := range want {
		now, isKnown := have.settings[s.name]
		from, to := now.value, s.value
		if now.isHidden {
			from, to = "(secret)", "(secret)"
		}
		switch {
		case s.isUnset && !isKnown && config.Lookup(scopeOf(c), s.name) == nil:
			p.refuseUnknownSetting(scopeOf(c), s)
			continue
		case s.isUnset && (!now.isOwn || now.isAdded), !s.isUnset && now.isOwn && !now.isHidden && now.value == s.value:
			continue
		case s.isUnset:
			to = "default"
		case now.isOwn && now.isHidden:
			p.note(s.at, "%s of %s stays as it is: the brokers do not report its value, so it cannot be compared. 'kraftgo config set' changes it", s.name, c.subject())
			continue
		case !now.isOwn && from == "":
			from = "default"
		case !now.isOwn:
			from += " (default)"
		}
		c.settings, c.Details = append(c.settings, s), append(c.Details, fmt.Sprintf("%s %s -> %s", s.name, from, to))
	}
	if c.Action = actionChange; len(c.settings) == 0 {
		return nil
	}
	return c
}

// refuseUnknownSetting is for a name under unset. Brokers accept any name there.
func (p *planner) refuseUnknownSetting(scope config.Scope, s setting) {
	p.refuse(s.at, "there is no setting %s%s", s.name, suggestion(scope, s.name))
}

// suggestion returns the end of a sentence about the name of a setting that does not exist.
func suggestion(scope config.Scope, name string) string {
	if nearest := config.Nearest(scope, name); nearest != "" {
		return "; did you mean " + nearest + config.UnitClause(name, nearest) + "?"
	}
	return "; 'kraftgo config reference' lists the settings"
}
