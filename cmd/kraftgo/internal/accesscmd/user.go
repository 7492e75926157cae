package accesscmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"github.com/kraftgo/kraftgo/cluster/operate/access"
	"github.com/kraftgo/kraftgo/cluster/operate/syntax"
	"github.com/kraftgo/kraftgo/cluster/security/sasl"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/cmdline"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/connection"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/exit"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/output"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/props"
	"github.com/kraftgo/kraftgo/cmd/kraftgo/internal/terminal"
	"github.com/kraftgo/kraftgo/storage/base/escape"
)

const bothMechanisms = "both"

// passwordFlags returns the flags of the commands that set a password. The parameter mechanismUsage
// is the end of the usage text of --mechanism.
func passwordFlags(mechanismUsage string) []cli.Flag {
	return connection.Flags(
		&cli.StringFlag{Name: "mechanism", Usage: "`MECHANISM`: scram-sha-256, scram-sha-512 or both" + mechanismUsage},
		&cli.IntFlag{Name: "iterations", Usage: fmt.Sprintf("hash the password this many `TIMES`, %d to %d: a higher number makes it slower to guess the password, and to authenticate", access.MinIterations, access.MaxIterations), DefaultText: "4096"},
		&cli.StringFlag{Name: "password-file", Usage: "read the password from `FILE`; without it from the terminal or standard input"},
		&cli.BoolFlag{Name: "generate", Usage: "generate a random password, and write it only to the --out file"},
		&cli.StringFlag{Name: "out", Usage: "with --generate, write client properties with the password into a new `FILE` that only you can read"},
		&cli.StringFlag{Name: "out-format", Value: formatJava, Usage: "the `KIND` of client that the file of --out is for: java, or librdkafka (kcat, and clients for Python, .NET and others)"})
}

// UserCommand returns 'kraftgo user'.
func UserCommand() *cli.Command {
	return &cli.Command{
		Name:  "user",
		Usage: "manage users who authenticate with a password (SCRAM)",
		Subcommands: []*cli.Command{
			{
				Name: "add", Usage: "add a user", UsageText: "kraftgo user add NAME [flags]",
				Description: cmdline.Example("  kraftgo user add alice\n  kraftgo user add billing --generate --out billing.properties\n  kraftgo user add bob --password-file bob.txt --mechanism scram-sha-512") +
					"\n\nA password is never an argument, since other users of the machine can read those. Brokers get only a hash of it.",
				Flags:  passwordFlags("; by default both"),
				Action: userAdd,
			},
			{
				Name: "passwd", Usage: "change a user's password", UsageText: "kraftgo user passwd NAME [flags]",
				Description: cmdline.Example("  kraftgo user passwd alice\n  kraftgo user passwd billing --mechanism scram-sha-256 --keep-other --generate --out new.properties") +
					"\n\nClients with the former password are disconnected, and cannot authenticate again. With --keep-other, they can\nstill use it with the other mechanism, until 'kraftgo user remove NAME --mechanism MECHANISM' removes it.",
				Flags: append(passwordFlags("; by default those for which the user has a password. If you name one, the password for the other is removed, except with --keep-other"),
					&cli.BoolFlag{Name: "keep-other", Usage: "with --mechanism, keep the former password for the other mechanism"}),
				Action: userPasswd,
			},
			{
				Name: "list", Aliases: []string{"ls"}, Usage: "list users", UsageText: "kraftgo user list [flags]",
				Description: cmdline.Example("  kraftgo user list"),
				Flags:       connection.Flags(output.FormatFlag()),
				Action:      userList,
			},
			{
				Name: "remove", Usage: "remove a user, who can then no longer authenticate", UsageText: "kraftgo user remove NAME [flags]",
				Description: cmdline.Example("  kraftgo user remove alice") + "\n\nACLs and quotas of the user stay, and apply again if there is another user of this name. Its delegation tokens are removed.",
				Flags: connection.Flags(&cli.StringFlag{Name: "mechanism", Usage: "remove only the password for `MECHANISM`: scram-sha-256 or scram-sha-512"},
					&cli.BoolFlag{Name: "force", Usage: "remove your own user even if no other user with a password may manage users"}),
				Action: userRemove,
			},
		},
	}
}

// credentialsOf returns a credential for each mechanism that --mechanism names. Without
// --mechanism, it returns one for each mechanism in defaults.
//
// If --iterations is set, all returned credentials have this number of iterations. Otherwise a
// mechanism keeps the number that it has in defaults. A mechanism that is not there gets the
// smallest number that is allowed.
func credentialsOf(c *cli.Context, defaults []access.Credential) ([]access.Credential, error) {
	out := slices.Clone(defaults)
	switch word := strings.ToLower(c.String("mechanism")); word {
	case "":
	case "scram-sha-256", "scram-sha-512":
		out = []access.Credential{{Mechanism: strings.ToUpper(word)}}
	case bothMechanisms:
		out = []access.Credential{{Mechanism: access.ScramSHA256}, {Mechanism: access.ScramSHA512}}
	default:
		return nil, fmt.Errorf("--mechanism %s: want scram-sha-256, scram-sha-512 or both", word)
	}
	n := c.Int("iterations")
	if c.IsSet("iterations") && (n < access.MinIterations || n > access.MaxIterations) {
		return nil, fmt.Errorf("--iterations %d: want %d to %d", n, access.MinIterations, access.MaxIterations)
	}
	for i := range out {
		for _, d := range defaults {
			if d.Mechanism == out[i].Mechanism {
				out[i].Iterations = d.Iterations
			}
		}
		if n != 0 {
			out[i].Iterations = int32(n)
		}
		out[i].Iterations = max(out[i].Iterations, access.MinIterations)
	}
	return out, nil
}

// newPassword returns a random password if --generate is set. Otherwise it reads the password of
// the user from the file of --password-file, from the terminal or from standard input.
func newPassword(c *cli.Context, user string) (string, error) {
	generate, out := c.Bool("generate"), c.String("out")
	switch {
	case generate != (out != ""):
		return "", errors.New("--generate and --out go together: the file of --out is the only place that has the password")
	case c.String("out-format") != formatJava && c.String("out-format") != formatLibrdkafka:
		return "", fmt.Errorf("--out-format %s: want java or librdkafka", c.String("out-format"))
	case c.IsSet("out-format") && out == "":
		return "", errors.New("--out-format is for the file of --out; give --generate --out FILE")
	case generate && c.String("password-file") != "":
		return "", errors.New("--generate and --password-file: give one")
	case generate:
		return rand.Text(), nil
	}
	return terminal.ReadPassword(c, user)
}

func userAdd(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "user", 1, 1)
	if err != nil {
		return err
	}
	user := names[0]
	if err := syntax.CheckUserName(user); err != nil {
		return err
	}
	credentials, err := credentialsOf(c, []access.Credential{{Mechanism: access.ScramSHA256}, {Mechanism: access.ScramSHA512}})
	if err != nil {
		return err
	}
	password, err := newPassword(c, user)
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		known, err := access.Users(s.Ctx, s.Cluster, user)
		if err != nil {
			return err
		}
		if len(known) > 0 {
			return exit.Refuse("user %s exists; 'kraftgo user passwd %s' gives it another password", user, escape.Argument(user))
		}
		return setPassword(c, s, "added user "+user, user, password, credentials)
	})
}

func userPasswd(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "user", 1, 1)
	if err != nil {
		return err
	}
	user := names[0]
	chosen, err := credentialsOf(c, nil) // check the flags before a password is typed
	if err != nil {
		return err
	}
	keepOther := c.Bool("keep-other")
	if keepOther && len(chosen) != 1 {
		return errors.New("--keep-other: --mechanism must name the one mechanism that gets the new password")
	}
	password, err := newPassword(c, user)
	if err != nil {
		return err
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		known, err := findUser(s, user)
		if err != nil {
			return err
		}
		credentials, err := credentialsOf(c, known.Credentials)
		if err != nil {
			return err
		}
		// The user may have the old password for other mechanisms too, and could still log in with
		// it.
		others := otherMechanisms(known, credentials)
		if keepOther && len(others) == 0 {
			return exit.Refuse("user %s has a password for %s alone, and the new password would replace it. To keep it, name the other mechanism with --mechanism", user, credentials[0].Mechanism)
		}
		if err := setPassword(c, s, "changed the password of user "+user, user, password, credentials); err != nil || keepOther {
			return err
		}
		return access.DeletePassword(s.Ctx, s.Cluster, user, others...)
	})
}

// otherMechanisms returns the mechanisms for which a user has a password, without those of the
// given credentials.
func otherMechanisms(user access.User, credentials []access.Credential) (others []string) {
	for _, k := range user.Credentials {
		if !slices.ContainsFunc(credentials, func(c access.Credential) bool { return c.Mechanism == k.Mechanism }) {
			others = append(others, k.Mechanism)
		}
	}
	return others
}

// findUser returns a user. It returns an error if the user does not exist.
func findUser(s *connection.Session, name string) (access.User, error) {
	known, err := access.Users(s.Ctx, s.Cluster, name)
	if err != nil {
		return access.User{}, err
	}
	if len(known) == 0 {
		return access.User{}, exit.Refuse("user %s does not exist; 'kraftgo user list' shows those that do", name)
	}
	return known[0], nil
}

// setPassword sets a password, and writes it to the file of --out if there is one. After that it
// prints the text successText.
func setPassword(c *cli.Context, s *connection.Session, successText, user, password string, credentials []access.Credential) error {
	out := c.String("out")
	var files []string
	if out != "" {
		var err error
		if files, err = writeLoginFiles(c, s, user, password, credentials[len(credentials)-1].Mechanism); err != nil {
			return err
		}
	}
	for i, credential := range slices.Backward(credentials) { // first the one whose mechanism the file has
		err := access.SetPassword(s.Ctx, s.Cluster, user, password, credential)
		if err == nil {
			continue
		}
		// If the cluster has refused the first request, the user does not have the new password.
		// After other errors the user may have it. The file of --out is then kept, since no other
		// place has the password.
		var code *kerr.Error
		isRefused := errors.As(err, &code) && !code.Retriable && code != kerr.UnknownServerError
		switch {
		case out == "":
			return err
		case isRefused && i == len(credentials)-1:
			return errors.Join(err, removeFiles(files))
		}
		return fmt.Errorf("%w; the user may have the new password already: it is in %s", err, out)
	}
	fmt.Fprintln(c.App.Writer, escape.Line(successText))
	if len(files) > 1 {
		fmt.Fprintf(c.App.Writer, "the CA's certificate is in %s, which ssl.ca.location names\n", files[1])
	}
	if c.String("out-format") == formatLibrdkafka {
		fmt.Fprintf(c.App.Writer, "the password is in %s, for --command-config and for librdkafka's clients\n", out)
	} else if out != "" {
		fmt.Fprintf(c.App.Writer, "the password is in %s, for --command-config and for Kafka's clients\n", out)
	}
	return nil
}

func userList(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("%q is left over. Usage: %s", c.Args().First(), c.Command.UsageText)
	}
	if err := output.CheckFormat(c); err != nil {
		return err
	}
	return connection.WithSession(c, func(s *connection.Session) error {
		users, err := access.Users(s.Ctx, s.Cluster)
		if err != nil {
			return err
		}
		return output.PrintData(c, users, func(t *output.Table) {
			t.AddRow("USER", "MECHANISM", "ITERATIONS")
			for _, u := range users {
				for _, credential := range u.Credentials {
					t.AddRow(u.Name, credential.Mechanism, credential.Iterations)
				}
			}
		})
	})
}

func userRemove(c *cli.Context) error {
	names, err := cmdline.ReadNames(c, "user", 1, 1)
	if err != nil {
		return err
	}
	chosen, err := credentialsOf(c, nil)
	if err != nil {
		return err
	}
	if len(chosen) > 1 {
		return errors.New("--mechanism both: leave the flag out to remove the user")
	}
	return connection.WithChange(c, func(s *connection.Session) error {
		known, err := findUser(s, names[0])
		if err != nil {
			return err
		}
		if len(chosen) == 1 {
			return removePassword(c, s, known, chosen)
		}
		if err := checkLockout(c, s, known.Name, "user "+known.Name); err != nil {
			return err
		}
		if err := access.DeletePassword(s.Ctx, s.Cluster, known.Name, otherMechanisms(known, nil)...); err != nil {
			return err
		}
		fmt.Fprintf(c.App.Writer, "removed user %s\n", escape.Name(known.Name))
		return nil
	})
}

// checkLockout returns an error if the removal of a user, or of its right to alter the cluster,
// could leave no login that may manage users. Only the command's own user is at risk, since it has
// the rights that the command needs. what names the thing to remove.
func checkLockout(c *cli.Context, s *connection.Session, user, what string) error {
	own, err := props.Read(c, c.String("command-config"))
	if err != nil || c.Bool("force") || !strings.HasPrefix(strings.ToUpper(own["security.protocol"]), "SASL") {
		return err
	}
	login, _ := sasl.ParseJAAS(own["sasl.jaas.config"]) // the command has logged in with it
	// The command does not know whose delegation token it has.
	if login.Options["username"] != user && !strings.EqualFold(login.Options["tokenauth"], "true") {
		return nil
	}
	if found, err := access.HasOtherAdministrator(s.Ctx, s.Cluster, user); err != nil || found {
		return err
	}
	return exit.Refuse("%s is kept: no other user with a password may manage users and ACLs, so all could be locked out. "+
		"Add one, and allow it with 'kraftgo acl grant USER all cluster'; or give --force", what)
}

// removePassword removes the password of a user for one mechanism. It refuses to remove the last
// one, which would remove the user.
func removePassword(c *cli.Context, s *connection.Session, user access.User, chosen []access.Credential) error {
	mechanism := chosen[0].Mechanism
	switch others := otherMechanisms(user, chosen); {
	case len(others) == len(user.Credentials):
		return exit.Refuse("user %s has no password for %s", user.Name, mechanism)
	case len(others) == 0:
		return exit.Refuse("user %s has no other password; 'kraftgo user remove %s' removes the user", user.Name, escape.Argument(user.Name))
	}
	if err := access.DeletePassword(s.Ctx, s.Cluster, user.Name, mechanism); err != nil {
		return err
	}
	fmt.Fprintf(c.App.Writer, "removed the %s password of user %s\n", mechanism, escape.Name(user.Name))
	return nil
}
