package cmdline

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
)

// NoteLocalTime prints the exact time that the value of a flag stands for, if it is a time without
// a time zone.
func NoteLocalTime(c *cli.Context, flag, text string) {
	if t, ok := syntax.ParseLocalTime(text, time.Local); ok {
		fmt.Fprintf(c.App.ErrWriter, "kraftgo: --%s %s is read as %s\n", flag, text, t.Format(time.RFC3339))
	}
}
