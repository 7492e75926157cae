package config

import "strings"

// IgnoredNames returns the names and prefixes of ignoredNames.
func IgnoredNames() (names []string) {
	for _, group := range ignoredNames {
		names = append(names, strings.Fields(group.names)...)
	}
	return names
}

// AllSettings has the settings of all scopes.
var AllSettings = allSettings
