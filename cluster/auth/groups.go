package auth

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/metadata"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// GroupType is the type of principals that stand for groups of users. These are not consumer groups.
const GroupType = "Group"

const (
	groupPrefix = GroupType + ":"
	everyGroup  = groupPrefix + "*"
)

// Groups are the groups of users that a client's OAuth token names. The list may be empty. A nil
// pointer stands for a login that cannot have groups. Groups are immutable.
type Groups struct {
	names []string // sorted
	// principals are sorted, and are all that an ACL can have to name one of the groups.
	principals []string
	areUnknown bool
}

// UnknownGroupsRule explains a refusal to a client that may have [UnknownGroups].
const UnknownGroupsRule = "No grant overrides a DENY, which the audit log would name. With " + config.UnknownGroupsDeny +
	", a token gets the DENY of every group until its provider adds the claim for groups"

// UnknownGroups returns the groups of a token that does not say which it has. Users choose the scopes of
// their tokens, and so could hide a group. Therefore every DENY for a group applies, and no ALLOW.
func UnknownGroups() *Groups { return &Groups{areUnknown: true} }

// AreUnknown reports whether the groups are from [UnknownGroups].
func (g *Groups) AreUnknown() bool { return g != nil && g.areUnknown }

// HasGroupDeny reports whether any group has a DENY.
func HasGroupDeny(m *metadata.Image) (found bool) {
	m.ACLsOfPrefix(groupPrefix, func(a *metadata.ACL) { found = found || a.Permission == PermissionDeny })
	return found
}

// NewGroups returns the groups with these names. The result is never nil.
func NewGroups(names ...string) *Groups {
	g := &Groups{names: slices.Compact(slices.Sorted(slices.Values(names)))}
	if len(names) == 0 {
		return g
	}
	g.principals = []string{everyGroup}
	for _, name := range g.names {
		g.principals = append(g.principals, groupPrefix+name)
	}
	slices.Sort(g.principals)
	g.principals = slices.Compact(g.principals)
	return g
}

// Names returns the names of the groups, sorted. The caller must not change them.
func (g *Groups) Names() []string {
	if g == nil {
		return nil
	}
	return g.names
}

func (g *Groups) principalsInACLs() []string {
	if g == nil {
		return nil
	}
	return g.principals
}

// matches reports whether an ACL is for one of the groups.
func (g *Groups) matches(a *metadata.ACL) bool {
	if g == nil || !strings.HasPrefix(a.Principal, groupPrefix) {
		return false
	}
	if g.areUnknown {
		return a.Permission == PermissionDeny
	}
	_, found := slices.BinarySearch(g.principals, a.Principal)
	return found
}

const unknownInJSON = `"unknown"`

// MarshalJSON implements [json.Marshaler], with a list of the names, or a string if these are unknown.
func (g *Groups) MarshalJSON() ([]byte, error) {
	if g.areUnknown {
		return []byte(unknownInJSON), nil
	}
	return json.Marshal(append([]string{}, g.names...))
}

// UnmarshalJSON implements [json.Unmarshaler].
func (g *Groups) UnmarshalJSON(text []byte) error {
	if string(text) == unknownInJSON {
		*g = *UnknownGroups()
		return nil
	}
	var names []string
	if err := json.Unmarshal(text, &names); err != nil {
		return err
	}
	*g = *NewGroups(names...)
	return nil
}

// SuperUserOf returns the entry of super.users that a caller matches: its principal, or one of its
// groups. The result ok is false if the caller is no super user.
func (r *Rules) SuperUserOf(c Caller) (_ Principal, ok bool) {
	if r.SuperUsers[c.Principal] {
		return c.Principal, true
	}
	for _, name := range c.Groups.Names() {
		if group := (Principal{Type: GroupType, Name: name}); r.SuperUsers[group] {
			return group, true
		}
	}
	return Principal{}, false
}
