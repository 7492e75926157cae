package console

import (
	"maps"
	"slices"
	"strings"
)

// Routes returns the patterns of all routes that need a session.
func Routes() []string { return slices.Sorted(maps.Keys(pageRoutes)) }

// ChangeKinds returns the names of all kinds of changes.
func ChangeKinds() []string { return slices.Sorted(maps.Keys(changeKinds)) }

// Grants returns the rights that the console names for a route, or for a kind of change.
func Grants(name string) []string {
	return strings.Split(pageGrants[name]+changeKinds[name].grant, "; ")
}
