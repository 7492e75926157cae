//go:build linux || darwin

package servecmd

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/kraftgo/kraftgo/cluster/datadir"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/environ"
	"github.com/kraftgo/kraftgo/metadata/config"
)

// TokenCommand returns 'kraftgo cluster token'.
func TokenCommand() *cli.Command {
	return &cli.Command{
		Name: "token", Usage: "print the token that a new node needs to join", UsageText: "kraftgo cluster token --data DIR [--seed HOST:PORT]",
		Description: cmdline.Example("  kraftgo join --data ./n4 --token-file <(kraftgo cluster token --data ./n1)") +
			"\n\nThe directory is that of any node of the cluster, running or not. The token has the cluster's secret in it: keep it in a file that\nothers cannot read, or in the variable " + environ.TokenVariable + " of the new node.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "data", Usage: "the data `DIR`ectory of a node"},
			&cli.StringSliceFlag{Name: "seed", Usage: "a gossip address to put into the token, `HOST:PORT`; by default those of this node and of others that it knows"},
		},
		Action: clusterToken,
	}
}

func tokenFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "token-file", Usage: "a `FILE` with the output of 'kraftgo cluster token', instead of --seed and --secret-file; or give it as " + environ.TokenVariable},
		&cli.StringFlag{Name: "token", Usage: "the token itself, a `WORD`; other users see it in the process list until the node has started"},
	}
}

// readToken returns the token with which a node joins a cluster, from a flag or
// [environ.TokenVariable]. It returns nil if none was given.
func readToken(c *cli.Context) (*datadir.Token, error) {
	text, name := c.String("token"), c.String("token-file")
	var t datadir.Token
	var err error
	switch {
	case text != "" && name != "":
		return nil, errors.New("--token and --token-file: give one")
	case name != "":
		t, err = datadir.ReadTokenFile(name)
	case text != "":
		t, err = datadir.ParseToken(text)
	case (c.Command.Name == "join" || c.Command.Name == "run") && environ.Of(c).Variables.Get(environ.TokenVariable) != "":
		t, err = datadir.ParseToken(environ.Of(c).Variables.Get(environ.TokenVariable))
	default:
		return nil, nil
	}
	return &t, err
}

// warnIfReadableByAll is called for a file with the cluster's secret that was accepted; "": there is none.
func warnIfReadableByAll(log *slog.Logger, name string) {
	if info, err := os.Stat(name); err == nil && info.Mode().Perm()&0o007 != 0 {
		log.Warn("every user who sees this read-only mount can read the cluster's secret; mount it with a mode such as 0440 (defaultMode in Kubernetes)", "file", name)
	}
}

// removeToken returns a command line and an environment without the token, and the token. Other
// programs can read the command line and the environment of a process as long as it runs. The token
// is "" if there is none. If the command line names a token file, removeToken leaves the command
// line as it is, and returns no token.
func removeToken(arguments, environment []string) (_, _ []string, token string) {
	environment = slices.DeleteFunc(slices.Clone(environment), func(v string) bool {
		value, ok := strings.CutPrefix(v, environ.TokenVariable+"=")
		if ok {
			token = value
		}
		return ok
	})
	var rest []string
	for i := 0; i < len(arguments); i++ {
		switch flag, value, hasValue := strings.Cut(arguments[i], "="); {
		case flag == "--token-file" || flag == "-token-file":
			return arguments, environment, ""
		case flag != "--token" && flag != "-token":
			rest = append(rest, arguments[i])
		case hasValue:
			token = value
		case i+1 < len(arguments):
			i++
			token = arguments[i]
		}
	}
	return rest, environment, token
}

// writeToPipe returns a pipe from which text can be read. The program that replaces this one can
// open it as a file with the returned name.
func writeToPipe(text string) (pipe *os.File, name string, err error) {
	pipe, in, err := os.Pipe()
	if err != nil {
		return nil, "", err
	}
	_, err = in.WriteString(text) // does not block: a token fits into the buffer of a pipe
	if err = errors.Join(err, in.Close()); err == nil {
		_, err = unix.FcntlInt(pipe.Fd(), unix.F_SETFD, 0) // so that the next program has it open too
	}
	return pipe, fmt.Sprintf("/dev/fd/%d", pipe.Fd()), err
}

func clusterToken(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	if c.String("data") == "" {
		return fmt.Errorf("which node's data directory? Give --data DIR")
	}
	if err := config.Lookup(config.Broker, "cluster.seeds").Check(strings.Join(c.StringSlice("seed"), ",")); err != nil {
		return fmt.Errorf("--seed: %w", err)
	}
	t, err := datadir.MakeToken(c.String("data"), c.StringSlice("seed"))
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(c.App.Writer, t); err != nil {
		return fmt.Errorf("write the token: %w", err)
	}
	return nil
}
