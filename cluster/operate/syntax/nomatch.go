package syntax

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kraftgo/kraftgo/cluster/auth"
	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/metadata/config"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

// This file finds the ACLs and quotas that brokers store, and that do not match what they seem to.

const starRule = "A * is a wildcard only by itself, or at the end of a resource's name"

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// ACLWarnings returns a sentence for each ACL that does not match what it seems to. ACLs that differ
// only in their operations share one.
func ACLWarnings(settings access.ACLSettings, list ...access.ACL) (warnings []string) {
	for _, a := range list {
		if a.Operation != auth.OpAll && !slices.Contains(OperationsOn[a.Type], a.Operation) {
			warnings = append(warnings, fmt.Sprintf("the ACL '%s' has no effect: brokers never check %s on a %s", a, access.CommandWord(a.Operation), access.CommandWord(a.Type)))
		}
		permission := "ALLOW"
		if a.Deny {
			permission = "DENY"
		}
		why := whyNoResource(a)
		if why == "" {
			why = whyNoClient(settings, a)
		}
		if why != "" {
			warnings = append(warnings, fmt.Sprintf("the %s for %s on %s %s", permission, escape.Name(a.Principal), a.ResourceText(), why))
		}
	}
	return slices.Compact(warnings)
}

// HasValidHost reports whether the host of an ACL is an address, a network or the wildcard.
func HasValidHost(a access.ACL) bool {
	_, err := ParseHost("--host", a.Host, true)
	return err == nil || a.Host == access.AnyHost
}

// whyNoResource returns why an ACL misses the resources that it seems to name, as the end of a sentence, or "".
func whyNoResource(a access.ACL) string {
	switch {
	case a.Name == "*" && !a.Prefix:
		return ""
	case a.Type == auth.Topic && !topicName.MatchString(a.Name):
		return "can never match, since a topic's name has only letters, digits and . _ - and at most 249 of them. " + starRule
	case a.Type == auth.UserResource && !a.Prefix && !strings.Contains(a.Name, ":"):
		return "can never match, since the owner of tokens is written as User:NAME"
	case strings.Contains(strings.TrimSuffix(a.Name, "*"), "*"):
		return "matches only a name that has the character * in it. " + starRule
	}
	return doubtName(a.Name)
}

// whyNoClient is whyNoResource for the principal and the host.
func whyNoClient(settings access.ACLSettings, a access.ACL) string {
	const spelling = "a user is written as User:NAME, and a group is written as Group:NAME"
	kind, name, _ := strings.Cut(a.Principal, ":")
	principal, _ := auth.ParsePrincipal(a.Principal) // a malformed one is no super user
	switch {
	case kind != auth.UserType && kind != auth.GroupType:
		return "can never match in kraftgo, which gives no client this type of principal; " + spelling
	case beginsWithType(name):
		return "matches only the name " + escape.Name(name) + ", with its colon; " + spelling
	case !HasValidHost(a):
		return "can never match, since brokers know no names of hosts"
	case kind == auth.GroupType && settings.IgnoresGroups:
		return "can never match, since the brokers have no " + config.GroupsClaim
	case a.Deny && settings.SuperUsers[principal]:
		return "has no effect, since a super user may do everything"
	case name != "*" && strings.Contains(name, "*"):
		return "matches only a name that has the character * in it. " + starRule
	}
	return doubtName(name)
}

func beginsWithType(name string) bool {
	lower := strings.ToLower(name)
	return strings.HasPrefix(lower, "user:") || strings.HasPrefix(lower, "group:")
}

// doubtName is for names that may have any characters.
func doubtName(name string) string {
	switch {
	case strings.Contains(name, ",") && !strings.Contains(name, "="): // the subject of a certificate has both
		return "matches only a name that has a comma in it; each name needs a rule of its own"
	case name != strings.TrimSpace(name):
		return "matches only a name that begins or ends with a blank"
	}
	return ""
}

// QuotaWarnings returns a sentence for each name of a quota that does not match the clients that it seems to.
func QuotaWarnings(entity access.QuotaEntity) (warnings []string) {
	for _, part := range []string{access.QuotaUser, access.QuotaClientID} {
		name := entity[part]
		if name == nil {
			continue
		}
		why := doubtName(*name)
		if strings.Contains(*name, "*") {
			why = "matches only a name that has the character * in it; quotas have defaults, and no wildcards"
		} else if part == access.QuotaUser && beginsWithType(*name) {
			why = "matches only that name, with its colon; a quota names one user, without a type"
		}
		if why != "" {
			warnings = append(warnings, fmt.Sprintf("the quota for %s %s %s", part, escape.Name(*name), why))
		}
	}
	return warnings
}

// CheckDenies refuses a DENY that is written so that it misses what it seems to name. Its author would take
// the resource for protected.
func CheckDenies(list ...access.ACL) error {
	denies := slices.DeleteFunc(slices.Clone(list), func(a access.ACL) bool { return !a.Deny })
	if warnings := ACLWarnings(access.ACLSettings{}, denies...); len(warnings) > 0 {
		return fmt.Errorf("%s. Correct it, or add it as it is with --force", warnings[0])
	}
	return nil
}
