package declare

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/mirrors"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// entityID returns a text that differs for any two entities.
func entityID(entity access.QuotaEntity) string {
	var parts []string
	for _, part := range slices.Sorted(maps.Keys(entity)) {
		if name := entity[part]; name == nil {
			parts = append(parts, "any "+part)
		} else {
			parts = append(parts, part+" "+strconv.Quote(*name))
		}
	}
	return strings.Join(parts, " with ")
}

func (p *planner) planQuotas(ctx context.Context) error {
	if len(p.want.quotas) == 0 && !p.prunes(Quotas) {
		return nil
	}
	existing, err := timed(ctx, func(ctx context.Context) ([]access.Quotas, error) { return access.ListQuotas(ctx, p.cluster) })
	if err != nil {
		return err
	}
	have, want := map[string]map[string]float64{}, map[string]map[string]float64{}
	for _, q := range existing {
		have[entityID(q.Entity)] = q.Values
	}
	for _, q := range p.want.quotas {
		id := entityID(q.Entity)
		want[id] = q.Values
		c := newQuotaChange(actionCreate, setQuotas, q.at, q.Entity)
		if have[id] != nil {
			c.Action = actionChange
		}
		for _, k := range syntax.QuotaKinds {
			next, isWanted := q.Values[k.Key]
			switch now, isSet := have[id][k.Key]; {
			case !isWanted || isSet && now == next:
				continue
			case isSet:
				c.Details = append(c.Details, fmt.Sprintf("%s %s -> %s", quotaKey(k), formatQuota(k, now), formatQuota(k, next)))
			default:
				c.Details = append(c.Details, quotaKey(k)+"="+formatQuota(k, next))
			}
			c.quotas.Values[k.Key] = next
		}
		if len(c.Details) > 0 {
			p.add(c)
			for _, warning := range syntax.QuotaWarnings(q.Entity) {
				p.note(q.at, "%s", warning)
			}
		}
	}
	if !p.prunes(Quotas) {
		return nil
	}
	return p.pruneQuotas(ctx, existing, want)
}

func newQuotaChange(action string, s step, at Place, entity access.QuotaEntity) *Change {
	return &Change{Action: action, Kind: "quota", Name: entity.String(), at: at, step: s, quotas: access.Quotas{Entity: entity, Values: map[string]float64{}}}
}

// pruneQuotas removes the existing quotas that are not in want, which has rates by entityID and key.
func (p *planner) pruneQuotas(ctx context.Context, existing []access.Quotas, want map[string]map[string]float64) error {
	var removals []*Change
	for _, q := range existing {
		c := newQuotaChange(actionDelete, removeQuotas, Place{}, q.Entity)
		for _, k := range syntax.QuotaKinds {
			_, isWanted := want[entityID(q.Entity)][k.Key]
			if now, isSet := q.Values[k.Key]; isSet && !isWanted {
				c.quotas.Values[k.Key], c.Details = now, append(c.Details, quotaKey(k)+"="+formatQuota(k, now))
			}
		}
		if len(c.Details) > 0 {
			removals = append(removals, c)
		}
	}
	if len(removals) == 0 {
		return nil
	}
	listed, err := p.listMirrors(ctx)
	if i := slices.IndexFunc(listed, func(m mirrors.Mirror) bool { return m.Quotas }); i >= 0 {
		p.note(Place{}, "kept %s: the mirror %s copies quotas", plural.Count(len(removals), "quota"), listed[i].Name)
		return nil
	}
	for _, c := range removals {
		p.add(c)
	}
	return err
}
