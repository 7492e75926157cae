package declare

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/metadata/plural"
)

// planAccess plans users and ACLs. They go together, since ACLs decide which users are kept.
func (p *planner) planAccess(ctx context.Context) error {
	hasACLs, hasUsers := len(p.want.acls) > 0 || p.prunes(ACLs), len(p.want.users) > 0 || p.prunes(Users)
	var guard *guard
	if hasACLs || p.prunes(Users) {
		var err error
		if guard, err = p.newGuard(ctx); err != nil {
			return err
		}
	}
	before := len(p.plan.Changes)
	if hasACLs {
		p.planACLs(guard)
	}
	if hasUsers {
		if err := p.planUsers(ctx, guard); err != nil {
			return err
		}
	}
	if len(p.plan.Changes) == before {
		return nil
	}
	// Brokers cannot validate these changes without making them, so the right is checked here.
	// Brokers before Kafka 2.8 lack the request.
	if isRestricted, err := timed(ctx, p.cluster.IsRestricted); err == nil && isRestricted {
		p.refuseFor(p.plan.Changes[before].at, operate.WrapAnswer("change users and ACLs", kerr.ClusterAuthorizationFailed,
			"this needs the operation alter on the cluster. A super user allows it with 'kraftgo acl grant USER alter cluster'"))
	}
	return nil
}

func (p *planner) planACLs(g *guard) {
	if errors.Is(g.aclsErr, kerr.SecurityDisabled) {
		if len(p.want.acls) > 0 {
			p.refuseFor(p.want.acls[0].at, g.aclsErr)
		}
		return
	}
	exists, isWanted := map[operate.ACL]bool{}, map[operate.ACL]bool{}
	for _, a := range g.acls {
		exists[a] = true
	}
	var added, removed []acl
	for _, a := range p.want.acls {
		if !exists[a.ACL] && !isWanted[a.ACL] {
			p.checkNewACL(a)
			added = append(added, a)
		}
		isWanted[a.ACL] = true
	}
	kept := map[string]int{} // by reason
	for _, a := range g.acls {
		if isWanted[a] || !p.prunes(ACLs) || !slices.Contains(resourceTypes, a.Type) {
			continue
		}
		if reason := g.whyKeep(a.Principal); reason != "" {
			kept[reason]++
		} else {
			removed = append(removed, acl{ACL: a})
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(kept)) {
		p.note(Place{}, "kept %s: %s", plural.Count(kept[reason], "ACL"), reason)
	}
	p.plan.Refusals = append(p.plan.Refusals, g.lockouts(added, removed)...)
	// If a run ends half way, the caller must still have its rights, and no ALLOW may be in force
	// without the DENY that limits it.
	rank := func(a acl) int {
		return slices.Index([]bool{a.Principal == g.caller && !a.Deny, a.Deny, true}, true)
	}
	slices.SortStableFunc(added, func(a, b acl) int { return rank(a) - rank(b) })
	slices.SortStableFunc(removed, func(a, b acl) int { return rank(b) - rank(a) })
	for _, a := range added {
		p.add(&Change{Action: actionCreate, Kind: "acl", Name: a.ACL.String(), at: a.at, step: addACLs, acl: a.ACL})
	}
	for _, a := range removed {
		p.add(&Change{Action: actionDelete, Kind: "acl", Name: a.ACL.String(), step: removeACLs, acl: a.ACL})
	}
}

// checkNewACL reports an ACL that brokers would store, and never apply.
func (p *planner) checkNewACL(a acl) {
	if _, err := syntax.ParseHost(a.Host, true); err != nil && a.Host != operate.AnyHost {
		if problem := problemf(a.at, "host %s: want an IP address or a network such as 10.0.0.0/8; brokers know no names of hosts", a.Host); !slices.Contains(p.plan.Refusals, problem) {
			p.plan.Refusals = append(p.plan.Refusals, problem)
		}
	}
	if a.Operation != auth.OpAll && !slices.Contains(syntax.OperationsOn[a.Type], a.Operation) {
		p.note(a.at, "the ACL '%s' has no effect: brokers never check %s on a %s", a.ACL, operate.CommandWord(a.Operation), operate.CommandWord(a.Type))
	}
}
