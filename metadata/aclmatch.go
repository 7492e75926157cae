package metadata

import (
	"math"
	"slices"
	"strings"
)

// The pattern types of ACLs, as Kafka numbers them.
const (
	PatternLiteral  int8 = 3
	PatternPrefixed int8 = 4
)

// WildcardResource is the resource name of a literal ACL that covers every resource of its type.
const WildcardResource = "*"

// MatchingACLs calls f for every ACL of the given principals that covers a resource, until f returns
// false. These are the literal ACLs with the resource's name, the literal ACLs with the name
// [WildcardResource], and the prefixed ACLs whose name is a prefix of the resource's name. It
// reports whether any ACL covers the resource, of whatever principal. The principals must be sorted.
//
// Besides these ACLs, MatchingACLs reads only a few for each prefix of the resource's name. So its
// cost depends neither on the ACLs for other resources, nor on those of other principals.
func (m *Image) MatchingACLs(resourceType int8, name string, principals []string, f func(*ACL) bool) (covered bool) {
	m.visitPatterns(resourceType, name, func(name string, pattern int8) (wantsMore bool) {
		exists, wantsMore := m.aclsOfPattern(resourceType, name, pattern, principals, f)
		covered = covered || exists
		return wantsMore
	})
	return covered
}

// MatchingACLsOfPrefix is [Image.MatchingACLs] for all principals with a prefix, such as "Group:".
func (m *Image) MatchingACLsOfPrefix(resourceType int8, name, prefix string, f func(*ACL) bool) {
	m.visitPatterns(resourceType, name, func(name string, pattern int8) bool {
		wantsMore := true
		from := &ACL{ResourceType: resourceType, ResourceName: name, PatternType: pattern, Principal: prefix}
		btreeOf(m.acls).AscendGreaterOrEqual(from, func(a *ACL) bool {
			if a.ResourceType != resourceType || a.ResourceName != name || a.PatternType != pattern || !strings.HasPrefix(a.Principal, prefix) {
				return false
			}
			wantsMore = f(a)
			return wantsMore
		})
		return wantsMore
	})
}

// visitPatterns calls visit for each pattern whose ACLs would cover a resource, until it returns false.
func (m *Image) visitPatterns(resourceType int8, name string, visit func(name string, pattern int8) bool) {
	if name != WildcardResource && !visit(WildcardResource, PatternLiteral) || !visit(name, PatternLiteral) {
		return
	}
	// The ACLs of a resource type are sorted by name, so all prefixes of the resource's name come
	// before it. The loop goes down through the names in the ACLs. Each round finds the greatest
	// name that is not above bound, and then lowers bound.
	//
	//   - If the found name is a prefix of the resource's name, visit is called for the prefixed ACLs
	//     with the found name. The new bound is the found name without its last byte.
	//   - If not, the new bound is the common prefix of the found name and the resource's name.
	//     Longer prefixes of the resource's name can be left out. They are greater than the found
	//     name, so the round would have found them if an ACL had them.
	//
	// For example, the resource is abcd, and the ACLs have the names a, ab and abba. The first
	// round finds abba, and the new bound is ab. The next rounds find ab and a.
	for bound := name; ; {
		var greatest string
		found := false
		last := &ACL{ResourceType: resourceType, ResourceName: bound, PatternType: math.MaxInt8}
		btreeOf(m.acls).DescendLessOrEqual(last, func(a *ACL) bool {
			greatest, found = a.ResourceName, a.ResourceType == resourceType
			return false
		})
		if !found {
			return
		}
		shared := commonPrefixLength(greatest, name)
		if shared == len(greatest) {
			if !visit(greatest, PatternPrefixed) || shared == 0 {
				return
			}
			shared--
		}
		bound = name[:shared]
	}
}

// aclsOfPattern calls f for the ACLs of the principals with exactly this resource type, name and
// pattern type, until f returns false. The result exists says whether any principal has such an
// ACL, and wantsMore is false if f has returned false.
func (m *Image) aclsOfPattern(resourceType int8, name string, pattern int8, principals []string, f func(*ACL) bool) (exists, wantsMore bool) {
	from := &ACL{ResourceType: resourceType, ResourceName: name, PatternType: pattern, Operation: math.MinInt8, Permission: math.MinInt8}
	// The ACLs of a pattern are sorted by principal. At an ACL of another principal, the search
	// begins again at the next of the given ones.
	wantsMore = true
	for skips := true; skips; {
		skips = false
		btreeOf(m.acls).AscendGreaterOrEqual(from, func(a *ACL) bool {
			if a.ResourceType != resourceType || a.ResourceName != name || a.PatternType != pattern {
				return false
			}
			exists = true
			next, isWanted := slices.BinarySearch(principals, a.Principal)
			if isWanted {
				wantsMore = f(a)
				return wantsMore
			}
			if skips = next < len(principals); skips {
				from.Principal = principals[next]
			}
			return false
		})
	}
	return exists, wantsMore
}

// lessByPrincipal orders ACLs by their principal, and then as compareACL does.
func lessByPrincipal(a, b *ACL) bool {
	if c := strings.Compare(a.Principal, b.Principal); c != 0 {
		return c < 0
	}
	return compareACL(a, b) < 0
}

// ACLsOfPrincipal calls f for every ACL of a principal and a resource type.
func (m *Image) ACLsOfPrincipal(principal string, resourceType int8, f func(*ACL)) {
	btreeOf(m.aclsByPrincipal).AscendGreaterOrEqual(&ACL{Principal: principal, ResourceType: resourceType, PatternType: math.MinInt8}, func(a *ACL) bool {
		if a.Principal != principal || a.ResourceType != resourceType {
			return false
		}
		f(a)
		return true
	})
}

// ACLsOfPrefix calls f for every ACL whose principal has a prefix, such as "Group:".
func (m *Image) ACLsOfPrefix(prefix string, f func(*ACL)) {
	btreeOf(m.aclsByPrincipal).AscendGreaterOrEqual(&ACL{Principal: prefix}, func(a *ACL) bool {
		if !strings.HasPrefix(a.Principal, prefix) {
			return false
		}
		f(a)
		return true
	})
}

// ACLsOfType calls f for every ACL of a resource type, until f returns false.
func (m *Image) ACLsOfType(resourceType int8, f func(*ACL) bool) {
	btreeOf(m.acls).AscendGreaterOrEqual(&ACL{ResourceType: resourceType, PatternType: math.MinInt8}, func(a *ACL) bool {
		return a.ResourceType == resourceType && f(a)
	})
}

// commonPrefixLength returns the length of the longest common prefix of two strings, in bytes.
func commonPrefixLength(a, b string) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}
