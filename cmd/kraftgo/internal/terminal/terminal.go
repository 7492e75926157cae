package terminal

import (
	"io"
	"os"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
)

// Is reports whether a stream is a terminal. It is not enough that the stream is a
// character device, since /dev/null is one too.
func Is(stream any) bool {
	if queued, ok := stream.(interface{ Unwrap() io.Writer }); ok {
		stream = queued.Unwrap()
	}
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// IsTypedByHand reports whether a user has typed this command at a terminal, and can answer a
// question. It returns false for a command in a script, even if the script runs in a terminal. This
// works since an interactive shell makes each command the leader of a process group of its own, and
// a script does not. On Windows, IsTypedByHand returns true for a command in such a script too, see
// leadsProcessGroup.
func IsTypedByHand(c *cli.Context) bool {
	return Is(c.App.Reader) && Is(c.App.ErrWriter) && leadsProcessGroup()
}
