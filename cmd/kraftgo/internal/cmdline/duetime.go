package cmdline

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// ReadDueTime returns the value of a flag with the time of a timer, or the zero time if it is not set.
func ReadDueTime(c *cli.Context, flag string) (time.Time, error) {
	if !c.IsSet(flag) {
		return time.Time{}, nil
	}
	t, err := syntax.ParseDueTime(c.String(flag), time.Now())
	if err != nil {
		return t, fmt.Errorf("--%s %w", flag, err)
	}
	NoteLocalTime(c, flag, c.String(flag))
	return t, nil
}
