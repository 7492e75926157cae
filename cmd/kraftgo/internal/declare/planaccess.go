package declare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/storage/base/plural"
)

// planAccess plans users and ACLs. They go together, since ACLs decide which users are kept,
// and those decide which DENYs are kept.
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
	if hasUsers {
		existing, err := p.users(ctx)
		if err != nil {
			return err
		}
		if err := p.planUsers(ctx, guard, existing); err != nil {
			return err
		}
	}
	if hasACLs {
		p.planACLs(guard)
	}
	if len(p.plan.Changes) == before {
		return nil
	}
	// Brokers cannot validate these changes without making them, so the right is checked here.
	// Brokers before Kafka 2.8 lack the request.
	isRestricted, err := timed(ctx, func(ctx context.Context) (bool, error) { return access.IsRestricted(ctx, p.cluster) })
	if err == nil && isRestricted {
		p.refuseFor(p.plan.Changes[before].at, &operate.AdvisedError{Err: operate.WrapAnswer("change users and ACLs", kerr.ClusterAuthorizationFailed,
			"this needs the operation alter on the cluster. A super user allows it with 'kraftgo acl grant USER alter cluster'")})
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
	exists, isWanted := map[access.ACL]bool{}, map[access.ACL]bool{}
	for _, a := range g.acls {
		exists[a] = true
	}
	var added, removed []acl
	for _, a := range p.want.acls {
		// A DENY without effect is a hole, so each run reports it.
		if a.Deny || !exists[a.ACL] {
			p.noteNoEffect(g, a)
		}
		if !exists[a.ACL] && !isWanted[a.ACL] {
			p.checkHost(a)
			p.checkDeny(a)
			added = append(added, a)
		}
		isWanted[a.ACL] = true
	}
	if p.prunes(ACLs) {
		removed = p.chooseRemovals(g, isWanted)
		p.refuseInheritedRights(g)
	}
	p.plan.Refusals = append(p.plan.Refusals, g.lockouts(added, removed)...)
	for _, a := range added {
		p.add(&Change{Action: actionCreate, Kind: "acl", Name: a.ACL.String(), at: a.at, step: g.stepToAdd(a), acl: a.ACL})
	}
	for _, a := range removed {
		step := removeAllows
		if a.Deny {
			step = removeDenies
		}
		p.add(&Change{Action: actionDelete, Kind: "acl", Name: a.ACL.String(), step: step, acl: a.ACL})
	}
}

func (g *guard) stepToAdd(a acl) step {
	switch {
	case g.isOpen && a.Type == auth.Cluster:
		return closeCluster
	case a.Deny:
		return addDenies
	}
	return addAllows
}

// chooseRemovals returns the ACLs to prune, and notes why others stay that the files lack.
func (p *planner) chooseRemovals(g *guard, isWanted map[access.ACL]bool) (removed []acl) {
	kept := map[string]int{} // by reason
	for _, a := range g.acls {
		if isWanted[a] || !slices.Contains(resourceTypes, a.Type) {
			continue
		}
		reason := g.whyKeep(a.Principal)
		if reason == "" {
			removed = append(removed, acl{ACL: a})
			continue
		}
		kept[reason]++
		g.kept.acls = append(g.kept.acls, a)
		p.reportGuess(g, a.Principal)
	}
	for _, reason := range slices.Sorted(maps.Keys(kept)) {
		p.note(Place{}, "kept %s: %s", plural.Count(kept[reason], "ACL"), reason)
	}
	return slices.DeleteFunc(removed, func(a acl) bool {
		if !a.Deny {
			return false
		}
		limited := g.limitedBy(a.ACL, p.want.acls)
		if limited != "" {
			p.note(Place{}, "kept the ACL '%s': it limits %s, which is kept. It is pruned once the files have that principal with all its ACLs; "+
				"'kraftgo acl revoke' removes it at once", a.ACL, limited)
		}
		return limited != ""
	})
}

// refuseInheritedRights refuses new users that would get an ALLOW which is kept and which the files lack,
// such as one of a former administrator with the same name.
func (p *planner) refuseInheritedRights(g *guard) {
	// A mirror copies ACLs for the very users that are then created here.
	if g.mirrorOfACLs != "" || g.isUnenforced {
		return
	}
	for _, c := range p.plan.Changes {
		user := principalOf(c.Name)
		if c.step != createUsers || g.isSuperUser(user) {
			continue
		}
		i := slices.IndexFunc(g.kept.acls, func(a access.ACL) bool { return !a.Deny && (a.Principal == user || a.Principal == everyUser) })
		if i >= 0 {
			p.refuse(c.at, "the new user %s would get the ACL '%s', which the files lack and which is never pruned. List it in the files, or remove it with 'kraftgo acl revoke'", c.Name, g.kept.acls[i])
		}
	}
}

// reportGuess adds a principal that is kept to [Plan.Undecided], unless a rule keeps it.
func (p *planner) reportGuess(g *guard, principal string) {
	if g.ruleToKeep(principal) != "" {
		return
	}
	remove := "use 'kraftgo acl revoke'"
	if name, isUser := strings.CutPrefix(principal, "User:"); isUser {
		remove = fmt.Sprintf("list it under users as {name: %q, delete: true}", name)
	}
	p.plan.Undecided.addOnce(problemf(Place{}, "%s is kept on a guess. To keep it, list it and its ACLs in the files, as 'kraftgo export' prints them. To remove it, %s", principal, remove))
}

// checkHost refuses a new ACL whose host brokers would store, and never match.
func (p *planner) checkHost(a acl) {
	if !syntax.HasValidHost(a.ACL) {
		p.plan.Refusals.addOnce(problemf(a.at, "host %s: want an IP address or a network such as 10.0.0.0/8; brokers know no names of hosts", a.Host))
	}
}

// checkDeny refuses a new DENY that misses what it seems to name, unless Force allows it.
func (p *planner) checkDeny(a acl) {
	if err := syntax.CheckDenies(a.ACL); err != nil && !p.Force && syntax.HasValidHost(a.ACL) { // checkHost has that case
		before := len(p.plan.Refusals)
		p.plan.Refusals.addOnce(problemf(a.at, "%v", err))
		p.plan.losses += len(p.plan.Refusals) - before
	}
}

// noteNoEffect reports an ACL that brokers store, and never apply.
func (p *planner) noteNoEffect(g *guard, a acl) {
	for _, warning := range syntax.ACLWarnings(access.ACLSettings{IgnoresGroups: g.lacksGroups, SuperUsers: g.rules.SuperUsers}, a.ACL) {
		p.plan.Notes.addOnce(problemf(a.at, "%s", warning))
	}
}
