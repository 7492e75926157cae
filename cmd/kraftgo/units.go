package main

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// readSettingPairs returns the settings of a repeated flag, without units.
func readSettingPairs(c *cli.Context, flag string) ([]pair, error) {
	pairs, err := readPairs(c, flag)
	for i := 0; err == nil && i < len(pairs); i++ {
		pairs[i].value, err = syntax.WithoutUnit(pairs[i].key, pairs[i].value)
	}
	return pairs, err
}
