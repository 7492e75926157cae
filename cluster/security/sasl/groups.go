package sasl

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// GroupsClaim says how the groups of a user are read from its token.
type GroupsClaim struct {
	Name      string // "": clients have no groups
	Delimiter string // at which a string is split, or "space"; "": a string is one name
	// IsAbsenceUnknown reports whether a token without the claim has [auth.UnknownGroups]. Nil or false: it has none.
	IsAbsenceUnknown func() bool
}

// read returns the groups in the claim, which is a list of names or a string. A claim that cannot be
// read completely is an error, since a group that is left out could be the one that a DENY is for.
func (c GroupsClaim) read(claims jwt.MapClaims) (*auth.Groups, error) {
	name := c.Name
	// OpenID Connect Core, section 5.6.2. Microsoft Entra ID does this for users with many groups.
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	if _, ok := elsewhere[name]; ok || name == "groups" && claims["hasgroups"] != nil {
		return nil, fmt.Errorf("its %s claim is not in the token, but has to be fetched; let the issuer put fewer groups into tokens", name)
	}
	claim, err := findClaim(claims, name)
	if err != nil {
		return nil, err
	}
	if claim == nil && c.IsAbsenceUnknown != nil && c.IsAbsenceUnknown() {
		return auth.UnknownGroups(), nil
	}
	list := c.entriesOf(claim)
	names := make([]string, len(list))
	for i, entry := range list {
		// The JSON decoder turns every lone surrogate into U+FFFD, and so different names into one.
		if names[i], _ = entry.(string); names[i] == "" || strings.ContainsRune(names[i], utf8.RuneError) {
			return nil, fmt.Errorf("its %s claim has a group that is empty, not a string, or not valid Unicode", name)
		}
	}
	return auth.NewGroups(names...), nil
}

// entriesOf returns the parts of a claim that should each be the name of a group.
func (c GroupsClaim) entriesOf(claim any) (entries []any) {
	if list, isList := claim.([]any); isList || claim == nil {
		return list
	}
	text, isText := claim.(string)
	if !isText || c.Delimiter == "" {
		return []any{claim}
	}
	delimiter := c.Delimiter
	if delimiter == "space" { // a file of properties drops a space at the start of a value
		delimiter = " "
	}
	for part := range strings.SplitSeq(text, delimiter) {
		if part = strings.TrimSpace(part); part != "" {
			entries = append(entries, part)
		}
	}
	return entries
}

// findClaim returns the claim with a name, or nil. If there is no such claim, a dot in the name leads into a nested object, as in
// realm_access.roles. An object's name may have dots too, as in resource_access.kafka.example.com.roles, so each dot is tried.
func findClaim(claims map[string]any, name string) (any, error) {
	if claim, ok := claims[name]; ok {
		return claim, nil
	}
	for i := range len(name) {
		outer, rest := name[:i], name[i+1:]
		if name[i] != '.' || claims[outer] == nil {
			continue
		}
		inner, ok := claims[outer].(map[string]any)
		if !ok {
			return nil, fmt.Errorf("its %s claim is not an object with the field %s", outer, rest)
		}
		if claim, err := findClaim(inner, rest); claim != nil || err != nil {
			return claim, err
		}
	}
	return nil, nil
}
