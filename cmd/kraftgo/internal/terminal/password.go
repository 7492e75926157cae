package terminal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/storage/base/textfile"
)

const maxPasswordFileBytes = 1 << 16

// ReadPassword returns a new password for the parameter user, who is a user of the cluster. It
// reads the password from the file that --password-file names, or from standard input if there is
// no such flag or its value is "-". If standard input is a terminal, ReadPassword prints a question
// there, and waits until a password is typed. A weak password is an error.
func ReadPassword(c *cli.Context, user string) (string, error) {
	password, err := "", error(nil)
	name := c.String("password-file")
	switch in, isFile := c.App.Reader.(*os.File); {
	case name != "" && name != "-":
		var f *os.File
		if f, err = os.Open(name); err != nil {
			return "", fmt.Errorf("--password-file: %w", err)
		}
		defer f.Close()
		password, err = ReadPasswordLine(f)
	case isFile && Is(in):
		password, err = askPassword(in, c.App.ErrWriter, user)
	default:
		password, err = ReadPasswordLine(c.App.Reader)
	}
	if err != nil {
		return "", err
	}
	return password, checkPassword(user, password)
}

// checkPassword is [syntax.CheckPassword] for the commands that have the flag --generate.
func checkPassword(user, password string) error {
	err := syntax.CheckPassword(user, password)
	if errors.Is(err, syntax.ErrWeakPassword) {
		return fmt.Errorf("%w. --generate makes a good one", err)
	}
	return err
}

// ReadPasswordLine reads a password that may end with a line break and begin with a byte-order
// mark of UTF-8 or UTF-16, as editors write them.
func ReadPasswordLine(r io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxPasswordFileBytes))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	line := strings.TrimSuffix(string(textfile.Decode(text)), "\n")
	return strings.TrimSuffix(line, "\r"), nil
}

// askPassword prints a question at a terminal, and returns the password that is typed there. The
// password must be typed twice, and the terminal does not show it. The parameter user is the user
// of the cluster for whom the password is. If a signal comes meanwhile, askPassword returns an
// error of type interruption.
func askPassword(terminal *os.File, prompt io.Writer, user string) (string, error) {
	// A signal must not end the process before the terminal is restored. Otherwise it would
	// still hide what is typed after the process has ended.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, exit.EndSignals()...)
	defer signal.Stop(signals)
	fd := int(terminal.Fd())
	state, err := term.MakeRaw(fd)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	defer term.Restore(fd, state) //nolint:errcheck // the terminal may be closed by now

	type answer struct {
		line string
		err  error
	}
	answers := make(chan answer, 1)
	lines := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{terminal, prompt}, "")
	ask := func(question string) (string, error) {
		go func() { // after a signal it ends with the process
			line, err := lines.ReadPassword(question)
			answers <- answer{line, err}
		}()
		select {
		case a := <-answers:
			if a.err != nil { // Ctrl-C or Ctrl-D
				fmt.Fprint(prompt, "\r\n")
				return "", exit.Interrupted(errors.New("no password was typed, and nothing was changed"))
			}
			return a.line, nil
		case s := <-signals:
			return "", exit.Interrupted(fmt.Errorf("ended by a signal (%s), and nothing was changed", s))
		}
	}
	first, err := ask("New password of user " + user + ": ")
	if err == nil {
		err = checkPassword(user, first)
	}
	if err != nil {
		return "", err
	}
	second, err := ask("The same again: ")
	if err == nil && first != second {
		err = errors.New("the two passwords differ, and nothing was changed")
	}
	return first, err
}
