package console

import (
	"maps"
	"slices"
)

// Routes returns the patterns of all routes that need a session.
func Routes() []string { return slices.Sorted(maps.Keys(pageRoutes)) }

// ChangeKinds returns the names of all kinds of changes.
func ChangeKinds() []string { return slices.Sorted(maps.Keys(changeKinds)) }
