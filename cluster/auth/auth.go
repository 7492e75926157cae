// Package auth decides whether a principal may do an operation on a resource. It does no I/O: the
// ACLs come from a metadata image. A [Decision] names the rule that it follows, so that an operator
// can find out why a request was refused.
//
// The rules are those of Kafka's StandardAuthorizer:
//
//   - a super user may do everything;
//   - an ACL covers a resource by its name, by a prefix or by the wildcard. It applies to a request
//     if it also matches the principal (or is for all principals of that type), the host (or is for
//     all hosts) and the operation (or is for all operations);
//   - a DENY that applies takes precedence over every ALLOW;
//   - ALLOW for READ, WRITE, DELETE or ALTER implies DESCRIBE, and ALLOW for ALTER_CONFIGS implies
//     DESCRIBE_CONFIGS. A DENY implies nothing;
//   - if ACLs cover the resource and none of them applies, the request is refused;
//   - if no ACL covers the resource, the request is refused, unless allow.everyone.if.no.acl.found
//     is set.
//
// A caller may also have [Groups]. An ACL for Group:NAME then applies as one for its principal does,
// and Group:* stands for any group. A caller with [UnknownGroups] gets the DENY of every group.
package auth

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
)

// Principal is an authenticated client: a type, which is "User" nearly always, and a name.
type Principal struct{ Type, Name string }

// Anonymous is the principal of a client on a listener without authentication.
var Anonymous = Principal{Type: UserType, Name: "ANONYMOUS"}

// UserType is the type of principals that stand for users.
const UserType = "User"

// User returns the principal of a user.
func User(name string) Principal { return Principal{Type: UserType, Name: name} }

// String returns the principal as ACLs have it, such as "User:alice".
func (p Principal) String() string { return p.Type + ":" + p.Name }

// ParsePrincipal is the inverse of [Principal.String]. It returns false if there is no colon, or
// nothing before or after the colon.
func ParsePrincipal(s string) (Principal, bool) {
	kind, name, ok := strings.Cut(s, ":")
	return Principal{Type: kind, Name: name}, ok && kind != "" && name != ""
}

// Operation is what a request wants to do. It has the numbers of Kafka's AclOperation.
type Operation int8

// The operations.
const (
	OpAny           Operation = 1
	OpAll           Operation = 2
	Read            Operation = 3
	Write           Operation = 4
	Create          Operation = 5
	Delete          Operation = 6
	Alter           Operation = 7
	Describe        Operation = 8
	ClusterAction   Operation = 9
	DescribeConfigs Operation = 10
	AlterConfigs    Operation = 11
	IdempotentWrite Operation = 12
	CreateTokens    Operation = 13
	DescribeTokens  Operation = 14
	TwoPhaseCommit  Operation = 15
	operationCount            = 16
)

var operationNames = [operationCount]string{
	"UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS",
	"ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS", "TWO_PHASE_COMMIT",
}

// String returns Kafka's name of the operation.
func (o Operation) String() string { return nameOf(operationNames[:], int8(o)) }

// ParseOperation returns the operation with a name. The name may be in upper or lower case, and
// have "-", "_" or nothing between its words.
func ParseOperation(name string) (Operation, bool) {
	n, ok := numberOf(operationNames[:], name)
	return Operation(n), ok
}

// ResourceType is the type of a resource. It has the numbers of Kafka's ResourceType.
type ResourceType int8

// The resource types.
const (
	Topic           ResourceType = 2
	Group           ResourceType = 3
	Cluster         ResourceType = 4
	TransactionalID ResourceType = 5
	DelegationToken ResourceType = 6
	UserResource    ResourceType = 7
)

var resourceTypeNames = []string{"UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"}

// String returns Kafka's name of the type.
func (t ResourceType) String() string { return nameOf(resourceTypeNames, int8(t)) }

// ParseResourceType returns the type with a name. The name may be in upper or lower case, and have
// "-", "_" or nothing between its words.
func ParseResourceType(name string) (ResourceType, bool) {
	n, ok := numberOf(resourceTypeNames, name)
	return ResourceType(n), ok
}

// nameOf returns the name of a number, or UNKNOWN.
func nameOf(names []string, n int8) string {
	if n < 0 || int(n) >= len(names) {
		return names[0]
	}
	return names[n]
}

func numberOf(names []string, name string) (int8, bool) {
	name = strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	for i, n := range names[1:] {
		if n == name || strings.ReplaceAll(n, "_", "") == name {
			return int8(i + 1), true
		}
	}
	return 0, false
}

// Resource is what an operation is done on.
type Resource struct {
	Type ResourceType
	Name string
}

// ClusterResource is the only resource of type [Cluster].
var ClusterResource = Resource{Type: Cluster, Name: "kafka-cluster"}

// Caller is the client that a request comes from.
type Caller struct {
	Principal           Principal
	Host                string // an IP address, as ACLs have it
	Listener            string // the name of the listener to which the client is connected
	ClientID            string // from the request; a client can choose any text
	Mechanism           string // of the authentication: a SASL mechanism, "SSL" for a client certificate, or "" for none
	UsesDelegationToken bool   // the client authenticated with a delegation token, and may not create another
	// Groups is nil unless the client has logged in with an OAuth token, at a broker that takes groups
	// from tokens. Otherwise the client may not use delegation tokens, which would not have its groups.
	Groups *Groups `json:",omitempty"`
}

// Reason says which kind of rule a decision follows.
type Reason int8

// The reasons.
const (
	BySuperUser Reason = iota // the principal is a super user
	ByACL                     // Decision.ACL decides
	ByNoMatch                 // ACLs cover the resource, and none of them applies
	ByNoACL                   // no ACL covers the resource
)

// Decision is the result of a check.
type Decision struct {
	Allowed bool
	Reason  Reason
	ACL     *metadata.ACL // the ACL that decides; nil unless Reason is ByACL
}

// Rules are the settings of an authorizer.
type Rules struct {
	SuperUsers   map[Principal]bool // super.users
	AllowIfNoACL bool               // allow.everyone.if.no.acl.found
}

// ParseSuperUsers parses a value of super.users: principals separated by semicolons. The result bad
// is the first part that is no principal, or "" if there is none.
func ParseSuperUsers(value string) (users map[Principal]bool, bad string) {
	users = map[Principal]bool{}
	for part := range strings.SplitSeq(value, ";") {
		if part = strings.TrimSpace(part); part == "" {
			continue
		}
		p, ok := ParsePrincipal(part)
		if !ok || strings.Contains(part, ",User:") { // names may have commas, but this part has two principals
			return nil, part
		}
		users[p] = true
	}
	return users, ""
}

// Decide returns whether the caller may do an operation on a resource, and which rule decided.
func (r *Rules) Decide(m *metadata.Image, c Caller, op Operation, resource Resource) Decision {
	if _, ok := r.SuperUserOf(c); ok {
		return Decision{Allowed: true, Reason: BySuperUser}
	}
	var allow, deny *metadata.ACL
	principal := c.Principal.String()
	note := func(a *metadata.ACL) bool {
		if !matchesCaller(a, c, principal) || !matchesOperation(a, op) {
			return true
		}
		if a.Permission == PermissionDeny {
			deny = a
			return false
		}
		if allow == nil {
			allow = a
		}
		return true
	}
	covered := m.MatchingACLs(int8(resource.Type), resource.Name, principalsInACLs(principal, c.Principal.Type), note)
	if groups := c.Groups.principalsInACLs(); covered && deny == nil && len(groups) > 0 {
		m.MatchingACLs(int8(resource.Type), resource.Name, groups, note)
	}
	if covered && deny == nil && c.Groups.AreUnknown() {
		m.MatchingACLsOfPrefix(int8(resource.Type), resource.Name, groupPrefix, note)
	}
	switch {
	case deny != nil:
		return Decision{Reason: ByACL, ACL: deny}
	case allow != nil:
		return Decision{Allowed: true, Reason: ByACL, ACL: allow}
	case covered:
		return Decision{Reason: ByNoMatch}
	}
	return Decision{Allowed: r.AllowIfNoACL, Reason: ByNoACL}
}

// Allowed is Decide without the reason.
func (r *Rules) Allowed(m *metadata.Image, c Caller, op Operation, resource Resource) bool {
	return r.Decide(m, c, op, resource).Allowed
}

// Operations returns which operations the caller may do on a resource. The parameter supported has
// the operations that are checked. The parameter and the result are bit sets, as in the
// authorized-operations fields of responses: bit n stands for operation n.
func (r *Rules) Operations(m *metadata.Image, c Caller, resource Resource, supported int32) int32 {
	var out int32
	for op := range Operation(operationCount) {
		if supported&(1<<op) != 0 && r.Allowed(m, c, op, resource) {
			out |= 1 << op
		}
	}
	return out
}

// These are the permissions of ACLs, as Kafka numbers them.
const (
	PermissionDeny  = 2
	PermissionAllow = 3
)

// principalsInACLs returns, sorted, how ACLs can name a principal of a type: as itself, or as all
// principals of the type.
func principalsInACLs(principal, kind string) []string {
	all := kind + ":*"
	return slices.Compact([]string{min(principal, all), max(principal, all)})
}

// matchesCaller reports whether an ACL is for the principal and the host of a caller. The parameter
// principal is the caller's principal as text.
func matchesCaller(a *metadata.ACL, c Caller, principal string) bool {
	if a.Principal != principal && !c.Groups.matches(a) {
		kind, name, _ := strings.Cut(a.Principal, ":")
		if name != "*" || kind != c.Principal.Type {
			return false
		}
	}
	return a.Host == "*" || a.Host == c.Host || matchesAddress(a.Host, c.Host)
}

// matchesAddress reports whether the host of an ACL covers the address of a client, although the
// two texts differ. The host may be the same address in another form: Kafka writes IPv6 addresses
// in full, as 0:0:0:0:0:0:0:1 for ::1. The host may also be a network that has the address, such as
// 10.0.0.0/8 (KIP-1276).
func matchesAddress(host, address string) bool {
	isNetwork := strings.Contains(host, "/")
	if !isNetwork && !strings.Contains(host, ":") {
		return false // IPv4 addresses have one spelling
	}
	a, err := netip.ParseAddr(address)
	if err != nil {
		return false
	}
	a = a.Unmap()
	// The network interface in a link-local address (fe80::1%eth0) is compared only if the ACL
	// names one.
	withoutInterface := a.WithZone("")
	if isNetwork {
		n, err := netip.ParsePrefix(host)
		return err == nil && n.Contains(withoutInterface)
	}
	h, err := netip.ParseAddr(host)
	return err == nil && (h.Unmap() == a || h.Unmap() == withoutInterface)
}

// matchesOperation reports whether an ACL is for an operation. An ALLOW to use or change a resource
// also allows to describe the resource. An ALLOW to change its settings also allows to read them.
func matchesOperation(a *metadata.ACL, op Operation) bool {
	has := Operation(a.Operation)
	if has == op || has == OpAll {
		return true
	}
	if a.Permission != PermissionAllow {
		return false
	}
	switch op {
	case Describe:
		return has == Read || has == Write || has == Delete || has == Alter
	case DescribeConfigs:
		return has == AlterConfigs
	}
	return false
}
