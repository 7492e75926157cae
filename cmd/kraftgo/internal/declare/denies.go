package declare

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
)

// This file finds the DENYs that must not be pruned.

// leftovers are the users and ACLs that stay although the files lack them. Without a DENY that limits
// them, they would have a right that neither the cluster nor the files gave.
type leftovers struct {
	users []string // principals
	acls  []access.ACL
}

// limitedBy returns the principal of a leftover that a DENY limits, or "".
func (g *guard) limitedBy(deny access.ACL, wanted []acl) string {
	for _, a := range g.kept.acls {
		if !g.isSuperUser(a.Principal) && mayShareCaller(deny.Principal, a.Principal) && overrides(deny, a) {
			return a.Principal
		}
	}
	for _, user := range g.kept.users {
		// A login with a password has no groups.
		appliesToUser := func(a access.ACL) bool { return a.Principal == user || a.Principal == everyUser }
		if g.isSuperUser(user) || !appliesToUser(deny) {
			continue
		}
		if g.rules.AllowIfNoACL || slices.ContainsFunc(wanted, func(a acl) bool { return appliesToUser(a.ACL) && overrides(deny, a.ACL) }) {
			return user
		}
	}
	return ""
}

// mayShareCaller reports whether ACLs for two principals can apply to one client. Any user may be in any groups.
func mayShareCaller(a, b string) bool {
	areUsers := strings.HasPrefix(a, "User:") && strings.HasPrefix(b, "User:")
	return !areUsers || a == b || a == everyUser || b == everyUser
}

// overrides reports whether a DENY forbids a part of what another ACL allows, if both apply to a client.
func overrides(deny, allow access.ACL) bool {
	sharesResource := deny.Type == allow.Type && (coversName(deny, allow.Name) || coversName(allow, deny.Name))
	return !allow.Deny && sharesResource && sharesOperation(deny.Operation, allow.Operation) && mayShareAddress(deny.Host, allow.Host)
}

func coversName(a access.ACL, name string) bool {
	if a.Prefix {
		return strings.HasPrefix(name, a.Name)
	}
	return a.Name == "*" || a.Name == name
}

// impliedBy has the operations whose ALLOW also allows another one.
var impliedBy = map[auth.Operation][]auth.Operation{
	auth.Describe:        {auth.Read, auth.Write, auth.Delete, auth.Alter},
	auth.DescribeConfigs: {auth.AlterConfigs},
}

func sharesOperation(denied, allowed auth.Operation) bool {
	return denied == allowed || denied == auth.OpAll || allowed == auth.OpAll || slices.Contains(impliedBy[denied], allowed)
}

func mayShareAddress(a, b string) bool {
	x, y := networkOf(a), networkOf(b)
	return !x.IsValid() || !y.IsValid() || x.Overlaps(y)
}

// networkOf returns the addresses of an ACL's host. The result is not valid for "*".
func networkOf(host string) netip.Prefix {
	if address, err := netip.ParseAddr(host); err == nil {
		return netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
	}
	network, _ := netip.ParsePrefix(host)
	return network
}
