package cmdline

import (
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate"
)

// ReadSettings returns the settings of a repeated flag.
func ReadSettings(c *cli.Context, flag string) ([]operate.SettingChange, error) {
	pairs, err := ReadPairs(c, flag)
	changes := make([]operate.SettingChange, len(pairs))
	for i := 0; err == nil && i < len(pairs); i++ {
		changes[i], err = operate.ParseSettingChange(pairs[i].Key, pairs[i].Value)
	}
	return changes, err
}
