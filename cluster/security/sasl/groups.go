package sasl

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kraftgo/kraftgo/cluster/auth"
)

// groupsOf returns the groups in a claim, which is a list of names or one name. A token without the
// claim has no groups. A claim that cannot be read completely is an error, since a group that is
// left out could be the one that a DENY is for.
func groupsOf(claims jwt.MapClaims, name string) (*auth.Groups, error) {
	// OpenID Connect Core, section 5.6.2. Microsoft Entra ID does this for users with many groups.
	elsewhere, _ := claims["_claim_names"].(map[string]any)
	if _, ok := elsewhere[name]; ok || name == "groups" && claims["hasgroups"] != nil {
		return nil, fmt.Errorf("its %s claim is not in the token, but has to be fetched; let the issuer put fewer groups into tokens", name)
	}
	claim, err := findClaim(claims, name)
	if err != nil {
		return nil, err
	}
	list, isList := claim.([]any)
	if !isList && claim != nil {
		list = []any{claim}
	}
	names := make([]string, len(list))
	for i, entry := range list {
		// The JSON decoder turns every lone surrogate into U+FFFD, and so different names into one.
		if names[i], _ = entry.(string); names[i] == "" || strings.ContainsRune(names[i], utf8.RuneError) {
			return nil, fmt.Errorf("its %s claim has a group that is empty, not a string, or not valid Unicode", name)
		}
	}
	return auth.NewGroups(names...), nil
}

// findClaim returns the claim with a name, or nil. If there is no such claim, the dots in the name
// lead into nested objects, as in realm_access.roles.
func findClaim(claims map[string]any, name string) (any, error) {
	outer, rest, isPath := strings.Cut(name, ".")
	if claim, ok := claims[name]; ok || !isPath || claims[outer] == nil {
		return claim, nil
	}
	inner, ok := claims[outer].(map[string]any)
	if !ok {
		return nil, fmt.Errorf("its %s claim is not an object with the field %s", outer, rest)
	}
	return findClaim(inner, rest)
}
