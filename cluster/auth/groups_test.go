package auth

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

func TestACLsApplyToGroups(t *testing.T) {
	for _, c := range []struct {
		acls      string // + allows, and - denies
		groups    *Groups
		isAllowed bool
	}{
		{"+Group:a", NewGroups("a"), true},
		{"+Group:z +Group:b", NewGroups("z", "c", "a", "a"), true},
		{"+Group:a", NewGroups("A", "ab", "b"), false},
		{"+Group:a", NewGroups(), false},
		{"+Group:a", nil, false},
		{"+Group:alice", NewGroups(), false},
		{"+User:a", NewGroups("a"), false},
		{"+User:bob", NewGroups("*", "User:bob"), false},
		{"+Group:a", NewGroups("*"), false},
		{"+Group:*", NewGroups("!"), true},
		{"+Group:*", NewGroups(), false},
		{"+Group:*", nil, false},
		{"+User:alice -Group:b", NewGroups("a", "b"), false},
		{"+Group:a -Group:b", NewGroups("a", "b"), false},
		{"-Group:a +Group:b", NewGroups("a", "b"), false},
		{"+Group:a -User:alice", NewGroups("a"), false},
		{"+User:* -Group:*", NewGroups("a"), false},
		{"+User:* -Group:*", nil, true},
		{"+User:alice -Group:b", NewGroups("a"), true},
		{"-Group:admins", NewGroups("admins"), true}, // a super user
		{"+User:alice -Group:b", NewGroups(), true},
		{"+User:alice -Group:b", UnknownGroups(), false},
		{"+User:* +Group:a -Group:*", UnknownGroups(), false},
		{"+User:alice +Group:a -User:bob -Groups:a -Bot:a", UnknownGroups(), true},
		{"+Group:a +Group:*", UnknownGroups(), false},
	} {
		var acls []metadata.ACL
		for word := range strings.FieldsSeq(c.acls) {
			a := metadata.ACL{ResourceType: int8(Topic), ResourceName: "orders", PatternType: metadata.PatternLiteral, Principal: word[1:], Host: "*", Operation: int8(Write), Permission: PermissionAllow}
			if word[0] == '-' {
				a.ResourceName, a.PatternType, a.Permission = "ord", metadata.PatternPrefixed, PermissionDeny
			}
			acls = append(acls, a)
		}
		rules := Rules{SuperUsers: map[Principal]bool{{GroupType, "admins"}: true, User("b"): true}}
		image, caller := imageOf(t, acls...), Caller{Principal: User("alice"), Groups: c.groups}
		onOne, onAny := rules.Allowed(image, caller, Write, Resource{Topic, "orders"}), rules.AllowedOnAny(image, caller, Write, Topic)
		if onOne != c.isAllowed || onAny != c.isAllowed {
			t.Errorf("ACLs %s, groups %q: allowed on the topic is %t, and on any %t; want %t", c.acls, c.groups.Names(), onOne, onAny, c.isAllowed)
		}
	}
}

// The schema registry forwards its callers as JSON.
func TestGroupsSurviveJSON(t *testing.T) {
	for _, groups := range []*Groups{nil, UnknownGroups(), NewGroups("unknown"), NewGroups(), NewGroups("b", `a,"`)} {
		var got Caller
		text, err := json.Marshal(Caller{Groups: groups})
		if err != nil || json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got.Groups, groups) {
			t.Errorf("%s gives the groups %+v and the error %v, want %+v", text, got.Groups, err, groups)
		}
	}
}
