package auth

import (
	"fmt"
	"testing"

	"github.com/kraftgo/kraftgo/metadata"
)

// BenchmarkCheck measures the checks of one user, while other users have an ACL each.
func BenchmarkCheck(b *testing.B) {
	for _, shape := range []string{"wildcard", "literal", "prefixed"} {
		for _, users := range []int{1000, 10_000, 100_000} {
			acls := make([]metadata.ACL, users)
			for i := range acls {
				acls[i] = metadata.ACL{
					ResourceType: int8(Topic), ResourceName: fmt.Sprint("topic-", i), PatternType: metadata.PatternLiteral,
					Principal: fmt.Sprint("User:u", i), Host: "*", Operation: int8(Write), Permission: PermissionAllow,
				}
				switch shape {
				case "wildcard":
					acls[i].ResourceName = metadata.WildcardResource
				case "prefixed":
					acls[i].PatternType = metadata.PatternPrefixed
				}
			}
			image, rules, caller := imageOf(b, acls...), &Rules{}, Caller{Principal: User("u500"), Host: "10.0.0.1"}
			for name, check := range map[string]func() bool{
				"allowed":   func() bool { return rules.Allowed(image, caller, Write, Resource{Topic, "topic-500"}) },
				"refused":   func() bool { return !rules.Allowed(image, caller, Read, Resource{Topic, "topic-500"}) },
				"any topic": func() bool { return rules.AllowedOnAny(image, caller, Write, Topic) },
			} {
				b.Run(fmt.Sprintf("%s/%s/%d", shape, name, users), func(b *testing.B) {
					for b.Loop() {
						if !check() {
							b.Fatal("the check has the wrong result")
						}
					}
				})
			}
		}
	}
}
