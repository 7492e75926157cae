package cmdline

import (
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// repeated is the value of a flag that may be given several times. The library's own type for such
// flags splits a value at its commas, which are common in settings (cleanup.policy=compact,delete).
type repeated struct{ values []string }

// Set implements cli.Generic.
func (r *repeated) Set(v string) error {
	r.values = append(r.values, v)
	return nil
}

// String implements cli.Generic.
func (r *repeated) String() string { return strings.Join(r.values, " ") }

// RepeatedFlag returns a flag that may be given several times.
func RepeatedFlag(name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage + "; may be repeated", Value: &repeated{}}
}

// RepeatedValues returns the values of a flag that [RepeatedFlag] has made.
func RepeatedValues(c *cli.Context, name string) []string { return c.Generic(name).(*repeated).values }

// Pair is one KEY=VALUE of the command line.
type Pair struct{ Key, Value string }

// ReadPairs returns the values of a flag that takes KEY=VALUE.
func ReadPairs(c *cli.Context, name string) ([]Pair, error) {
	var out []Pair
	for _, given := range RepeatedValues(c, name) {
		key, value, ok := strings.Cut(given, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--%s %s: want KEY=VALUE", name, given)
		}
		out = append(out, Pair{key, value})
	}
	return out, nil
}
