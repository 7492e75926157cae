package output

import (
	"io"

	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
)

// JSON and records go to a file or a pipe as they are. Only a terminal gets them escaped.

// ForJSON returns the standard output for JSON. Each write must have whole characters.
func ForJSON(c *cli.Context) io.Writer {
	if terminal.Is(c.App.Writer) {
		return terminal.JSONWriter{Terminal: c.App.Writer}
	}
	return c.App.Writer
}
