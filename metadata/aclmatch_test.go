package metadata

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// MatchingACLs finds the same ACLs as a loop over all ACLs that checks each of them. The ACLs are
// for topics (resource type 2) and groups (3), and the test asks for those that cover a topic.
func TestMatchingACLs(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	randomName := func() string {
		b := make([]byte, 1+random.IntN(4))
		for i := range b {
			b[i] = "ab*"[random.IntN(3)]
		}
		return string(b)
	}
	found := 0
	for round := range 2000 {
		s := NewState()
		var all []ACL
		for range random.IntN(12) {
			a := ACL{ResourceType: int8(2 + random.IntN(2)), ResourceName: randomName(), PatternType: PatternLiteral + int8(random.IntN(2)), Principal: "User:" + randomName()[:1], Host: "*", Operation: 3, Permission: 3}
			if !slices.Contains(all, a) {
				all = append(all, a)
				btreeOf(s.image.acls).ReplaceOrInsert(&a)
			}
		}
		for range 5 {
			resource := randomName()
			var got, want []ACL
			principals := []string{"User:*", "User:" + randomName()[:1], "User:" + randomName()}
			slices.Sort(principals)
			covered, wantCovered := s.image.MatchingACLs(2, resource, principals, func(a *ACL) bool { got = append(got, *a); return true }), false
			for _, a := range all {
				literal := a.PatternType == PatternLiteral && (a.ResourceName == resource || a.ResourceName == WildcardResource)
				if a.ResourceType == 2 && (literal || a.PatternType == PatternPrefixed && strings.HasPrefix(resource, a.ResourceName)) {
					if wantCovered = true; slices.Contains(principals, a.Principal) {
						want = append(want, a)
					}
				}
			}
			order := func(a, b ACL) int { return compareACL(&a, &b) }
			slices.SortFunc(got, order)
			slices.SortFunc(want, order)
			if !slices.Equal(got, want) {
				t.Fatalf("round %d: ACLs that cover %q: got %v, want %v; all ACLs: %v", round, resource, got, want, all)
			}
			if covered != wantCovered {
				t.Fatalf("round %d: %q is covered: %t, want %t; all ACLs: %v", round, resource, covered, wantCovered, all)
			}
			found += len(got)
		}
	}
	if found < 1000 {
		t.Errorf("%d ACLs matched in all rounds; want at least 1000, or else the test checks too little", found)
	}
}

// ACLsOfPrincipal follows additions and removals, and an older image keeps its ACLs.
func TestACLsOfPrincipal(t *testing.T) {
	acl := func(principal string, resourceType int8, name string) *ACL {
		return &ACL{ResourceType: resourceType, ResourceName: name, PatternType: PatternLiteral, Principal: principal, Host: "*", Operation: 3, Permission: 3}
	}
	before := NewState().image.With(acl("User:a", 2, "x"), acl("User:b", 2, "y"), acl("User:b", 2, "z"), acl("User:b", 3, "g"), acl("User:bb", 2, "x"))
	after := before.With(&RemoveACL{*acl("User:b", 2, "y")}, acl("User:b", 2, "w"))
	for want, image := range map[string]*Image{"yz": before, "wz": after} {
		got := ""
		image.ACLsOfPrincipal("User:b", 2, func(a *ACL) { got += a.ResourceName })
		if got != want {
			t.Errorf("User:b has ACLs for the topics %q, want %q", got, want)
		}
	}
}
