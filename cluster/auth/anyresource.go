package auth

import "github.com/kraftgo/kraftgo/metadata"

// AllowedOnAny reports whether the caller may do an operation on at least one resource of a type,
// whether or not that resource exists. A producer that may write to some topic, for example, gets a
// producer id.
func (r *Rules) AllowedOnAny(m *metadata.Image, c Caller, op Operation, resourceType ResourceType) bool {
	// For a resource that no ACL covers, Allowed returns true if the caller is a super user, or if
	// allow.everyone.if.no.acl.found is set. It is unlikely that an ACL covers the name "hardcode".
	// Kafka uses the same name here.
	if r.Allowed(m, c, op, Resource{Type: resourceType, Name: "hardcode"}) {
		return true
	}
	principal := c.Principal.String()
	var allowed []*metadata.ACL
	deniedNames, deniedPrefixes := map[string]bool{}, map[string]bool{}
	note := func(a *metadata.ACL) {
		// As in Kafka, an ACL counts here only if it is for the operation itself or for all
		// operations, and not if it is for an operation that implies this one.
		if !matchesCaller(a, c, principal) || Operation(a.Operation) != op && Operation(a.Operation) != OpAll {
			return
		}
		switch {
		case a.Permission == PermissionAllow:
			allowed = append(allowed, a)
		case a.PatternType == metadata.PatternPrefixed:
			deniedPrefixes[a.ResourceName] = true
		default:
			deniedNames[a.ResourceName] = true
		}
	}
	for _, p := range append(principalsInACLs(principal, c.Principal.Type), c.Groups.principalsInACLs()...) {
		m.ACLsOfPrincipal(p, int8(resourceType), note)
	}
	if c.Groups.AreUnknown() {
		m.ACLsOfPrefix(groupPrefix, func(a *metadata.ACL) {
			if a.ResourceType == int8(resourceType) {
				note(a)
			}
		})
	}
	if deniedNames[metadata.WildcardResource] {
		return false
	}
	for _, a := range allowed {
		literal := a.PatternType == metadata.PatternLiteral
		if literal && a.ResourceName == metadata.WildcardResource {
			return true
		}
		if !(literal && deniedNames[a.ResourceName]) && !hasPrefixIn(deniedPrefixes, a.ResourceName) {
			return true
		}
	}
	return false
}

// hasPrefixIn reports whether a name, or one of its prefixes, is in a set.
func hasPrefixIn(prefixes map[string]bool, name string) bool {
	if len(prefixes) == 0 {
		return false
	}
	for i := 1; i <= len(name); i++ {
		if prefixes[name[:i]] {
			return true
		}
	}
	return false
}
