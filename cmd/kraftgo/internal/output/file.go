package output

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"
)

// AddOut adds --out to a command, which passes its standard output to write. If the command fails,
// the file stays as it is, and the output is printed.
func AddOut(command *cli.Command, write func(name, text string) error) {
	command.Flags = append(command.Flags, &cli.StringFlag{Name: "out", Usage: "write to `FILE` instead of the standard output"})
	action := command.Action
	command.Action = func(c *cli.Context) error {
		name := c.String("out")
		switch {
		case !c.IsSet("out") || name == "-":
			return action(c)
		case name == "":
			return errors.New("--out is empty: want the name of a file")
		}
		var text bytes.Buffer
		stdout := c.App.Writer
		c.App.Writer = &text
		err := action(c)
		c.App.Writer = stdout
		if err != nil {
			_, _ = text.WriteTo(stdout) // the error of the command matters more
			return err
		}
		return write(name, text.String())
	}
}

// WritePublicFile creates or replaces the file of --out, as a redirection of the shell does.
func WritePublicFile(name, text string) error {
	if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	return nil
}

// WriteSecret creates a file that only its owner can read. It returns an error if the file exists.
func WriteSecret(name, text string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("--out %s: the file exists; remove it, or name another", name)
	}
	if err != nil {
		return fmt.Errorf("--out: %w", err)
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("--out: %w", errors.Join(err, os.Remove(name)))
	}
	return nil
}
