package declare

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/metadata"
)

// This file finds changes of ACLs after which the caller could not apply the files again.

// managingOperations are those that a run needs, by the type of resource.
var managingOperations = map[auth.ResourceType][]auth.Operation{
	auth.Cluster: {auth.Alter, auth.Describe, auth.AlterConfigs, auth.DescribeConfigs},
	auth.Topic:   {auth.Describe, auth.DescribeConfigs, auth.Create, auth.Alter, auth.AlterConfigs},
	auth.Group:   {auth.DescribeConfigs, auth.AlterConfigs},
}

// lockouts returns a refusal if the changes take one of managingOperations away from the caller. If
// the caller is not known, that holds for each principal that it could be. The caller's address is
// not known either, so all addresses in ACLs are tried.
func (g *guard) lockouts(added, removed []acl) Problems {
	if len(added)+len(removed) == 0 {
		return nil
	}
	isRemoved := map[access.ACL]bool{}
	for _, a := range removed {
		isRemoved[a.ACL] = true
	}
	next := slices.DeleteFunc(slices.Clone(g.acls), func(a access.ACL) bool { return isRemoved[a] })
	for _, a := range added {
		next = append(next, a.ACL)
	}
	before, beforeErr := imageOf(g.acls)
	after, afterErr := imageOf(next)
	if err := cmp.Or(beforeErr, afterErr); err != nil {
		return Problems{problemf(Place{}, "could not check the ACLs: %v", err)}
	}
	for _, principal := range g.possibleCallers() {
		// A DENY for a prefix may take away a right on a longer name, so the caller's own ACLs count too.
		suspects := slices.Concat(added, removed)
		for _, a := range g.acls {
			if a.Principal == principal {
				suspects = append(suspects, acl{ACL: a})
			}
		}
		for _, host := range hostsOf(principal, slices.Concat(g.acls, next)) {
			caller := auth.Caller{Host: host}
			caller.Principal, _ = auth.ParsePrincipal(principal)
			// A caller that changes ACLs without this right is a super user whose name is not reported.
			if !g.rules.Allowed(before, caller, auth.Alter, auth.ClusterResource) {
				continue
			}
			if problem, ok := g.findLostRight(caller, before, after, suspects); ok {
				return Problems{problem}
			}
		}
	}
	return nil
}

func (g *guard) possibleCallers() []string {
	if g.caller != "" {
		return []string{g.caller}
	}
	// everyUser stands for a user without ACLs of its own.
	return append(slices.Sorted(maps.Keys(g.isAdministrator)), everyUser)
}

// hostsOf returns an address for each host in the ACLs that apply to a principal, and "" for all others.
func hostsOf(principal string, list []access.ACL) []string {
	hosts := map[string]bool{"": true}
	for _, a := range list {
		if a.Host == access.AnyHost || a.Principal != principal && a.Principal != everyUser {
			continue
		}
		if network, err := netip.ParsePrefix(a.Host); err == nil {
			a.Host = network.Addr().String()
		}
		hosts[a.Host] = true
	}
	return slices.Sorted(maps.Keys(hosts))
}

// findLostRight looks at the resources of some ACLs.
func (g *guard) findLostRight(caller auth.Caller, before, after *metadata.Image, suspects []acl) (_ Problem, ok bool) {
	for _, a := range suspects {
		// With allow.everyone.if.no.acl.found, any first ACL closes its resource to other users.
		// That is its purpose, and is refused only for the cluster.
		rules := g.rules
		rules.AllowIfNoACL = rules.AllowIfNoACL && a.Type == auth.Cluster
		resource := auth.Resource{Type: a.Type, Name: a.Name}
		for _, op := range managingOperations[a.Type] {
			if !rules.Allowed(before, caller, op, resource) || rules.Allowed(after, caller, op, resource) {
				continue
			}
			next := "Allow it in the files"
			if decision := rules.Decide(after, caller, op, resource); decision.ACL != nil {
				next = "Leave the DENY out"
				if i := slices.IndexFunc(suspects, func(c acl) bool { return *recordOf(c.ACL) == *decision.ACL }); i >= 0 {
					a.at = suspects[i].at
				}
			}
			return problemf(a.at, "these ACLs could lock this command out: %s would lose the operation %s on %s. %s, or make the change with 'kraftgo acl'",
				caller.Principal, access.CommandWord(op), a.ResourceText(), next), true
		}
	}
	return Problem{}, false
}

func recordOf(a access.ACL) *metadata.ACL {
	out := &metadata.ACL{
		ResourceType: int8(a.Type), ResourceName: a.Name, PatternType: metadata.PatternLiteral,
		Principal: a.Principal, Host: a.Host, Operation: int8(a.Operation), Permission: auth.PermissionAllow,
	}
	if a.Prefix {
		out.PatternType = metadata.PatternPrefixed
	}
	if a.Deny {
		out.Permission = auth.PermissionDeny
	}
	return out
}

// imageOf returns the metadata of a cluster that has only these ACLs, for the rules of package auth.
func imageOf(list []access.ACL) (*metadata.Image, error) {
	records := make([]metadata.Record, len(list))
	for i, a := range list {
		records[i] = recordOf(a)
	}
	state := metadata.NewState()
	_, err := state.Apply(1, 1, metadata.Command{Term: 1, Records: records})
	return state.Image(), err
}
