package cmdline

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/metadata/config"
)

// ReadSettingPairs returns the settings of a repeated flag, without units.
func ReadSettingPairs(c *cli.Context, flag string) ([]Pair, error) {
	pairs, err := ReadPairs(c, flag)
	for i := 0; err == nil && i < len(pairs); i++ {
		pairs[i].Value, err = config.WithoutUnit(pairs[i].Key, pairs[i].Value)
	}
	return pairs, err
}
