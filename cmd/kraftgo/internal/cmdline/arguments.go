package cmdline

import (
	"fmt"

	"github.com/urfave/cli/v2"
)

// ReadNames returns the arguments of a command, which are names. The parameter what is the word for
// such a name in errors, for example topic. The parameters least and most are limits for the number
// of names: outside of them, ReadNames returns an error. If most is less than least, there is no
// upper limit.
func ReadNames(c *cli.Context, what string, least, most int) ([]string, error) {
	list := c.Args().Slice()
	switch {
	case len(list) < least:
		return nil, fmt.Errorf("which %s? Usage: %s", what, c.Command.UsageText)
	case most >= least && len(list) > most:
		return nil, fmt.Errorf("%q is left over. Usage: %s", list[most], c.Command.UsageText)
	}
	for _, name := range list {
		if name == "" {
			return nil, fmt.Errorf("the name of a %s is empty", what)
		}
	}
	return list, nil
}

// CheckNoArguments returns an error if the command has arguments.
func CheckNoArguments(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	return nil
}
