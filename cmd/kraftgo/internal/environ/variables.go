package environ

import (
	"runtime"
	"slices"
	"strings"
)

// NonSettingVariables are the environment variables of kraftgo that are not settings of a node.
var NonSettingVariables = []string{"KRAFTGO_BOOTSTRAP_SERVER", "KRAFTGO_COMMAND_CONFIG", "KRAFTGO_PROFILE", TokenVariable}

// TokenVariable is the environment variable from which 'kraftgo join' and 'kraftgo run' read a
// token.
const TokenVariable = "KRAFTGO_TOKEN"

// Variables are environment variables, each as NAME=VALUE.
type Variables []string

// Lookup returns the value of a variable, as [os.LookupEnv] does.
func (v Variables) Lookup(name string) (value string, isSet bool) {
	for _, variable := range v {
		if hasName(variable, name) {
			_, value, _ = strings.Cut(variable, "=")
			return value, true
		}
	}
	return "", false
}

// Get returns the value of a variable, or "" if it is not set.
func (v Variables) Get(name string) string {
	value, _ := v.Lookup(name)
	return value
}

// Without returns a copy in which a variable is not set.
func (v Variables) Without(name string) Variables {
	return slices.DeleteFunc(slices.Clone(v), func(variable string) bool { return hasName(variable, name) })
}

// hasName reports whether NAME=VALUE has the given name. Windows ignores the case of names.
func hasName(variable, name string) bool {
	own, _, hasValue := strings.Cut(variable, "=")
	if !hasValue || name == "" {
		return false
	}
	if runtime.GOOS == "windows" {
		return strings.EqualFold(own, name)
	}
	return own == name
}
